/** `phxsql promote --keep-source` and `phxsql way-back`: keep the old server of a move current, or stop that. */

import { internalPassword } from '../../../base/accounts.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Security } from '../../../base/topology.ts';
import { guardsHandOvers } from '../../../binlogsvr/core/state/log-version.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import { isInGroup } from '../../../migrate/source/source-upstream.ts';
import { WRITABLE_AFTER_RESTART } from '../../../migrate/source/source-watch.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { askSite } from '../../../mysqld/host/connections/site-session.ts';
import { ownSiteOf } from '../../../mysqld/site-facts.ts';
import { copyFactsOf, differenceOf, foreignObstacle } from '../../../mysqld/site-rules.ts';
import {
  encodeSource,
  pastOf,
  type Source,
  sourceIn,
  sourceName,
  WAY_BACK_HOLD,
  wayBackIn,
} from '../../../mysqld/standby-source.ts';
import { namesCount } from '../../../proto/tls-files.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, report, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { LogReaders } from '../security/log-readers.ts';
import {
  countAsExecuted,
  followStatements,
  OldServer,
  requireNoFaults,
  STOP_STATEMENTS,
  statementLines,
} from './old-server.ts';
import { StandbyClient, type StandbyState } from './standby-client.ts';

export type KeepFlags = Readonly<{ printSql?: true; clusterCa?: string; harmless?: readonly string[] }>;
type WayBackFlags = Where & Readonly<{ printSql?: true; json?: true }>;

const ASK_MS = 5_000;
const CONNECT_MS_MAX = 15_000;
const STEADY_MS = 600;
const HOSTED = 'For a hosted server, add --print-sql. The command then prints the statements that its owner must run.';

export const noWayBack = (hint = '`phxsql promote --stop-source-writes --keep-source` sets one up.'): PhxError =>
  new PhxError('MEMBER_REFUSED', 'Nothing was changed: the cluster keeps no old server as a way back.', { hint });

export function requireThisRelease({ view }: StandbyState, refusal: string): void {
  if (guardsHandOvers(view)) return;
  throw new PhxError('MEMBER_REFUSED', `${refusal}: not every node is known to run this release.`, {
    hint: 'Upgrade and start all nodes first.',
  });
}

/**
 * SQL cannot put a file on the old server, so the operator has to. That is not demanded on a network where the cluster
 * does not check the old server either. `given` is the value of --cluster-ca. @throws PhxError CONFIG_INVALID
 */
export function clusterCaFor(
  source: Pick<Source, 'sslCa' | 'clusterCa'>,
  given: string | undefined,
  { tls }: Pick<Security, 'tls'>,
  refusal: string,
): string | undefined {
  if (given !== undefined) return given === 'none' ? '' : given;
  if (source.clusterCa !== undefined || source.sslCa === '' || tls === null) return source.clusterCa;
  throw new PhxError('CONFIG_INVALID', `${refusal}: the old server could not check the nodes' certificates.`, {
    hint: `Copy ${tls.mysqlCa} to the old server, where its mysqld may read it, and add --cluster-ca with its path there. On a network that you trust, --cluster-ca none does without the check.`,
  });
}

/** Checks that the source can follow the cluster after the promotion. Returns what the promotion adds to the source. */
export async function checkKeeping(standby: StandbyClient, flags: KeepFlags): Promise<Partial<Source>> {
  const refused = (why: string, hint: string): PhxError =>
    new PhxError('MEMBER_REFUSED', `Nothing was promoted: ${why}.`, { hint });
  const state = await standby.poll();
  requireThisRelease(state, 'Nothing was promoted');
  const { source, logged, upkeep } = ownSiteOf(state.view);
  if (source?.kind !== 'mysql') throw refused('--keep-source needs a MySQL source', 'Run `phxsql swap` at the source.');
  requireNothingSkipped(state);
  using server = await OldServer.open(source, standby.security);
  if (await isInGroup(server.session))
    throw refused(
      'the source uses Group Replication, which decides by itself who takes writes',
      'Leave out --keep-source. Or make it a single server first: stop its group, and restart it without the plugin.',
    );
  if ((await server.session.query('SHOW REPLICA STATUS')).length > 0)
    throw refused(
      'the source is a replica of another server',
      'Point the standby at the primary with `phxsql follow`.',
    );
  const clusterCa = clusterCaFor(source, flags.clusterCa, standby.security, 'Nothing was promoted');
  const faults = [
    ...(flags.printSql ? [] : await server.privilegeFaults()),
    ...(await server.replicaFaults(say)),
    ...(await server.settingFaults(standby, true, say)),
  ];
  requireNoFaults('Nothing was promoted, because the source could not follow the cluster:', faults, HOSTED);
  const own = logged.subtract(await server.session.gtids('executed'));
  const foreign = own.subtract(upkeep).subtract(GtidSet.parse(flags.harmless?.join(',') ?? ''));
  if (!foreign.isEmpty) throw refused(...foreignObstacle('this cluster', 'the source', foreign));
  return { isKept: true, upkeep: own.toString(), clusterCa };
}

