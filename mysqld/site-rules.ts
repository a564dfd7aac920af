/**
 * Decides which of two sites may take writes (docs/SAFETY.md, I12). The commands and the agent carry these decisions out.
 *
 *   A takes writes ──demote──► A waits for B ──B is promoted──► A follows B
 *   B follows A                B follows A                      B takes writes
 */
import { diverge, type Lineage } from '../base/history/lineage.ts';
import { ruleHolds } from '../base/rules.ts';
import { countOf } from '../base/text/wording.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { OwnSite, SiteFacts } from './site-facts.ts';
import type { Demotion, Source } from './standby-source.ts';

/** Why a step cannot be taken, and what to do about it. */
export type Obstacle = readonly [why: string, hint: string];

const NEW_STANDBY = 'make a new standby with `phxsql init --follow`';
const KEEP_WRITES = '"Writes that only one site has" in docs/MOVE-BACK.md says how to keep them.';
const COMPARE =
  'Run `phxsql verify --source` at the standby, or here for the old server. Mend what it names (docs/MIGRATE.md#mend-a-table) until it passes.';
const FIX_FOLLOWING = 'Fix that first. `phxsql status` names the remedy, at the standby or for the old server here.';
const FORCE = 'Use --force only if you have made sure that the other site takes no writes, and never will.';

const transactions = (gtids: GtidSet): string => `${countOf(gtids.count(), 'transaction')} (${gtids})`;

/** Returns the transactions of the other site that change no data of an application, so that this one can do without. */
export function upkeepOnlyAt(other: SiteFacts, logged: GtidSet): GtidSet {
  const isUpkeep = ruleHolds('only-upkeep-is-passed-over') ? other.upkeep : other.executed;
  return GtidSet.parse(isUpkeep).subtract(logged);
}

/**
 * Says why the cluster may not give its writes to `other`. `own` must be newer than `other`. The operator has declared
 * the transactions in `harmless` to be so.
 */
export function demotionObstacle(own: OwnSite, other: SiteFacts, harmless: GtidSet): Obstacle | null {
  if (other.history.id === own.id) return ['the URL leads to this cluster itself', 'Name the nodes of the other site.'];
  const executed = GtidSet.parse(other.executed);
  if (!other.isStandby) {
    const lacks = own.logged.subtract(own.upkeep).subtract(executed);
    const why = `the other site takes writes itself${lacks.isEmpty ? '' : `, and lacks ${transactions(lacks)} of this one`}`;
    const hint = `Keep applications away from one of the two, and ${NEW_STANDBY} in its place.`;
    return [why, lacks.isEmpty ? hint : `${hint} ${KEEP_WRITES}`];
  }
  const difference = differenceOf(['this cluster', own.skipped], ['the other site', other]);
  if (difference !== null) return difference;
  const foreign = executed.subtract(own.logged).subtract(upkeepOnlyAt(other, own.logged)).subtract(harmless);
  return foreign.isEmpty ? followingObstacle(own, other) : foreignObstacle('the other site', 'this cluster', foreign);
}

/**
 * A hosted service goes on writing to tables of its own, so an operator can never name all of those transactions. Returns
 * the ones after the last that is `harmless`. The cluster fetches them like any other, so they cannot hide a write.
 */
export function laterWritesOfService({ ignoredTables = [] }: Source, server: SiteFacts, harmless: GtidSet): GtidSet {
  const uuid = server.history.id;
  const last = ignoredTables.length === 0 ? undefined : harmless.intervalsOf(uuid).at(-1);
  return last === undefined ? GtidSet.EMPTY : GtidSet.EMPTY.addRange(uuid, last + 1, Number.MAX_SAFE_INTEGER - 1);
}

/** What a standby, or an old server that follows, is known to have done to its copy of the data. */
export type CopyFacts = Pick<SiteFacts, 'skipped' | 'differs' | 'doubt'>;

export const copyFactsOf = ({ differedAt, doubt }: Source, skipped: GtidSet): CopyFacts => ({
  skipped: skipped.toString(),
  differs: differedAt !== undefined,
  doubt,
});

