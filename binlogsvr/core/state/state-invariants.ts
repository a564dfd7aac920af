// Asserts what holds between any state of the log and a later one, whichever values lie between them.

import { InvariantError, invariant } from '../../../base/invariant.ts';
import type { ReplicatedState } from './state-types.ts';

const ONLY_GROW = ['epoch', 'appendSeq', 'lastTransactionIndex', 'configVersion', 'logVersion'] as const;

/** Every release's log must pass, because all nodes would stop at the same value. @throws InvariantError */
export function assertLaterState(before: ReplicatedState, after: ReplicatedState): void {
  invariant(after.appliedIndex > before.appliedIndex, 'state: the applied index has not advanced');
  for (const name of ONLY_GROW) {
    if (after[name] < before[name])
      throw new InvariantError(`state: ${name} has gone back from ${before[name]} to ${after[name]}`);
  }
  if (after.epoch !== before.epoch) return;
  invariant(after.master === before.master, 'state: an epoch has a second master');
  invariant(before.open || !after.open, 'state: a closed epoch is open again');
}
