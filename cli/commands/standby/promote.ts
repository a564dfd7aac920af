/** `phxsql promote`: makes a standby cluster stop following its source and accept writes. */

import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { countOf, timeText } from '../../../base/text/wording.ts';
import { type Position, SourceWatch } from '../../../migrate/source/source-watch.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { ownSiteOf, sourceHistoryIn } from '../../../mysqld/site-facts.ts';
import { isHeir, promotionObstacle } from '../../../mysqld/site-rules.ts';
import { encodeSource, type Source, skippedOf, sourceName, wayBackIn } from '../../../mysqld/standby-source.ts';
import type { Following } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { warnIfGiven } from '../../ignored-flags.ts';
import { Interrupted } from '../../interruption.ts';
import { print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { CatchUp, STOPPED_XA_MS_MAX } from './catch-up.ts';
import { verifiedJson, verifiedText } from './last-verified.ts';
import { type ProofFlags, SideProof } from './side-proof.ts';
import { notAStandby, StandbyClient, type StandbyState } from './standby-client.ts';
import {
  checkKeeping,
  type KeepFlags,
  type Kept,
  requireNothingSkipped,
  resumeWayBack,
  startWayBack,
} from './way-back.ts';

export type PromoteOptions = Where &
  KeepFlags &
  ProofFlags &
  Readonly<{
    keepSource?: true;
    force?: true;
    stopSourceWrites?: true;
    whenReadOnly?: true;
    timeout: number;
    json?: true;
  }>;

const POLL_MS = 10;
/** This allows for a failover in the middle of the promotion. */
const OPEN_MS_MAX = 120_000;
/** A source that this command has stopped waits at most this long for the comparison of its last DDL. */
const LAST_PROOF_MS_MAX = 5_000;

export async function promote(cluster: ClusterClient, flags: PromoteOptions): Promise<number> {
  await using standby = await StandbyClient.open(cluster);
  requireFitFlags(flags);
  const first = await standby.poll();
  const { source } = first;
  if (source === null && flags.keepSource && wayBackIn(first.view) !== null)
    return await resumeWayBack(cluster, undefined, flags);
  if (source === null) throw notAStandby();
  if ((flags.stopSourceWrites || flags.whenReadOnly) && source.kind === 'phxsql') {
    const flag = flags.whenReadOnly ? '--when-read-only' : '--stop-source-writes';
    throw new PhxError('CONFIG_INVALID', `${flag} works only with a MySQL source.`, {
      hint: 'Run `phxsql swap` at the source. Or stop its applications, and run this command without the flag.',
    });
  }
  if (!flags.force && !source.promoting) requireNoObstacle(first);
  // A second command that gives up would let the source write again under the eyes of this one.
  await using _turn = flags.stopSourceWrites && !source.promoting ? await cluster.takeTurn('promotion') : null;
  const kept = flags.keepSource && !source.promoting ? await checkKeeping(standby, flags) : {};
  say(verifiedText(source));
  // An earlier run may have begun the promotion, which cannot be taken back.
  const needsSource = flags.force === undefined && !source.promoting;
  using watch = await SourceWatch.open(source, standby.security).catch((error: unknown) => {
    if (!(error instanceof PhxError)) throw error;
    if (needsSource) {
      throw new PhxError(error.code, `Nothing was promoted. ${error.message}`, {
        hint: 'If the source is gone for good, use --force. If it has a new address or password, use `phxsql follow`.',
      });
    }
    say(`warning: ${error.message}`);
    return null;
  });
  if (source.promoting) warnIfGiven(['--stop-source-writes', '--when-read-only'], 'on a promotion that has begun');
  const { comparedAt, ...last } = source.promoting
    ? { ...(await standby.poll()), comparedAt: undefined }
    : await catchUp(cluster, standby, source, watch, flags);
  // A demoted source is asked before the promotion, because it forgets its demotion soon after that.
  const final =
    source.kind === 'phxsql'
      ? await watch?.position().then(
          (seen) => finalFor(last, seen),
          () => null,
        )
      : null;
  const end = await openForWrites(standby, cluster.clock, last, { ...kept, comparedAt }, first);
  const todos = flags.stopSourceWrites && !flags.keepSource ? await keepStopped(watch) : [];
  const position = final ?? (await watch?.position().catch(() => null)) ?? null;
  const outcome = outcomeOf(last.source ?? source, end, last.following, position);
  const isKept = kept.isKept === true || source.isKept === true;
  const { lines = [], ...wayBack } = isKept ? await keep(cluster, end, outcome, flags) : {};
  if (flags.json) await printJson({ ...outcome, ...verifiedJson(source), ...(isKept ? { wayBack } : {}) });
  else await print([...outcomeText(outcome).split('\n'), ...lines]);
  for (const todo of todos) say(`warning: ${todo}`);
  const hasFailed = 'follows' in wayBack && !wayBack.follows && !flags.printSql;
  return (outcome.missing !== '' && flags.force === undefined) || hasFailed ? 3 : 0;
}

function requireFitFlags(flags: PromoteOptions): void {
  const { keepSource, printSql, harmless, clusterCa, stopSourceWrites, whenReadOnly } = flags;
  if (!keepSource && clusterCa !== undefined)
    throw new PhxError('CONFIG_INVALID', '--cluster-ca goes with --keep-source.');
  if (!keepSource && (printSql || harmless !== undefined))
    throw new PhxError('CONFIG_INVALID', '--print-sql and --harmless go with --keep-source.');
  if (keepSource && !stopSourceWrites && !whenReadOnly)
    throw new PhxError('CONFIG_INVALID', '--keep-source needs --stop-source-writes or --when-read-only.');
}

function requireNoObstacle({ view }: StandbyState): void {
  const fault = sourceHistoryIn(view)?.fault;
  const obstacle = fault ? [fault, '--force promotes the cluster as it is.'] : promotionObstacle(ownSiteOf(view), null);
  if (obstacle === null) return;
  const [why = '', hint = ''] = obstacle;
  throw new PhxError('MEMBER_REFUSED', `Nothing was promoted: ${why.replace(/\.$/, '')}.`, { hint });
}

/** Returns the position as a final one if the source was demoted in favour of this cluster, and null otherwise. */
function finalFor({ view }: StandbyState, position: Position): Position | null {
  const isFinal = position.site !== undefined && isHeir(ownSiteOf(view), position.site);
  return isFinal ? { ...position, isReadOnly: true, isFinal } : null;
}

/** Between two sites that swap their roles, only a demotion ends the writes of the source. */
async function positionAt(standby: StandbyClient, watch: SourceWatch): Promise<Position> {
  const position = await watch.position();
  if (position.site === undefined) return position;
  const state = await standby.poll();
  const doubt = promotionObstacle(ownSiteOf(state.view), position.site);
  if (doubt !== null && position.upstream.doubt === null)
    throw new PhxError('MEMBER_REFUSED', `Nothing was promoted: ${doubt[0]}.`, { hint: doubt[1] });
  return finalFor(state, position) ?? position;
}

/** A source that restarts must not take writes beside the cluster. Returns what is left to the operator. */
async function keepStopped(watch: SourceWatch | null): Promise<readonly string[]> {
  const byHand = 'Run SET PERSIST super_read_only = ON on the old server, or it takes writes after its next restart.';
  return (await watch?.stayReadOnly().catch((error: unknown) => [`${reasonOf(error)}. ${byHand}`])) ?? [byHand];
}

/** The cluster takes writes by now, so a failure is only reported. */
async function keep(cluster: ClusterClient, end: StandbyState, { source }: Outcome, flags: KeepFlags): Promise<Kept> {
  return await startWayBack(cluster, end, flags.printSql).catch((error: unknown) => {
    if (!(error instanceof PhxError)) throw error;
    const lines = [`warning: ${error.message}`, error.hint ?? 'Fix that, and run `phxsql way-back resume`.'];
    return { server: source, follows: false, statements: [], lines };
  });
}

/** Returns the state from which the promotion begins. If it fails or is interrupted, the source takes writes again. */
async function catchUp(
  cluster: ClusterClient,
  standby: StandbyClient,
  source: Source,
  watch: SourceWatch | null,
  flags: PromoteOptions,
): Promise<StandbyState & Pick<Source, 'comparedAt'>> {
  const options = { poll: () => standby.poll(), clock: cluster.clock, timeoutMs: flags.timeout * 1000, say };
  if (watch === null || flags.force) {
    await new CatchUp(options).asFarAsPossible((await watch?.position())?.executed ?? null);
    return await standby.poll();
  }
  try {
    const positions = { position: () => positionAt(standby, watch) };
    if (flags.stopSourceWrites) await new CatchUp(options).untilClose(watch);
    const { isFinal } = await new CatchUp(options).untilHas(positions);
    // A cluster has made the proof before its demotion.
    using proof = source.kind === 'phxsql' && isFinal ? null : await SideProof.make(cluster, standby, source, flags);
    const waits = new CatchUp(options);
    if (flags.stopSourceWrites) {
      await proof?.renew();
      await waits.untilClose(watch);
      await watch.stopWrites();
      say('the source has super_read_only = ON now');
    }
    await waits.untilComplete(positions, flags.whenReadOnly, flags.stopSourceWrites ? STOPPED_XA_MS_MAX : undefined);
    await proof?.finish(flags.stopSourceWrites ? LAST_PROOF_MS_MAX : undefined);
    const last = await standby.poll();
    if (flags.keepSource) requireNothingSkipped(last);
    return { ...last, comparedAt: proof?.comparedAt };
  } catch (error) {
    // Another command may have promoted the cluster while this one was suspended.
    if (flags.stopSourceWrites && (await standby.isPromoted())) throw error;
    if (error instanceof Interrupted) say('Nothing was promoted.');
    await watch.resumeWrites().then(
      (resumed) => resumed && say('the source accepts writes again'),
      (failure: unknown) => say(`warning: the source is still read-only. ${reasonOf(failure)}`),
    );
    throw error;
  }
}

/** Once the log has the request, every master finishes the promotion by itself. */
async function openForWrites(
  standby: StandbyClient,
  clock: Clock,
  first: StandbyState,
  kept: Partial<Source>,
  checked: StandbyState,
): Promise<StandbyState> {
  const deadline = clock.now() + OPEN_MS_MAX;
  for (let why = ''; ; await delay(clock, POLL_MS)) {
    try {
      const state = why === '' ? first : await standby.poll();
      const { source, following, view } = state;
      if (source === null && following === null) return state;
      why = following?.error || 'the master has not opened yet';
      // A command that was suspended must not promote a cluster that has been promoted and demoted since.
      if ((view.sites?.demotions ?? 0) !== (checked.view.sites?.demotions ?? 0))
        throw new PhxError('CANCELLED', 'Nothing was promoted: the cluster has been promoted and demoted meanwhile.');
      if (source?.promoting === false && view.skipped !== checked.view.skipped)
        throw new PhxError('CANCELLED', 'Nothing was promoted: the cluster has skipped a transaction meanwhile.', {
          hint: 'Run the command again. A source that it has stopped is still read-only.',
        });
      if (source?.promoting === false)
        await standby.change(state, encodeSource({ ...source, ...kept, promoting: true }));
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'NO_MASTER') throw error;
      why = 'the cluster has no master';
    }
    if (clock.now() < deadline) continue;
    throw new PhxError('TIMEOUT', `The promotion has not finished: ${why}.`, {
      hint: 'It may still finish by itself, so keep writes away from the source. Run the command again.',
    });
  }
}

