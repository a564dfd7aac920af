import type { Operation } from '../history/event.ts';
import { at, type Checker, isInteger, isIntegerOrNull, malformed, Tally } from './checker.ts';
import { linearize, type SequentialModel, type TimedOperation } from './linearizability.ts';
import { Findings, type Verdict } from './verdict.ts';

// This file checks that the reads and writes of the register workload are linearizable.

/**
 * The operations on one register per key: `read` [key, value], `write` [key, value] and `cas` [key, from, to]. A `cas`
 * that did not find `from` changed nothing and is recorded as failed. Keys begin as null.
 */
export type RegisterOp =
  | Readonly<{ f: 'read'; value: number | null }>
  | Readonly<{ f: 'write'; value: number }>
  | Readonly<{ f: 'cas'; from: number | null; value: number }>;

export const registerModel: SequentialModel<number | null, RegisterOp> = {
  initial: null,
  step(state, op) {
    if (op.f === 'read') return op.value === state ? state : undefined;
    if (op.f === 'cas') return op.from === state ? op.value : undefined;
    return op.value;
  },
  key: String,
};

type Entry = TimedOperation<RegisterOp> & Readonly<{ process: number; port: string; outcome: Operation['outcome'] }>;

/** Checks that each key is linearizable, which makes the whole history so (Herlihy and Wing, theorem 1). */
export class RegisterChecker implements Checker {
  readonly #workload: string;
  readonly #keys = new Map<number, Entry[]>();
  readonly #failed = new Map<number, Set<number>>();
  readonly #tally = new Tally();
  readonly #findings = new Findings();
  readonly #configurationsMax: number | undefined;

  constructor(workload: string, configurationsMax?: number) {
    this.#workload = workload;
    this.#configurationsMax = configurationsMax;
  }

  add(operation: Operation): void {
    const { outcome, invoked, completed, process, port } = operation;
    this.#tally.add(outcome);
    const [key, op] = readOperation(operation);
    if (outcome === 'fail') {
      if (op.f !== 'read') setOf(this.#failed, key).add(op.value);
      return;
    }
    if (op.f === 'read' && outcome === 'info') return; // It returned nothing and changed nothing.
    const entries = this.#keys.get(key) ?? [];
    if (entries.length === 0) this.#keys.set(key, entries);
    entries.push({ op, invoked, completed, known: outcome === 'ok', process, port, outcome });
  }

  finish(): Verdict {
    let configurations = 0;
    let gaveUp = 0;
    for (const [key, entries] of this.#keys) {
      const pruned = this.#pruned(key, entries);
      if (pruned === null) continue;
      const found = linearize(registerModel, pruned, this.#configurationsMax);
      configurations += found.configurations;
      if (found.result === 'gave up') gaveUp += 1;
      if (found.result === 'no') {
        this.#findings.add('not-linearizable', () => explain(key, pruned, found.stuck, found.before));
      }
    }
    return this.#findings.verdict(
      {
        workload: this.#workload,
        checks: 'registers: linearizable, key by key (Wing, Gong, Lowe)',
        operations: this.#tally.counts,
        notes: { keys: this.#keys.size, configurations, keysGivenUp: gaveUp },
      },
      gaveUp > 0 ? [`${gaveUp} keys: too many possible orders to check`] : [],
    );
  }

  /**
   * Simplifies a history in which each value has one writer. An unknown write that no read saw is left out, since any
   * valid order stays valid without it. One that was seen happened before the first read that saw it returned. Returns
   * null if a value was read that cannot have been written.
   */
  #pruned(key: number, entries: readonly Entry[]): Entry[] | null {
    const writers = new Map<number, number>();
    const seenBy = new Map<number, number>();
    for (const { op, completed } of entries) {
      if (op.f !== 'read') writers.set(op.value, (writers.get(op.value) ?? 0) + 1);
      const seen = op.f === 'read' ? op.value : op.f === 'cas' ? op.from : null;
      if (seen !== null) seenBy.set(seen, Math.min(seenBy.get(seen) ?? Number.POSITIVE_INFINITY, completed));
    }
    for (const { op, completed } of entries) {
      if (op.f !== 'read' || op.value === null || writers.has(op.value)) continue;
      const aborted = this.#failed.get(key)?.has(op.value) === true;
      this.#findings.add(aborted ? 'aborted-read' : 'phantom-read', () =>
        aborted
          ? `key ${key}: ${op.value} was read by ${at(completed)}, but its write failed`
          : `key ${key}: ${op.value} was read by ${at(completed)}, but nobody wrote it`,
      );
      return null;
    }
    return entries.flatMap((entry) => {
      const { op, known } = entry;
      if (known || op.f === 'read' || writers.get(op.value) !== 1) return [entry];
      if (!seenBy.has(op.value)) return [];
      return [{ ...entry, completed: Math.max(entry.invoked, seenBy.get(op.value)!) }];
    });
  }
}

function setOf<K, V>(map: Map<K, Set<V>>, key: K): Set<V> {
  const set = map.get(key) ?? new Set<V>();
  map.set(key, set);
  return set;
}

function readOperation(operation: Operation): readonly [number, RegisterOp] {
  const { f, input, output, outcome } = operation;
  const value: readonly unknown[] = Array.isArray(outcome === 'ok' ? output : input)
    ? ((outcome === 'ok' ? output : input) as unknown[])
    : [];
  const [key, first = null, second] = value;
  if (isInteger(key)) {
    if (f === 'read' && isIntegerOrNull(first)) return [key, { f, value: first }];
    if (f === 'write' && isInteger(first)) return [key, { f, value: first }];
    if (f === 'cas' && isIntegerOrNull(first) && isInteger(second)) return [key, { f, from: first, value: second }];
  }
  throw malformed(operation, 'read [key, value], write [key, value] or cas [key, from, to]');
}

const SHOWN_MAX = 12;

function explain(key: number, entries: readonly Entry[], stuck: number, before: readonly number[]): string {
  const say = (i: number): string => {
    const { op, invoked, completed, process, port, outcome } = entries[i]!;
    const what = op.f === 'cas' ? `cas ${op.from} -> ${op.value}` : `${op.f} ${op.value}`;
    return `${what} (process ${process}, ${port}, ${at(invoked)} to ${outcome === 'info' ? 'unknown' : at(completed)})`;
  };
  const { invoked, completed } = entries[stuck]!;
  const beside = entries
    .map((_, i) => i)
    .filter((i) => i !== stuck && entries[i]!.invoked <= completed && entries[i]!.completed >= invoked);
  return [
    `key ${key}: no valid order of operations includes ${say(stuck)}`,
    `after ${before.slice(-3).map(say).join('; ') || 'nothing'}`,
    `beside ${beside.slice(0, SHOWN_MAX).map(say).join('; ') || 'nothing'}`,
  ].join('; ');
}
