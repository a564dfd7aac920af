/** The apply rules of a standby cluster. The log does not know what the text that names the source means. */
import { ruleHolds } from '../../../base/rules.ts';
import { batchHoles } from '../../../mysql/gtid/batch-gtids.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { guardsHandOvers } from './log-version.ts';
import { type Refusal, type ReplicatedState, refuse, type Verdict } from './state-types.ts';
import type { LogValue } from './values.ts';

/** The source is part of every saved state and every view, so its size is bounded. */
export const SOURCE_CHARS_MAX = 8 * 1024;

/** A transaction is skipped only between two epochs, so what was decided in the present one knows of every skip. */
export function isOfPastEpoch(state: ReplicatedState, { epoch = 0 }: Readonly<{ epoch?: number }>): boolean {
  const isPast = epoch !== 0 && (epoch !== state.epoch || !state.open);
  return isPast && guardsHandOvers(state) && ruleHolds('a-skip-voids-a-hand-over');
}

export function judgeSource(state: ReplicatedState, value: Extract<LogValue, { kind: 'changeSource' }>): Verdict {
  const { source } = state;
  // Clients may have written since, so the source's transactions would no longer fit the data.
  if (source === '' && ruleHolds('promotion-is-final')) return refuse('MEMBER_REFUSED', 'the cluster is not a standby');
  if (value.from !== source) return refuse('NOT_SUCCESSOR', 'the source was changed in the meantime');
  if (isOfPastEpoch(state, value)) return refuse('WRONG_EPOCH', 'the master has changed meanwhile');
  if (value.to.length <= SOURCE_CHARS_MAX) return { change: { source: value.to } };
  return refuse('TOO_LARGE', `a source may have at most ${SOURCE_CHARS_MAX} characters`);
}

/** read_only does not stop XA COMMIT or XA ROLLBACK, and the site that takes the writes would never hear of them. */
export function judgeOwnXa(): Refusal | null {
  if (!ruleHolds('a-standby-resolves-no-xa')) return null;
  return refuse('MEMBER_REFUSED', 'a client has resolved an XA transaction at a standby, which only its source may do');
}

/**
 * A cluster's own masters number their transactions without gaps, but a source need not. A replica would take a gap
 * with the shape of a batch for transactions that it holds already, and would skip them when they come. So the log of a
 * standby takes no transaction that opens, changes or fills such a gap.
 */
export function judgeSourceGtid(before: GtidSet, after: GtidSet, gtid: string): Refusal | null {
  if (batchHoles(before).equals(batchHoles(after)) || !ruleHolds('source-leaves-no-batch-holes')) return null;
  return refuse('GTID_INVALID', `the source's transaction ${gtid} is out of order, in a way that looks like a batch`);
}