/** Says why a copy may not have the data of the site that it follows, although it has the same GTIDs. */
export function differenceOf(
  [origin, ofOrigin]: readonly [name: string, skipped: GtidSet],
  [copy, { skipped, differs, doubt }]: readonly [name: string, facts: CopyFacts],
): Obstacle | null {
  const ofCopy = GtidSet.parse(skipped);
  const [onlyCopy, onlyOrigin] = [ofCopy.subtract(ofOrigin), ofOrigin.subtract(ofCopy)];
  if (!onlyCopy.isEmpty && ruleHolds('sites-lack-the-same-writes'))
    return [`${copy} has skipped ${transactions(onlyCopy)}, so its data differs`, `To swap, ${NEW_STANDBY}.`];
  if (!onlyOrigin.isEmpty && ruleHolds('sites-lack-the-same-writes'))
    return [`${origin} has skipped ${transactions(onlyOrigin)} that ${copy} may have applied`, COMPARE];
  if (differs) return [`\`phxsql verify --source\` has found that the data of ${copy} differs`, COMPARE];
  return doubt ? [`the data of ${copy} may differ, because ${doubt}`, COMPARE] : null;
}

/**
 * read_only stops neither the XA COMMIT of a prepared transaction, nor the XA PREPARE of one that has already written.
 * `open` counts the latter, and is null if the source cannot tell. It must be older than the log that has `prepared`.
 */
export function xaObstacle(prepared: number, open: number | null): Obstacle | null {
  if (!ruleHolds('a-stopped-source-has-no-xa')) return null;
  const finish =
    'Pause the XA transactions, and commit or roll back the open ones on the source. XA RECOVER lists the prepared ones.';
  if (prepared > 0) return [`the source has ${countOf(prepared, 'prepared XA transaction')}`, finish];
  if (open !== null) return open === 0 ? null : [`the source has ${countOf(open, 'open XA transaction')}`, finish];
  return [
    'the source has run XA transactions, and does not show whether one is still open',
    'Let the account read performance_schema.metadata_locks and events_transactions_current there, with their instruments on. Or restart the source.',
  ];
}

export const foreignObstacle = (has: string, lacks: string, gtids: GtidSet): Obstacle => [
  `${has} has ${transactions(gtids)} that ${lacks} lacks`,
  `${KEEP_WRITES} If they changed no data, like a hosted service's own or those of a standby that release 0.4.0 or older made, add --harmless '${gtids}'.`,
];

function followingObstacle(own: OwnSite, { master, demotion }: SiteFacts): Obstacle | null {
  const status = '`phxsql status` there shows why.';
  if (master === null) return ['no master of the other site answers', `Name all of its nodes in the URL. ${status}`];
  if (master.fault !== '') return [`the other site cannot take over, because ${master.fault}`, FIX_FOLLOWING];
  if (demotion !== null) return ['the other site has not begun to follow yet', status];
  if (master.follows === null || master.follows === own.id) return null;
  return ['the other site does not follow this cluster', 'Point it at this one with `phxsql follow`.'];
}

/** A demotion holds the heir's own count of demotions, so it can be used only once. */
export const demotionFor = (other: SiteFacts, isSwap: boolean): Demotion => ({
  heir: other.history.id,
  heirDemotions: other.demotions,
  isSwap,
});

/** The source has been demoted in favour of this standby, so it commits nothing more. */
export function isHeir(own: OwnSite, { demotion, isCurrent }: SiteFacts): boolean {
  if (demotion === null || !isCurrent || own.source?.demotion !== undefined) return false;
  const isUnused = demotion.heirDemotions === own.demotions || !ruleHolds('a-demotion-is-used-once');
  return (demotion.heir === own.id || !ruleHolds('a-demotion-names-one-site')) && isUnused;
}

/** Says why a standby may not be promoted without --force. `other` is null if its source cannot tell. */
export function promotionObstacle(own: OwnSite, other: SiteFacts | null): Obstacle | null {
  if (own.source?.demotion !== undefined && ruleHolds('a-demoted-site-waits'))
    return ['this cluster has given its writes to the other site', `Promote that one, and swap back. ${FORCE}`];
  if (other === null) return null;
  if (own.source !== null && isHeir(own, other)) {
    const copy = copyFactsOf(own.source, own.skipped);
    const [why] = differenceOf(['the other site', GtidSet.parse(other.skipped)], ['this cluster', copy]) ?? [];
    const hint =
      'Run `phxsql promote --force` at the site whose data you want to keep. The other one then needs a new copy.';
    return why === undefined ? null : [why, hint];
  }
  // Between sites that have never swapped, a source that is quiet counts as stopped.
  if (own.demotions === 0 && other.demotions === 0) return null;
  const hint = `Run \`phxsql swap\` or \`phxsql demote\` at the site that takes the writes. ${FORCE}`;
  return ['the source has not been demoted in favour of this cluster', hint];
}

