/**
 * What one site knows of the other, which is a cluster or the old server of a move. A dump port gives this as JSON in
 * the variable phxsql_site, so a field may be added, but not renamed or removed.
 */
import * as z from 'zod';
import type { Lineage } from '../base/history/lineage.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { View } from '../proto/binlogsvr-types.ts';
import { DemotionJson, idOfSource, lastComparedAt, type Source, sourceIn } from './standby-source.ts';

export const SITE_VARIABLE = 'phxsql_site';

/** The facts are asked for several times a second, so they have only the newest marks of the history. */
const MARKS_SENT = 32;

const count = z.number().int().nonnegative();
const LineageJson = z.object({
  id: z.string(),
  since: count,
  marks: z.array(z.object({ instance: count, digest: count })).readonly(),
  index: count,
});

const SiteFactsJson = z.object({
  /** Its id names the site. A MySQL server has its server_uuid there, and no marks. */
  history: LineageJson,
  /** The instance of its last transaction. */
  lastTransaction: count,
  /** False if the node that answers may be far behind its cluster. */
  isCurrent: z.boolean(),
  executed: z.string(),
  isStandby: z.boolean(),
  /** How often it has been demoted, and in whose favour if it still waits for that site. */
  demotions: count,
  demotion: DemotionJson.nullable(),
  /** The transactions with which it has looked after its own accounts as a standby. */
  upkeep: z.string(),
  /** The transactions that it counts as executed without having their changes. */
  skipped: z.string(),
  /** `verify --source` has found a difference. */
  differs: z.boolean(),
  /** Why its data may differ from its source's, or ''. */
  doubt: z.string().optional(),
  /** A cluster's log version. Release 0.5.0 omits this, and leaves some skips out of `skipped`. */
  logVersion: count.optional(),
  /** When it was last compared with its source, or copied from it. */
  comparedAt: z.number().optional(),
  /** Only its master knows this. `follows` is the id of the site that it hears from, or null for a MySQL server. */
  master: z.object({ follows: z.string().nullable(), fault: z.string(), lagMs: z.number() }).nullable(),
});

export type SiteFacts = Readonly<z.infer<typeof SiteFactsJson>>;

export const parseSiteFacts = (json: string): SiteFacts => SiteFactsJson.parse(JSON.parse(json));

/** What a cluster's own agent and commands know of it. */
export type OwnSite = Readonly<{
  id: string;
  demotions: number;
  source: Source | null;
  logged: GtidSet;
  upkeep: GtidSet;
  /** What it has given up without a master or as a standby, and what the data that it began with lacked. */
  skipped: GtidSet;
}>;

type SiteView = Pick<View, 'source' | 'sites' | 'gtidSet' | 'skipped'>;

export function ownSiteOf(view: SiteView): OwnSite {
  const { id = '', demotions = 0, upkeep = '' } = view.sites ?? {};
  const source = sourceIn(view);
  const ofCopy = GtidSet.parse(source?.upkeep ?? '');
  const skips = [view.skipped, view.sites?.skipped, source?.skipped, source?.sharedSkips];
  return {
    id,
    demotions,
    source,
    logged: GtidSet.parse(view.gtidSet),
    upkeep: ofCopy.union(GtidSet.parse(upkeep)),
    skipped: GtidSet.parse(skips.filter(Boolean).join(',')),
  };
}

/** What a node knows besides its view. Both must be of the same moment. */
export type LogFacts = Pick<SiteFacts, 'lastTransaction' | 'isCurrent'> & Readonly<{ history: Lineage }>;

export function siteFactsOf(view: View, { history, ...log }: LogFacts): SiteFacts {
  const { demotions, source, upkeep, skipped } = ownSiteOf(view);
  return {
    ...log,
    history: { ...history, marks: history.marks.slice(-MARKS_SENT) },
    executed: view.gtidSet,
    isStandby: source !== null,
    demotions,
    // A forced promotion takes the demotion back.
    demotion: (!source?.promoting && source?.demotion) || null,
    upkeep: upkeep.toString(),
    skipped: skipped.toString(),
    differs: source?.differedAt !== undefined,
    doubt: source?.doubt ?? '',
    logVersion: view.logVersion,
    comparedAt: lastComparedAt(source) || undefined,
    master: masterFactsOf(view),
  };
}

function masterFactsOf({ agent, agentAlive, leaseRemainingMs, fullDisks }: View): SiteFacts['master'] {
  if (!agent?.following || !agentAlive || leaseRemainingMs <= 0) return null;
  const { sourceId = '', state, error, lagMs, behindMs = 0 } = agent.following;
  const ofDisks = fullDisks.length > 0 ? 'its disks are nearly full, so it would refuse writes' : '';
  const fault = state === 'following' ? ofDisks : `it does not follow its source: ${error || `it is ${state}`}`;
  return { follows: sourceId, fault, lagMs: Math.max(lagMs, behindMs) };
}

/**
 * What a standby remembers of its source's history. `of` is the source's id, which is new with each
 * `phxsql follow`. `fault` says why the standby has stopped following for good, or is ''.
 */
const SourceHistoryJson = z.object({ of: z.string(), history: LineageJson, fault: z.string() });

export type SourceHistory = Readonly<z.infer<typeof SourceHistoryJson>>;

export const encodeSourceHistory = (record: SourceHistory): string => JSON.stringify(SourceHistoryJson.parse(record));

/** Returns null if nothing is known of the present source. */
export function sourceHistoryIn(view: Pick<View, 'source' | 'sites'>): SourceHistory | null {
  const text = view.sites?.sourceHistory ?? '';
  const record = text === '' ? null : SourceHistoryJson.parse(JSON.parse(text));
  const source = sourceIn(view);
  return source !== null && record?.of === idOfSource(source) ? record : null;
}
