import type { Operation } from '../history/event.ts';
import { type Checker, malformed, Tally } from './checker.ts';
import { Findings, type Verdict } from './verdict.ts';

type Look = Readonly<{ port: string; executed: string; tables: Readonly<Record<string, unknown>> }>;

/**
 * Checks that nodes which have executed the same transactions hold the same data, including writes with an unknown
 * outcome. `final` reads one node's mysqld after everything was healed, and returns { executed, tables: { table:
 * checksum } }.
 */
export class TablesChecker implements Checker {
  readonly #workload: string;
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  readonly #looks: Look[] = [];

  constructor(workload: string) {
    this.#workload = workload;
  }

  add(operation: Operation): void {
    const { outcome, output, port } = operation;
    this.#tally.add(outcome);
    if (outcome !== 'ok') return;
    const { executed, tables } = (output ?? {}) as Partial<Look>;
    if (typeof executed !== 'string' || typeof tables !== 'object' || tables === null) {
      throw malformed(operation, '{ executed, tables: { table: checksum } }');
    }
    this.#looks.push({ port, executed, tables });
  }

  finish(): Verdict {
    const nodes = new Set(this.#looks.map(({ port }) => port)).size;
    let compared = 0;
    for (const [first, ...others] of Map.groupBy(this.#looks, ({ executed }) => executed).values()) {
      if (first === undefined) continue;
      compared = Math.max(compared, new Set([first, ...others].map(({ port }) => port)).size);
      for (const other of others) this.#compare(first, other);
    }
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks: 'tables: the same rows on every node at the end, by their checksums',
        operations: this.#tally.counts,
        notes: { nodes, tables: Object.keys(this.#looks[0]?.tables ?? {}).length },
      },
      [
        ...(compared < nodes ? ['the nodes had executed different transactions when they were checked'] : []),
        // CHECKSUM TABLE returns NULL for a table that it cannot read.
        ...(this.#looks.some(({ tables }) => Object.keys(tables).length === 0 || Object.values(tables).includes(null))
          ? ['a node had no tables, or one it could not read']
          : []),
      ],
    );
  }

  #compare(one: Look, other: Look): void {
    const say = ({ port, tables }: Look, table: string): string => `${tables[table] ?? 'nothing'} at ${port}`;
    for (const table of new Set([...Object.keys(one.tables), ...Object.keys(other.tables)])) {
      if (one.tables[table] === other.tables[table]) continue;
      this.#findings.add('diverged', () => `table ${table}: its checksum is ${say(one, table)}, ${say(other, table)}`);
    }
  }
}