export type Outcome = Readonly<{
  master: number;
  source: string;
  /** The transactions in the cluster's log. */
  gtidSet: string;
  /** The source's transactions that the cluster lacks, or null if the source could not be asked or cannot tell. */
  missing: string | null;
  /** Why the source itself may lack transactions, so that more than `missing` may be lost. Otherwise it is null. */
  sourceDoubt: string | null;
  /** The source gets its transactions from a primary, which was not asked. */
  sourceIsReplica: boolean;
  /** Those that the master had received but could not apply. */
  unapplied: string;
  /** Those that the cluster has as empty transactions, because an operator skipped them. */
  skipped: string;
  /** When the source last sent anything. It is null if the present master has never heard from it. */
  lastContact: string | null;
  /** Unless this is true, `missing` holds only for the moment of the promotion. */
  sourceIsReadOnly: boolean;
  sourceIsSuperReadOnly: boolean;
}>;

function outcomeOf(source: Source, end: StandbyState, last: Following | null, position: Position | null): Outcome {
  const { view, logged } = end;
  const upkeep = GtidSet.parse(source.passedOver ?? '');
  const missing = position?.executed.union(position.pending).subtract(logged).subtract(upkeep).toString() ?? null;
  const sourceDoubt = position?.upstream.doubt?.[0] ?? null;
  return {
    master: view.node,
    source: sourceName(source),
    gtidSet: logged.toString(),
    missing: missing === '' && sourceDoubt !== null ? null : missing,
    sourceDoubt,
    sourceIsReplica: position?.upstream.isReplica === true,
    unapplied: GtidSet.parse(last?.received ?? '')
      .subtract(logged)
      .toString(),
    skipped: ownSiteOf(view)
      .skipped.union(skippedOf(source))
      .subtract(GtidSet.parse(source.sharedSkips ?? ''))
      .toString(),
    lastContact: last === null || last.heardAt === 0 ? null : new Date(last.heardAt).toISOString(),
    sourceIsReadOnly: position?.isReadOnly === true,
    sourceIsSuperReadOnly: position?.isFinal === true,
  };
}

