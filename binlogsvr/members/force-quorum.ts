import { votersOf } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { hasStore, type StoreName, sameStore } from '../state/store-name.ts';
import type { Member } from '../state/values.ts';

/**
 * A majority of the voters is lost for ever, and an operator says so: those who are left count without them from then on.
 *
 *   voters 1 2 3, of which 2 and 3 are lost      the log has removed 2 and 3
 *   ── nothing can be chosen ──► force ──► voters 1 ──► 1 leads, is master ──► voters 1, as any change of members leaves them
 *
 * What this does to the proof (docs/SAFETY.md, L1): two majorities do not intersect any more. What the lost ones alone had
 * accepted is gone: commits that were acknowledged since the survivor was last reached. Of what the survivors hold, all is kept: at most
 * two may be left, so that a majority of them is all of them, and the new proposer hears of everything any of them has accepted.
 * A lost store that comes back all the same is refused for ever, since its removal is in the log; but if a majority of them comes back
 * where nobody of the survivors can be reached, it goes on by itself: that nobody here can prevent. So: never while they may live.
 */

export const SURVIVORS_MAX = 2;

/** The acceptors that count: those of the log without the lost ones. */
export function withoutLost(voters: readonly Member[], lost: readonly StoreName[]): readonly Member[] {
  if (lost.length === 0) return voters;
  return voters.filter((each) => !hasStore(lost, each));
}

export type ForceFacts = Readonly<{
  self: StoreName;
  state: ReplicatedState;
  /** Something can be chosen: there is nothing to force. */
  quorum: boolean;
  /** Stores that are connected now. */
  connected: readonly StoreName[];
  configVersion: number;
}>;

/** Pure: why that is not done, '' if it is. */
export function forceRefusal(lost: readonly StoreName[], facts: ForceFacts): string {
  const { self, state, quorum, connected, configVersion } = facts;
  const voters = votersOf(state.members);
  if (state.baseline === null) return 'the cluster is not founded yet';
  if (state.configVersion !== configVersion) {
    return `the order is for configuration ${configVersion}, this node has ${state.configVersion}`;
  }
  if (quorum) return 'a majority of the voters is connected: there is nothing to force';
  if (!hasStore(voters, self)) return 'this node does not vote';
  for (const each of lost) {
    if (sameStore(each, self)) return 'this node is among those that are said to be lost';
    if (!hasStore(voters, each)) return `node ${each.node} with store ${each.storeId} is no voter`;
    if (hasStore(connected, each)) return `node ${each.node} is not lost: it is connected`;
  }
  const left = withoutLost(voters, lost);
  if (left.length * 2 > voters.length) return 'those who are left are a majority: bring them together instead';
  if (left.length > SURVIVORS_MAX) {
    const most = `at most ${SURVIVORS_MAX} survivors can be sure to hold together what any of them has`;
    return `${left.length} voters would be left, and ${most}: stop the others, they count as lost and come back empty`;
  }
  const silent = left.filter((each) => !sameStore(each, self) && !hasStore(connected, each));
  return silent.length === 0 ? '' : `node ${silent[0]?.node} is to survive and is not connected`;
}