/** `waits` says why a demoted cluster does not follow yet, or why the other site of a swap is not promoted. */
export type SiteStep = Readonly<{ to: Source } | { waits: Obstacle | null }>;

/** Decides what the master of a standby does next, by itself. */
export function nextSiteStep(own: OwnSite, other: SiteFacts): SiteStep {
  const { source } = own;
  if (source === null || source.promoting) return { waits: null };
  if (source.demotion !== undefined) return afterDemotion(own, source, source.demotion, other);
  // The source sends such a transaction as an empty one, so a later source could not tell that this cluster lacks it.
  const unshared = GtidSet.parse(other.skipped).subtract(own.skipped);
  if (!unshared.isEmpty && source.doubt === undefined && ruleHolds('a-skip-of-the-source-is-remembered'))
    return { to: { ...source, doubt: `its source has skipped ${transactions(unshared)}` } };
  if (!isHeir(own, other) || !other.demotion?.isSwap) return { waits: null };
  const waits = promotionObstacle(own, other);
  const hasAll = GtidSet.parse(other.executed).isSubsetOf(own.logged) || !ruleHolds('an-heir-has-everything');
  return waits === null && hasAll ? { to: { ...source, promoting: true } } : { waits };
}

/** Until the other site is promoted, each would follow the other, and both would restore their passwords in turn. */
function afterDemotion(own: OwnSite, source: Source, demotion: Demotion, other: SiteFacts): SiteStep {
  // A node that is far behind may show an earlier time at which the heir took writes.
  const later = other.history.id === demotion.heir ? other.demotions - demotion.heirDemotions : 0;
  if (!other.isCurrent || later < 0 || (later === 0 && other.isStandby)) {
    const remedy = source.kind === 'mysql' ? 'Run `phxsql swap` here.' : 'Run `phxsql promote` there.';
    return { waits: ['it has not been promoted yet, so neither site takes writes', remedy] };
  }
  const skipped = GtidSet.parse(other.skipped).subtract(own.skipped);
  const lacks = own.logged.subtract(own.upkeep).subtract(GtidSet.parse(other.executed).subtract(skipped));
  if (!lacks.isEmpty && ruleHolds('a-site-with-more-does-not-follow'))
    return { waits: [`it was promoted without ${transactions(lacks)} of this cluster`, KEEP_WRITES] };
  // The heir has taken writes since, so only what it lists as its upkeep is safe to pass over.
  const passedOver = GtidSet.parse(source.passedOver ?? '').union(upkeepOnlyAt(other, own.logged));
  return { to: { ...source, demotion: undefined, passedOver: passedOver.toString() } };
}

/** Returns the source's history up to its last transaction, once the standby has that. */
export function historyToRemember(own: OwnSite, other: SiteFacts): Lineage | null {
  if (!other.isCurrent || !GtidSet.parse(other.executed).isSubsetOf(own.logged)) return null;
  const { history, lastTransaction: index } = other;
  return { ...history, index, marks: history.marks.filter(({ instance }) => instance <= index) };
}

/** Two histories can use the same GTIDs. Returns '' unless the source has left the one that the standby has followed. */
export function historyFault(remembered: Lineage, { history, isCurrent }: SiteFacts): string {
  // The oldest mark is the founding, or many changes of master ago. A node that is current cannot be behind that.
  const isBeforeAllMarks = remembered.id === history.id && history.index < (remembered.marks[0]?.instance ?? 0);
  if (!isCurrent || !(isBeforeAllMarks || diverge(remembered, history))) return '';
  return remembered.id === history.id
    ? `the source has gone back to an earlier state, and lacks transactions that this cluster has. ${KEEP_WRITES}`
    : 'the source is another cluster now, as after a restore. If it has all that this one has, accept it with `phxsql follow`';
}
