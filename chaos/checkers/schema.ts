import type { Operation } from '../history/event.ts';
import { at, type Checker, malformed, portKind, Tally } from './checker.ts';
import { linearize, type SequentialModel, type TimedOperation } from './linearizability.ts';
import { Findings, type Verdict } from './verdict.ts';

// This file checks the table definitions that clients saw while DDL was running.

/**
 * The operations on tables whose definitions keep changing: `create` [table], `drop` [table], `add` [table, column],
 * `remove` [table, column], and `read` [table, columns in order or null for no table].
 *
 * Through read-write and statement-aware ports, each table's definition must be linearizable. Read-only ports may show
 * no column that was never added. `final` [table, columns] is read from each node after everything was healed. It must
 * be the same everywhere, and the result of some order of the acknowledged and unknown operations.
 */
type SchemaOp =
  | Readonly<{ f: 'create' }>
  | Readonly<{ f: 'drop' }>
  | Readonly<{ f: 'add'; column: string }>
  | Readonly<{ f: 'remove'; column: string }>
  | Readonly<{ f: 'read'; columns: string | null }>;

/** The state is the column names joined by spaces, or null if the table does not exist, as at the start. */
export const schemaModel: SequentialModel<string | null, SchemaOp> = {
  initial: null,
  step(state, op) {
    if (op.f === 'read') return op.columns === state ? state : undefined;
    if (op.f === 'create') return state === null ? FIRST_COLUMN : undefined;
    if (state === null) return undefined;
    if (op.f === 'drop') return null;
    const columns = state.split(' ');
    if (op.f === 'add') return columns.includes(op.column) ? undefined : `${state} ${op.column}`;
    return columns.includes(op.column) ? columns.filter((each) => each !== op.column).join(' ') : undefined;
  },
  key: (state) => state ?? '(none)',
};

export const FIRST_COLUMN = 'id';

type Entry = TimedOperation<SchemaOp> & Readonly<{ by: string }>;

export class SchemaChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  readonly #tables = new Map<string, Entry[]>();
  readonly #replicaReads = new Map<string, { columns: string | null; by: string }[]>();
  readonly #finals = new Map<string, { columns: string | null; by: string }[]>();

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { outcome, f, port, process, invoked, completed } = operation;
    this.#tally.add(outcome);
    const [table, op] = readOperation(operation);
    if (outcome === 'fail' || (op.f === 'read' && outcome === 'info')) return;
    const by = `process ${process} through ${port} at ${at(completed)}`;
    if (op.f === 'read' && (f === 'final' || portKind(port) === 'ro')) {
      append(f === 'final' ? this.#finals : this.#replicaReads, table, { columns: op.columns, by });
      // Writes have stopped, so the final definition must be the result of a valid order.
      if (f !== 'final') return;
    }
    append(this.#tables, table, { op, invoked, completed, known: outcome === 'ok', by });
  }

  finish(): Verdict {
    let gaveUp = 0;
    for (const [table, entries] of this.#tables) {
      const found = linearize(schemaModel, entries);
      if (found.result === 'gave up') gaveUp += 1;
      if (found.result === 'no') {
        const stuck = entries[found.stuck]!;
        this.#findings.add(
          'not-linearizable',
          () => `table ${table}: no valid order of operations includes ${say(stuck)}`,
        );
      }
    }
    for (const [table, finals] of this.#finals) {
      const [first, ...others] = finals;
      const other = others.find(({ columns }) => columns !== first?.columns);
      if (first === undefined || other === undefined) continue;
      this.#findings.add(
        'diverged',
        () => `table ${table} is (${first.columns}) for ${first.by}, (${other.columns}) for ${other.by}`,
      );
    }
    for (const [table, reads] of this.#replicaReads) {
      const possible = columnsEver(this.#tables.get(table) ?? []);
      for (const { columns, by } of reads) {
        const foreign = columns?.split(' ').find((column) => !possible.has(column));
        if (foreign === undefined) continue;
        this.#findings.add('phantom-column', () => `${by}: table ${table} has ${foreign}, which nobody added`);
      }
    }
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks: 'table definitions: linearizable, table by table; the same on every node at the end',
        operations: this.#tally.counts,
        notes: { tables: this.#tables.size, tablesGivenUp: gaveUp },
      },
      gaveUp > 0 ? [`${gaveUp} tables: too many possible orders to check`] : [],
    );
  }
}

function append<T>(lists: Map<string, T[]>, key: string, item: T): void {
  const list = lists.get(key) ?? [];
  if (list.length === 0) lists.set(key, list);
  list.push(item);
}

function columnsEver(entries: readonly Entry[]): ReadonlySet<string> {
  return new Set([FIRST_COLUMN, ...entries.flatMap(({ op }) => (op.f === 'add' ? [op.column] : []))]);
}

function say({ op, by, invoked }: Entry): string {
  const what = op.f === 'read' ? `read (${op.columns})` : 'column' in op ? `${op.f} ${op.column}` : op.f;
  return `${what} (${by}, begun at ${at(invoked)})`;
}

function readOperation(operation: Operation): readonly [string, SchemaOp] {
  const { f, input, output, outcome } = operation;
  const value = outcome === 'ok' ? output : input;
  const [table, what = null] = Array.isArray(value) ? (value as unknown[]) : [];
  if (typeof table === 'string') {
    if (f === 'create' || f === 'drop') return [table, { f }];
    if ((f === 'add' || f === 'remove') && typeof what === 'string') return [table, { f, column: what }];
    if (f === 'read' || f === 'final') {
      if (what === null) return [table, { f: 'read', columns: null }];
      if (Array.isArray(what) && what.every((each) => typeof each === 'string')) {
        return [table, { f: 'read', columns: what.join(' ') }];
      }
    }
  }
  throw malformed(operation, '[table], [table, column] or [table, columns]');
}
