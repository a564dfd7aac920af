import { PhxError } from '../../../base/errors.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { afterSkip } from './sites-rule.ts';
import { type ReplicatedState, refuse, type Verdict } from './state-types.ts';
import type { LogValue } from './values.ts';

/**
 * The apply rule for an operator's decision to skip transactions that no replica can apply. It is accepted only between
 * two masters, because a master has executed them and would then serve data that the cluster has given up.
 */
export function judgeSkip(state: ReplicatedState, value: Extract<LogValue, { kind: 'skip' }>): Verdict {
  if ((state.open || state.epoch !== value.epoch) && ruleHolds('skip-needs-no-master')) {
    return refuse('WRONG_EPOCH', `node ${state.master} is master, so the replicas can be re-cloned from it instead`);
  }
  let gtids: GtidSet;
  try {
    gtids = GtidSet.parse(value.gtids);
  } catch (error) {
    if (error instanceof PhxError) return refuse(error.code, error.message);
    throw error;
  }
  const logged = state.gtidSet.subtract(GtidSet.parse(state.baseline?.gtidSet ?? ''));
  if (gtids.isEmpty || !gtids.isSubsetOf(logged)) {
    return refuse('NOT_SUCCESSOR', `the log does not hold '${gtids.subtract(logged)}'`);
  }
  // An XA transaction whose XA PREPARE is skipped is not prepared anywhere.
  const prepared = state.xa.prepared.filter(({ gtid }) => !gtids.contains(gtid));
  const skipped = GtidSet.parse(state.skipped).union(gtids).toString();
  return { change: { skipped, xa: { ...state.xa, prepared }, sites: afterSkip(state) } };
}
