/**
 * The apply rule for the number of voters that the operator wants. The Helm chart stores it, so that every pod and
 * `phxsql status` know the size without relying on a pod's own, possibly stale, settings. It adds and removes nobody.
 */
import { VOTERS_MAX } from './membership.ts';
import { type ReplicatedState, refuse, type Verdict } from './state-types.ts';
import type { LogValue } from './values.ts';

export function judgeWantedVoters(
  state: ReplicatedState,
  { voters, configVersion }: Extract<LogValue, { kind: 'setWantedVoters' }>,
): Verdict {
  if (configVersion !== state.configVersion) {
    return refuse('NOT_SUCCESSOR', `the membership is at version ${state.configVersion}, not ${configVersion}`);
  }
  if (state.baseline === null) return refuse('NOT_SUCCESSOR', 'the log has no baseline yet');
  if (voters < 1 || voters > VOTERS_MAX) return refuse('MEMBER_REFUSED', `a cluster has 1 to ${VOTERS_MAX} voters`);
  return { change: { wantedVoters: voters, configVersion: configVersion + 1 } };
}