export function outcomeText(outcome: Outcome): string {
  const { master, source, missing, skipped } = outcome;
  const done = `The cluster accepts writes now, with node ${master} as the master. It no longer follows ${source}.`;
  const skips = skipped === '' ? [] : [`It was told to skip ${transactionsText(skipped)}`];
  if (outcome.sourceIsReplica || outcome.sourceDoubt !== null)
    return [done, ...skips, ...unaskedPrimaryText(outcome)].join('\n');
  return [done, ...skips, ...(missing === null ? unknownLossText(outcome) : knownLossText(outcome, missing))].join(
    '\n',
  );
}

function unaskedPrimaryText({ gtidSet, missing, sourceDoubt }: Outcome): readonly string[] {
  return [
    ...(missing ? [`It lacks ${transactionsText(missing)}`] : []),
    sourceDoubt === null
      ? 'The source is a replica. Its primary may still take writes, and they will not reach this cluster.'
      : `It is not known which transactions it lacks${missing ? ' besides' : ''}, because ${sourceDoubt}.`,
    "Keep applications away from the source's primary. This query there lists what is missing here:",
    missingQuery(gtidSet),
  ];
}

function knownLossText(outcome: Outcome, missing: string): readonly string[] {
  const { gtidSet, skipped, sourceIsReadOnly, sourceIsSuperReadOnly } = outcome;
  const lacks = missing === '' ? [] : [`It lacks ${transactionsText(missing)}`];
  if (!sourceIsReadOnly) {
    return [
      ...lacks,
      'The source can still take writes, and they will not reach this cluster.',
      'Keep applications away from it. This query there lists what is missing here:',
      missingQuery(gtidSet),
    ];
  }
  return [
    ...(missing === '' ? [`It has every ${skipped === '' ? '' : 'other '}transaction of the source.`] : lacks),
    ...(sourceIsSuperReadOnly ? [] : ['Accounts with SUPER or CONNECTION_ADMIN can still write to the source.']),
  ];
}

function unknownLossText({ gtidSet, unapplied, lastContact }: Outcome): readonly string[] {
  const contact = lastContact === null ? '' : ` Its last message came at ${timeText(Date.parse(lastContact))}.`;
  return [
    `The source could not be asked, so its last transactions may be missing.${contact}`,
    ...(unapplied === '' ? [] : [`The cluster received but could not apply ${transactionsText(unapplied)}`]),
    'If the source comes back, keep applications away from it. This query there lists what is missing here:',
    missingQuery(gtidSet),
  ];
}

const missingQuery = (gtidSet: string): string => `  SELECT GTID_SUBTRACT(@@GLOBAL.gtid_executed, '${gtidSet}');`;

const transactionsText = (gtids: string): string =>
  `${countOf(GtidSet.parse(gtids).count(), 'transaction')} of the source: ${gtids}`;
