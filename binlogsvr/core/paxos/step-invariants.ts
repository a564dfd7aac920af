// Asserts after each step of the Paxos core what no input may ever bring about.

import type { Ballot, InstanceId } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import type { Effects, Envelope } from './types.ts';

export type Standing = Readonly<{ promised: Ballot; chosenUpTo: InstanceId; mayVote: boolean }>;

const isVote = ({ message: { kind } }: Envelope): boolean =>
  kind === 'promise' || kind === 'promisePart' || kind === 'accepted';

/** @throws InvariantError before any of the effects has been carried out */
export function assertStep(before: Standing, after: Standing, effects: Effects): void {
  invariant(after.promised >= before.promised, 'paxos: the promise has gone back');
  invariant(after.chosenUpTo >= before.chosenUpTo, 'paxos: a chosen instance is open again');
  invariant(!effects.sendNow.some(isVote), 'paxos: a vote does not wait for the disk');
  invariant(after.mayVote || !effects.sendAfterPersist.some(isVote), 'paxos: a node votes that may not');
}