/** @throws PhxError if the cluster lacks a transaction that the source has */
export function requireNothingSkipped({ view }: StandbyState): void {
  const { source, skipped } = ownSiteOf(view);
  const lacks = skipped.subtract(GtidSet.parse(source?.sharedSkips ?? ''));
  if (lacks.isEmpty) return;
  const why = `the cluster has skipped ${lacks}, so the source has other data`;
  throw new PhxError('MEMBER_REFUSED', `Nothing was promoted: ${why}.`, { hint: 'Leave out --keep-source.' });
}

export type Kept = Readonly<{
  server: string;
  follows: boolean;
  statements: readonly string[];
  lines: readonly string[];
}>;

/** Makes the old server follow the cluster, or with `printSql` says how. */
export async function startWayBack(cluster: ClusterClient, state: StandbyState, printSql = false): Promise<Kept> {
  const { view } = state;
  const source = wayBackIn(view);
  if (source === null) throw noWayBack();
  const name = sourceName(source);
  const { nodes, holds } = await cluster.status(ASK_MS);
  if (!holds.some((hold) => hold.name === WAY_BACK_HOLD)) await new LogReaders(cluster).hold(WAY_BACK_HOLD, '');
  // The server begins with the first one, and only the master is sure to have everything.
  const dumps = nodes
    .filter(({ kind }) => kind !== 'witness')
    .sort((a, b) => Number(b.id === view.node) - Number(a.id === view.node))
    .map(({ dump }) => dump);
  const { tls } = cluster.source.security;
  const ports = { nodes: dumps, ca: source.clusterCa ?? '', checksNames: tls !== null && namesCount(tls) };
  const upkeep = GtidSet.parse(source.upkeep ?? '').union(GtidSet.parse(view.sites?.upkeep ?? ''));
  using server = await OldServer.open(source, cluster.source.security);
  if (printSql) {
    const statements = followStatements(upkeep.subtract(await server.session.gtids('executed')), ports, 'PASSWORD');
    const intro = `The owner of ${name} must run these statements, or the service's procedures for them. \`phxsql account replica show\` prints the password.`;
    return { server: name, follows: false, statements, lines: [intro, ...statementLines(statements)] };
  }
  const added = await server.follow(upkeep, ports, internalPassword(cluster.source.security.clusterSecret, 'replica'));
  const had = await server.session.gtids('executed');
  const faultNow = async (): Promise<string> => {
    const { master, executed = '' } = (await askSite(source, server.session)) ?? {};
    const has = GtidSet.parse(executed);
    const isGettingOn = state.logged.isSubsetOf(has) || !has.equals(had) || (master?.lagMs ?? 0) > 0;
    return master?.fault || (isGettingOn ? '' : 'it gets none of the transactions that it lacks');
  };
  // A receiver counts as connected for a moment before the dump port refuses it.
  const lastingFault = (): Promise<string> => cluster.until(faultNow, (seen) => seen !== '', STEADY_MS);
  const fault = await cluster.until(lastingFault, (seen) => seen === '', CONNECT_MS_MAX);
  if (fault !== '') {
    const ofCa = ports.ca !== '' && /SSL/.test(fault) ? ` Its file ${ports.ca} must hold the cluster's authority.` : '';
    throw new PhxError('UNAVAILABLE', `${name} does not follow the cluster, because ${fault}`, {
      hint: `The cluster keeps its log meanwhile.${ofCa} Fix that, and run \`phxsql way-back resume\`.`,
    });
  }
  const ofReplicas = added.isEmpty || !(await server.hasReplicas()) ? [] : [countAsExecuted(added)];
  const lines = [
    `${name} is read-only and follows the cluster. \`phxsql swap\` goes back to it.`,
    ...((await server.loadsPersisted()) ? [] : [WRITABLE_AFTER_RESTART]),
    ...(ofReplicas.length === 0 ? [] : ['Its own replicas stop when they next connect, unless you run this on each:']),
    ...statementLines(ofReplicas),
  ];
  return { server: name, follows: true, statements: ofReplicas, lines };
}

