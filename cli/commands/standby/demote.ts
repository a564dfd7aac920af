/** `phxsql demote` and `phxsql swap`: make a cluster the standby of its own standby, or of its old server. */

import { PhxError } from '../../../base/errors.ts';
import { countOf, durationText } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { ownSiteOf, type SiteFacts } from '../../../mysqld/site-facts.ts';
import { demotionFor, demotionObstacle, laterWritesOfService, type Obstacle } from '../../../mysqld/site-rules.ts';
import { encodeSource, type Source, sourceName } from '../../../mysqld/standby-source.ts';
import { decodeTrouble } from '../../../mysqld/troubles.ts';
import type { OperationTurn } from '../../../observe/status/operation-turn.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { confirmLongStatements } from '../node/long-statements.ts';
import { becomeStandby, hasPreparedXa, PREPARED_XA } from './become-standby.ts';
import { Heir } from './heir.ts';
import { type ProofFlags, SideProof } from './side-proof.ts';
import { StandbyClient, type StandbyState } from './standby-client.ts';
import { requireThisRelease } from './way-back.ts';

export type DemoteFlags = Where &
  ProofFlags &
  Readonly<{
    passwordFile?: string;
    harmless?: readonly string[];
    drain?: number;
    yes?: true;
    timeout: number;
    json?: true;
  }>;

/** The exit status if the cluster is a standby, and the other site is not known to take writes. */
const EXIT_UNFINISHED = 3;
const POLL_MS = 50;
/** Writes are stopped only when the other site needs less than this to get what the cluster has. */
const CLOSE_MS = 1_000;
/** A new master of the other site, or a receiver that reconnects, gets this long to follow again. */
const SETTLE_MS = 3_000;
/** DDL or a failover can come between the checks and the request, which the log then refuses. */
const REQUESTS_MAX = 3;

const refusal = ([why, hint]: Obstacle): PhxError =>
  new PhxError('MEMBER_REFUSED', `Nothing was changed: ${why}.`, { hint });

export async function demote(
  cluster: ClusterClient,
  url: string | undefined,
  flags: DemoteFlags,
  isSwap: boolean,
): Promise<number> {
  const harmless = GtidSet.parse(flags.harmless?.join(',') ?? '');
  if ((url === undefined) !== (flags.passwordFile === undefined))
    throw new PhxError(
      'CONFIG_INVALID',
      "Give the other site's URL and --password-file, or neither for the old server.",
    );
  await using standby = await StandbyClient.open(cluster);
  await using turn = await cluster.takeTurn(isSwap ? 'swap of the sites' : 'demotion');
  const before = await standby.poll();
  requireThisRelease(before, 'Nothing was changed');
  using heir = await Heir.open(cluster, before, url, flags.passwordFile);
  if (before.source === null) {
    say(`Checking that ${sourceName(heir.source)} follows this cluster.`);
    await heir.check(standby, before, isSwap);
    if (hasPreparedXa(before)) throw refusal(PREPARED_XA);
    await confirmLongStatements(cluster, flags);
    await handOver(cluster, standby, turn, heir, { harmless, isSwap, timeoutMs: flags.timeout * 1000 }, flags);
  } else await continueWith(standby, heir, isSwap);
  const name = sourceName(heir.source);
  if (isSwap && (before.source === null || before.source.demotion))
    say(`This cluster is a standby now. Waiting until ${name} takes the writes.`);
  if (isSwap) await heir.promote(standby, flags.timeout * 1000);
  const isOver = ({ source, following, view }: StandbyState): boolean =>
    source?.demotion === undefined &&
    !(source?.kind === 'mysql' && view.sites?.wayBack) &&
    (following?.state === 'following' || following?.state === 'stopped');
  const end = await cluster.until(() => standby.poll(), isOver, isSwap ? flags.timeout * 1000 : 0, POLL_MS);
  const isPromoted = end.source !== null && end.source.demotion === undefined;
  const follows = end.following?.state === 'following';
  const lines = isPromoted ? promotedText(name, end) : isSwap ? unfinishedText(name, end) : heir.nextSteps(end);
  if (flags.json) await printJson({ master: end.view.node, source: name, sourceIsPromoted: isPromoted, follows });
  else await print(lines);
  return isSwap && !follows ? EXIT_UNFINISHED : 0;
}

type Terms = Readonly<{ harmless: GtidSet; isSwap: boolean; timeoutMs: number }>;

async function handOver(
  cluster: ClusterClient,
  standby: StandbyClient,
  turn: OperationTurn,
  heir: Heir,
  terms: Terms,
  flags: DemoteFlags,
): Promise<void> {
  await untilClose(cluster, standby, heir, terms);
  const { comparedAt = heir.source.comparedAt } = await heir.ask();
  using proof = await SideProof.make(cluster, standby, { ...heir.source, comparedAt }, flags);
  for (let requests = 1; ; requests += 1) {
    const lastDefinition = await proveLastDefinition(cluster, standby, proof, terms);
    const { source, epoch } = await untilClose(cluster, standby, heir, terms);
    const request = { to: encodeSource({ ...source, comparedAt: proof.comparedAt }), epoch, lastDefinition };
    const failure = await becomeStandby(cluster, standby, turn, request, flags);
    if (failure === null) return;
    const [why, hint] = failure.obstacle;
    if (failure.wasStored) throw new PhxError('MEMBER_REFUSED', `The cluster was not demoted: ${why}.`, { hint });
    if (requests === REQUESTS_MAX) throw refusal(failure.obstacle);
  }
}

