/**
 * The apply rules by which an ordinary cluster becomes a standby. A request takes effect together with the next change of
 * master, so that no master ever sees a source appear, and all clients' commits lie before it in the log.
 *
 *   takes writes ──demote──► requested ──elect, transfer──► standby
 *        ▲                       │
 *        └── the command withdraws it, or its turn ends
 */
import * as z from 'zod';
import { ruleHolds } from '../../base/rules.ts';
import { isOwnUpkeep } from '../../mysql/binlog/upkeep-transaction.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { OperationValue } from './operation.ts';
import { SOURCE_CHARS_MAX } from './source-rule.ts';
import { type ReplicatedState, refuse, type Sites, type Verdict } from './state-types.ts';
import type { LogValue } from './values.ts';

export const NO_SITES: Sites = {
  demotions: 0,
  nextSource: '',
  upkeep: '',
  wayBack: '',
  sourceHistory: '',
  skipped: '',
};

export const SitesJson = z.object({
  demotions: z.number().int().nonnegative(),
  nextSource: z.string(),
  upkeep: z.string(),
  wayBack: z.string(),
  sourceHistory: z.string(),
  skipped: z.string(),
});

export function judgeDemote(
  { source, sites, operation }: ReplicatedState,
  value: Extract<LogValue, { kind: 'demote' }>,
): Verdict {
  if (source !== '' || value.demotions !== sites.demotions)
    return refuse('MEMBER_REFUSED', 'the cluster has become a standby meanwhile');
  if (operation.what === '' || operation.id !== value.operation)
    return refuse('MEMBER_REFUSED', 'the command does not have the turn');
  return withText(sites, 'nextSource', value.to);
}

export function judgeSiteRecord(
  { sites }: ReplicatedState,
  { name, from, to }: Extract<LogValue, { kind: 'setSiteRecord' }>,
): Verdict {
  if (name !== 'wayBack' && name !== 'sourceHistory' && name !== 'skipped')
    return refuse('MEMBER_REFUSED', 'there is no such record');
  return sites[name] === from ? withText(sites, name, to) : refuse('NOT_SUCCESSOR', 'it was changed in the meantime');
}

function withText(sites: Sites, name: Exclude<keyof Sites, 'demotions'>, text: string): Verdict {
  if (text.length <= SOURCE_CHARS_MAX) return { change: { sites: { ...sites, [name]: text } } };
  return refuse('TOO_LARGE', `a source may have at most ${SOURCE_CHARS_MAX} characters`);
}

/** Returns what the beginning of an epoch changes. */
export function atNewEpoch({ sites }: ReplicatedState): Partial<ReplicatedState> {
  if (sites.nextSource === '') return {};
  return { source: sites.nextSource, sites: { ...sites, nextSource: '', demotions: sites.demotions + 1 } };
}

/** A request that outlived its command would stop the writes at some later failover. */
export function atNewTurn({ sites, operation }: ReplicatedState, next: Omit<OperationValue, 'version'>): Sites {
  const goesOn = next.id === operation.id && next.what !== '';
  return sites.nextSource === '' || goesOn || !ruleHolds('demotion-ends-with-its-command')
    ? sites
    : { ...sites, nextSource: '' };
}

/** Takes a whole transaction of a standby's master. What does not fit into the list counts as a write of a client. */
export function afterStandbyCommit(sites: Sites, gtid: string, events: Uint8Array): Sites {
  if (sites.upkeep.length > SOURCE_CHARS_MAX || !isOwnUpkeep(events)) return sites;
  return { ...sites, upkeep: GtidSet.parse(sites.upkeep).add(gtid).toString() };
}
