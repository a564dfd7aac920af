// The rules of `phxsql force-quorum`, which lets the survivors continue after a majority is permanently lost.

import { votersOf } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { hasStore, type StoreName, sameStore } from '../state/store-name.ts';
import type { Member } from '../state/values.ts';

/**
 * The most voters that may remain after force-quorum.
 *
 * An operator declares a majority of the voters permanently lost, and the survivors stop counting them. For example, if
 * voters 2 and 3 of three are lost, nothing can be chosen. After force-quorum, node 1 is the only voter, leads and
 * becomes master. The log then removes 2 and 3 like any other members.
 *
 * This breaks an assumption of the proof (docs/SAFETY.md, L1), because two majorities no longer intersect. Whatever
 * only the lost voters had accepted is gone: the commits that were acknowledged since they last reached a survivor.
 * Everything that the survivors hold is kept. With at most two survivors a majority is all of them, so the new proposer
 * hears of everything that any of them has accepted.
 *
 * A lost store that comes back anyway is refused forever, because its removal is in the log. But if a majority of the
 * lost voters comes back where it cannot reach a survivor, it continues as a separate cluster, and nothing here can
 * prevent that. Force-quorum must therefore never be used while those voters may still be alive.
 */

export const SURVIVORS_MAX = 2;

/** Returns the voters whose votes count, which are those of the log without the lost ones. */
export function withoutLost(voters: readonly Member[], lost: readonly StoreName[]): readonly Member[] {
  if (lost.length === 0) return voters;
  return voters.filter((each) => !hasStore(lost, each));
}

export type ForceFacts = Readonly<{
  self: StoreName;
  state: ReplicatedState;
  /** True if this node has a quorum, so that there is nothing to force. */
  quorum: boolean;
  /** The stores that are connected now. */
  connected: readonly StoreName[];
  configVersion: number;
}>;

/** Returns the reason why force-quorum is refused, or '' if it is allowed. */
export function forceRefusal(lost: readonly StoreName[], facts: ForceFacts): string {
  const { self, state, quorum, connected, configVersion } = facts;
  const voters = votersOf(state.members);
  if (state.baseline === null) return 'the cluster has not been bootstrapped yet';
  if (state.configVersion !== configVersion) {
    return `the request is for configuration ${configVersion}, this node has ${state.configVersion}`;
  }
  if (quorum) return 'a majority of the voters is connected: there is nothing to force';
  if (!hasStore(voters, self)) return 'this node does not vote';
  for (const each of lost) {
    if (sameStore(each, self)) return 'this node is itself listed as lost';
    if (!hasStore(voters, each)) return `node ${each.node} with store ${each.storeId} is not a voter`;
    if (hasStore(connected, each)) return `node ${each.node} is not lost: it is connected`;
  }
  const left = withoutLost(voters, lost);
  if (left.length * 2 > voters.length) return 'the remaining voters are a majority: reconnect them instead';
  if (left.length > SURVIVORS_MAX) {
    const most = `at most ${SURVIVORS_MAX} survivors are guaranteed to keep everything that any of them has`;
    return `${left.length} voters would be left, and ${most}: stop the others, which then count as lost and must rejoin empty`;
  }
  const silent = left.filter((each) => !sameStore(each, self) && !hasStore(connected, each));
  return silent.length === 0 ? '' : `node ${silent[0]?.node} is not listed as lost, but is not connected`;
}
