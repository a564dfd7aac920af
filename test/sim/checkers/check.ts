// Names the simulator's checkers and attributes each failure to one of them.

import { InvariantError } from '../../../base/invariant.ts';

/** The checkers, each with the property that it checks. */
export const CHECKERS = {
  log: 'one value per instance, one verdict on it, equal states after equal logs, barriers that miss nothing',
  lease: 'one lease holder at any time',
  election: 'who opens for writes holds all that was logged before its election',
  history: 'nothing acknowledged is lost, nothing is there that no client wrote, no read is stale',
  mysqld: 'what a mysqld shows or loses is what the log says, and in the end all hold the same',
  kept: 'what a node still needs of the log was not purged',
  disks: 'in the end every log reads well from end to end, and is the same bytes on every disk',
  recovery: 'writes resume within the promised time while a fault lasts, and a large transaction causes no failover',
  trust: 'a node that is known to be wrong does not become master by itself, and no clone replaces data that differs',
  proof: 'a switchover that is not forced changes nothing that clients have read',
  repair: "only the writer's data replaces other data by itself, once, on one node at a time, and the old data is kept",
  together: 'nodes that act together have the same history, a copy leaves its original alone, and a fork is named',
  ledger: 'an acknowledged commit is served, or is on some disk and named by an alarm, unless an operator gave it up',
  liveness:
    'a healed world is well again within a bound: a master takes writes, all follow, and who should vote does, nobody else',
} as const satisfies Readonly<Record<string, string>>;
export type Checker = keyof typeof CHECKERS;

class CheckFailed extends InvariantError {
  readonly checker: Checker;

  constructor(checker: Checker, what: string) {
    super(what);
    this.checker = checker;
  }
}

export type Check = (holds: boolean, what: () => string) => asserts holds;

let silent: readonly Checker[] = [];

/** Makes exactly these checkers pass everything. Only a canary names any. */
export function silence(checkers: readonly Checker[]): void {
  silent = checkers;
}

export function checkOf(checker: Checker): Check {
  return (holds, what) => {
    if (!holds && !silent.includes(checker)) throw new CheckFailed(checker, what());
  };
}

/** Returns the checker that reported the failure, or 'code' if the exception came from anywhere else. */
export function noticedBy(failure: unknown): Checker | 'code' {
  for (let error = failure; error instanceof Error; error = error.cause) {
    if (error instanceof CheckFailed) return error.checker;
  }
  return 'code';
}
