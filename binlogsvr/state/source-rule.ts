/** The apply rule for a change of what a standby cluster follows. The log does not know what the text means. */
import { ruleHolds } from '../../base/rules.ts';
import { type ReplicatedState, refuse, type Verdict } from './state-types.ts';
import type { LogValue } from './values.ts';

/** The source is part of every saved state and every view, so its size is bounded. */
export const SOURCE_CHARS_MAX = 8 * 1024;

export function judgeSource({ source }: ReplicatedState, value: Extract<LogValue, { kind: 'changeSource' }>): Verdict {
  // Clients may have written since, so the source's transactions would no longer fit the data.
  if (source === '' && ruleHolds('promotion-is-final')) return refuse('MEMBER_REFUSED', 'the cluster is not a standby');
  if (value.from !== source) return refuse('NOT_SUCCESSOR', 'the source was changed in the meantime');
  if (value.to.length <= SOURCE_CHARS_MAX) return { change: { source: value.to } };
  return refuse('TOO_LARGE', `a source may have at most ${SOURCE_CHARS_MAX} characters`);
}