/** `phxsql way-back resume` */
export async function resumeWayBack(
  cluster: ClusterClient,
  url: string | undefined,
  flags: WayBackFlags & Readonly<{ passwordFile?: string; clusterCa?: string }>,
): Promise<number> {
  if ((url === undefined) !== (flags.passwordFile === undefined))
    throw new PhxError('CONFIG_INVALID', 'Give the URL and --password-file together, or neither.');
  await using standby = await StandbyClient.open(cluster);
  await using _turn = await cluster.takeTurn('set-up of the way back');
  const state = await standby.poll();
  const before = wayBackIn(state.view);
  if (before === null) throw noWayBack();
  let source = before;
  if (url !== undefined) {
    const given = await GivenSource.examine(url, flags.passwordFile ?? '');
    if (given.kind !== 'mysql' || (await given.position()).executed.intersect(state.logged).isEmpty)
      throw new PhxError('MYSQL_UNSUITABLE', `Nothing was changed: ${given.name} is not the old server.`);
    const encoded = given.encode(standby.security.clusterSecret, before.ignoredTables, pastOf(before));
    source = sourceIn({ source: encoded }) as Source;
  }
  const clusterCa = clusterCaFor(source, flags.clusterCa, standby.security, 'Nothing was changed');
  {
    using server = await OldServer.open(source, standby.security);
    await requireFit(standby, server);
  }
  if (url !== undefined || clusterCa !== before.clusterCa)
    await standby.setWayBack(encodeSource({ ...source, clusterCa }));
  await cluster.confirmTurn();
  const { lines, ...kept } = await startWayBack(cluster, await standby.poll(), flags.printSql);
  const copy = copyFactsOf(before, GtidSet.parse(before.sharedSkips ?? ''));
  const [why, hint = ''] = differenceOf(['the cluster', ownSiteOf(state.view).skipped], ['the old server', copy]) ?? [];
  if (why !== undefined && kept.follows)
    throw new PhxError('MEMBER_REFUSED', `${kept.server} follows the cluster, but is no way back yet: ${why}.`, {
      hint,
    });
  await (flags.json ? printJson(kept) : print(lines));
  return 0;
}

/** Somebody may be using a server that takes writes. */
async function requireFit(standby: StandbyClient, server: OldServer): Promise<void> {
  if (!(await server.isReadOnly())) {
    throw new PhxError('MEMBER_REFUSED', 'Nothing was changed: the old server takes writes.', {
      hint: 'If no application needs that, run SET GLOBAL super_read_only = ON there, and repeat the command.',
    });
  }
  const faults = await server.settingFaults(standby, false, say);
  requireNoFaults(
    'Nothing was changed, because the old server would get other data:',
    faults,
    'Do that there, and repeat the command.',
  );
}

/** An applier keeps the settings with which it was started, so a comparison can end a doubt only after this. */
export async function applyWithRightSettings(standby: StandbyClient, source: Source): Promise<void> {
  using server = await OldServer.open(source, standby.security);
  await requireFit(standby, server);
  if ((await server.privilegeFaults()).length === 0) await server.restartApplier();
  else
    say(
      "warning: this comparison counts only if the old server's replication was restarted with its present settings.",
    );
}

function requireNotMovingBack({ source }: StandbyState): void {
  if (source?.kind !== 'mysql') return;
  throw new PhxError('MEMBER_REFUSED', 'Nothing was changed: the cluster has given its writes to the old server.', {
    hint: 'Run `phxsql swap` to finish that.',
  });
}

/** `phxsql way-back end`. A server that is gone must not keep the arrangement from ending. */
export async function endWayBack(cluster: ClusterClient, flags: WayBackFlags): Promise<number> {
  await using standby = await StandbyClient.open(cluster);
  await using _turn = await cluster.takeTurn('end of the way back');
  const state = await standby.poll();
  const source = wayBackIn(state.view);
  const isHeld = (await cluster.status(ASK_MS)).holds.some(({ name }) => name === WAY_BACK_HOLD);
  if (source === null && !isHeld) throw noWayBack();
  if (source !== null) requireNotMovingBack(state);
  let statements: readonly string[] = [];
  try {
    using server = source === null ? null : await OldServer.open(source, standby.security);
    await server?.stopFollowing();
    if ((await server?.session.query('SHOW REPLICA STATUS'))?.length) statements = STOP_STATEMENTS;
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    say(`warning: ${reasonOf(error)}`);
    statements = STOP_STATEMENTS;
  }
  await standby.setWayBack('');
  await new LogReaders(cluster).release(WAY_BACK_HOLD);
  await report(flags.json, { server: source && sourceName(source), statements }, [
    'The cluster no longer keeps a way back. The old server stays read-only.',
    ...(statements.length === 0 ? [] : ['It may still replicate. These statements there stop that:']),
    ...statementLines(statements),
  ]);
  return 0;
}
