/**
 * The apply rules by which an ordinary cluster becomes a standby. A request takes effect together with the next change of
 * master, so that no master ever sees a source appear, and all clients' commits lie before it in the log.
 *
 *   takes writes ──demote──► requested ──elect, transfer──► standby
 *        ▲                       │
 *        └── the command withdraws it, its turn ends, DDL commits, a transaction is skipped,
 *            or an XA transaction is still prepared at the change of master
 */
import * as z from 'zod';
import { ruleHolds } from '../../../base/rules.ts';
import { isOwnUpkeep } from '../../../mysql/binlog/upkeep-transaction.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { guardsHandOvers } from './log-version.ts';
import type { OperationValue } from './operation.ts';
import { isOfPastEpoch, SOURCE_CHARS_MAX } from './source-rule.ts';
import { type ReplicatedState, refuse, type Sites, type Verdict } from './state-types.ts';
import { oldestXa } from './unresolved-xa.ts';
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
  lastDefinition: z.string().exactOptional(),
});

export function judgeDemote(state: ReplicatedState, value: Extract<LogValue, { kind: 'demote' }>): Verdict {
  const { source, sites, operation } = state;
  if (source !== '' || value.demotions !== sites.demotions)
    return refuse('MEMBER_REFUSED', 'the cluster has become a standby meanwhile');
  if (operation.what === '' || operation.id !== value.operation)
    return refuse('MEMBER_REFUSED', 'the command does not have the turn');
  if (value.to !== '' && isOfPastEpoch(state, value)) return refuse('WRONG_EPOCH', 'the master has changed meanwhile');
  const isProved = (value.lastDefinition ?? '') === (sites.lastDefinition ?? '');
  if (value.to !== '' && guardsHandOvers(state) && !isProved && ruleHolds('a-demotion-leaves-no-unproved-ddl'))
    return refuse('NOT_SUCCESSOR', 'DDL has run since the sites were compared');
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

/** Returns what the beginning of an epoch changes. read_only would not keep a client from committing a prepared XA transaction. */
export function atNewEpoch(state: ReplicatedState): Partial<ReplicatedState> {
  const { sites, xa } = state;
  if (sites.nextSource === '') return {};
  if (guardsHandOvers(state) && oldestXa(xa) !== null && ruleHolds('a-demotion-leaves-no-prepared-xa'))
    return { sites: { ...sites, nextSource: '' } };
  return { source: sites.nextSource, sites: { ...sites, nextSource: '', demotions: sites.demotions + 1 } };
}

/** A request that outlived its command would stop the writes at some later failover. */
export function atNewTurn({ sites, operation }: ReplicatedState, next: Omit<OperationValue, 'version'>): Sites {
  const goesOn = next.id === operation.id && next.what !== '';
  return sites.nextSource === '' || goesOn || !ruleHolds('demotion-ends-with-its-command')
    ? sites
    : { ...sites, nextSource: '' };
}

/** The other site may stop at that statement, or get another definition from it. */
export function afterDefining(sites: Sites, gtid: string): Sites {
  const nextSource = ruleHolds('a-demotion-leaves-no-unproved-ddl') ? '' : sites.nextSource;
  return { ...sites, nextSource, lastDefinition: gtid };
}

/** The other site may have the transaction that this one gives up. */
export function afterSkip(state: ReplicatedState): Sites {
  return guardsHandOvers(state) && ruleHolds('a-skip-voids-a-hand-over')
    ? { ...state.sites, nextSource: '' }
    : state.sites;
}

/** Takes a whole transaction of a standby's master. What does not fit into the list counts as a write of a client. */
export function afterStandbyCommit(sites: Sites, gtid: string, events: Uint8Array): Sites {
  if (sites.upkeep.length > SOURCE_CHARS_MAX || !isOwnUpkeep(events)) return sites;
  return { ...sites, upkeep: GtidSet.parse(sites.upkeep).add(gtid).toString() };
}
