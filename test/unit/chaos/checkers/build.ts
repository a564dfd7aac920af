// Builds small histories for the tests of the chaos checkers.

import type { Checker } from '../../../../chaos/checkers/checker.ts';
import type { Verdict } from '../../../../chaos/checkers/verdict.ts';
import type { Operation, Outcome } from '../../../../chaos/history/event.ts';

export type Given = Readonly<{
  f: string;
  value: unknown;
  /** The response, if it differs from `value`. */
  output?: unknown;
  /** [invoked, completed] in any unit. By default the operations run one after another in the given order. */
  time?: readonly [number, number];
  outcome?: Outcome;
  process?: number;
  port?: string;
}>;

/** Fills in the fields that a test leaves out, and sorts the operations by completion time. */
export function operations(given: readonly Given[]): Operation[] {
  return given
    .map((each, i): Operation => {
      const [invoked, completed] = each.time ?? [10 * i + 1, 10 * i + 9];
      const outcome = each.outcome ?? 'ok';
      return {
        process: each.process ?? i,
        workload: 'test',
        f: each.f,
        port: each.port ?? 'rw:1',
        outcome,
        invoked,
        completed: outcome === 'info' ? Number.POSITIVE_INFINITY : completed,
        noticed: completed,
        input: each.value,
        output: outcome === 'ok' ? (each.output ?? each.value) : each.value,
      };
    })
    .sort((a, b) => a.completed - b.completed);
}

export function judge(checker: Checker, given: readonly Given[]): Verdict {
  for (const operation of operations(given)) checker.add(operation);
  return checker.finish();
}

/** Returns the kinds of anomalies that count as violations. */
export const violations = (verdict: Verdict): string[] => [
  ...new Set(verdict.anomalies.filter(({ violation }) => violation).map(({ kind }) => kind)),
];

export const allowed = (verdict: Verdict): string[] => [
  ...new Set(verdict.anomalies.filter(({ violation }) => !violation).map(({ kind }) => kind)),
];

/** Yields every order of the items. */
export function* permutations<T>(items: readonly T[]): Generator<T[]> {
  if (items.length === 0) yield [];
  for (let i = 0; i < items.length; i += 1) {
    const rest = [...items.slice(0, i), ...items.slice(i + 1)];
    for (const order of permutations(rest)) yield [items[i]!, ...order];
  }
}

/** Yields every subset of the items. */
export function* subsets<T>(items: readonly T[]): Generator<T[]> {
  for (let bits = 0; bits < 2 ** items.length; bits += 1) yield items.filter((_, i) => ((bits >> i) & 1) === 1);
}

type Timed = Pick<Operation, 'invoked' | 'completed'>;

/** Tells whether the order respects real time: no operation precedes one that ended before it began. */
export function respectsTime(order: readonly Timed[]): boolean {
  return order.every((a, i) => order.slice(i + 1).every((b) => b.completed >= a.invoked));
}