/** Returns the GTID of the newest DDL once the proof covers it. The log has it a moment before mysqld shows it. */
async function proveLastDefinition(
  cluster: ClusterClient,
  standby: StandbyClient,
  proof: SideProof,
  { timeoutMs }: Terms,
): Promise<string> {
  const { lastDefinition = '' } = (await standby.poll()).view.sites ?? {};
  const isProved = (): boolean => lastDefinition === '' || proof.provedAt.contains(lastDefinition);
  if (!isProved()) await cluster.until(() => proof.renew(), isProved, timeoutMs, POLL_MS);
  if (isProved()) return lastDefinition;
  throw refusal([`the master has not finished the statement ${lastDefinition}`, 'Repeat the command.']);
}

/** The source that the cluster is to get, and the epoch in which it was found fit for that. */
type Choice = Readonly<{ source: Source; epoch: number }>;

/** Waits until the other site is fit and close behind. */
async function untilClose(cluster: ClusterClient, standby: StandbyClient, heir: Heir, terms: Terms): Promise<Choice> {
  const { clock } = cluster;
  const began = clock.now();
  let mark: Readonly<{ at: number; logged: GtidSet }> | null = null;
  type Seen = Readonly<{ other: SiteFacts; state: StandbyState; obstacle: Obstacle | null; isClose: boolean }>;
  const look = async (): Promise<Seen> => {
    const other = await heir.ask();
    const state = await standby.poll();
    const own = ownSiteOf(state.view);
    const executed = GtidSet.parse(other.executed);
    mark ??= { at: clock.now(), logged: own.logged };
    const hasMark = mark.logged.subtract(own.upkeep).isSubsetOf(executed);
    const isClose = hasMark && clock.now() - mark.at < CLOSE_MS;
    if (hasMark) mark = null;
    const accepted = terms.harmless.union(laterWritesOfService(heir.source, other, terms.harmless));
    return { other, state, obstacle: demotionObstacle(own, other, accepted), isClose };
  };
  const isDecided = ({ obstacle, isClose }: Seen): boolean => (obstacle ? clock.now() - began >= SETTLE_MS : isClose);
  const { other, state, obstacle, isClose } = await cluster.until(look, isDecided, terms.timeoutMs, POLL_MS);
  const { logged, view } = state;
  if (obstacle !== null) throw refusal(obstacle);
  const executed = GtidSet.parse(other.executed);
  if (!isClose) {
    const lacks = countOf(logged.subtract(executed).count(), 'transaction');
    const why = `the other site has not caught up in ${durationText(terms.timeoutMs)}, and lacks ${lacks}`;
    throw refusal([why, 'Try again when fewer clients write, or with a longer --timeout.']);
  }
  const later = laterWritesOfService(heir.source, other, terms.harmless);
  const passedOver = executed.subtract(logged).subtract(later).toString();
  return { source: { ...heir.source, demotion: demotionFor(other, terms.isSwap), passedOver }, epoch: view.epoch };
}

/** An earlier run has demoted the cluster. A swap may follow a mere demotion. */
async function continueWith(standby: StandbyClient, heir: Heir, isSwap: boolean): Promise<void> {
  const other = await heir.ask();
  const state = await standby.poll();
  const { source, view } = state;
  const sourceId = source?.demotion?.heir ?? view.agent?.following?.sourceId;
  const isSame = sourceId ? sourceId === other.history.id : sourceName(heir.source) === (source && sourceName(source));
  if (source === null || source.promoting || !isSame || (source.demotion === undefined && other.isStandby))
    throw refusal(['this cluster is a standby', 'Run the command at the site that takes the writes.']);
  if (source.demotion === undefined)
    return say('This cluster is the standby of that site already. To swap back, run the command there.');
  const to = encodeSource({ ...source, demotion: { ...source.demotion, isSwap: true } });
  if (!isSwap || source.demotion.isSwap || (await standby.change(state, to))) return;
  throw new PhxError('UNAVAILABLE', 'The cluster did not confirm the swap.', { hint: 'Repeat the command.' });
}

function promotedText(name: string, { following }: StandbyState): readonly string[] {
  const doing = following?.state === 'following' ? 'and follows it' : 'but does not follow it yet';
  return [
    `${name} takes the writes now. This cluster serves reads, ${doing}.`,
    ...(following?.error ? [`warning: ${following.error}`] : []),
    'Backups, the archive and CDC clients of this cluster go on, and get those writes a moment later.',
    'A CDC client that also writes, such as Maxwell or gh-ost, must do so at the other site.',
  ];
}

function unfinishedText(name: string, { view }: StandbyState): readonly string[] {
  const [waits] = (view.agent?.troubles?.list ?? []).flatMap(decodeTrouble).filter((each) => each.kind === 'swapWaits');
  return [
    `This cluster is a standby, but does not follow ${name} yet${waits ? `, because ${waits.facts.why}` : ''}.`,
    'That site promotes itself as soon as it has all transactions, and `phxsql status` there shows what it waits for.',
  ];
}
