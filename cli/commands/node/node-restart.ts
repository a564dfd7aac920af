import { addAbortListener } from 'node:events';
import { copyFileSync, existsSync, writeFileSync } from 'node:fs';
import type { NodeId } from '../../../base/brands.ts';
import { type ErrorCode, PhxError, reasonOf } from '../../../base/errors.ts';
import { MYSQLD_STOP_MS_MAX } from '../../../base/messages/shutdown.ts';
import { writeDurably } from '../../../base/system/durable-file.ts';
import { readText } from '../../../base/system/text-file.ts';
import { durationText, sentence } from '../../../base/text/wording.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { configChecksum } from '../../../config/config-checksum.ts';
import { fixedSettingFaults } from '../../../config/mysqld/fixed-settings.ts';
import { readSettingsRecord } from '../../../config/mysqld/last-good.ts';
import { requireNoFaults } from '../../../config/mysqld/validate.ts';
import { readStartedFile } from '../../../config/started-file.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import {
  APPLY_SIGNAL,
  type ApplyOutcome,
  type RestartScope,
  readApplyState,
  requestFullRestart,
} from '../../../node/process/apply-request.ts';
import { readConfigOfNode } from '../../../node/process/config-of-node.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import { identify, isAlive, type ProcessId, signalProcess, unitOf } from '../../../observe/pids/processes.ts';
import type { OperationTurn } from '../../../observe/status/operation-turn.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { StatusSource } from '../../../observe/status/status-collector.ts';
import { UNREADABLE_REMEDY, unreadableText } from '../../../observe/status/upgrade-status.ts';
import type { ClusterClient, Polled } from '../../cluster-client.ts';
import { absoluteDir, configFileOf } from '../../local/cluster-dir.ts';
import { killedField, warnIfKilled } from '../../local/killed-servers.ts';
import { NODE_STOP_MS } from '../../local/manager.ts';
import { type StartedNode, startNode, watchStartErrors } from '../../local/node-start.ts';
import {
  agreementRefusal,
  awaitedRecoveries,
  awaitingRestart,
  isServing,
  mysqlVersionOf,
  nextToRestart,
  notBack,
  restartRefusal,
  rollbackOf,
  upgradeRefusal,
} from '../../local/restart-plan.ts';
import { report, say } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import { awaitPoolReload } from '../warm/pool-reload.ts';
import { isAtTerminal } from './long-statements.ts';
import { keepsContainerAlive } from './restart-in-place.ts';
import { makeWay, requireFreeWay } from './switchover.ts';

// `phxsql node restart`: the rolling restart, which `phxsql config apply` also uses.

export type RestartOptions = Readonly<{
  all?: true;
  newData?: true;
  force?: true;
  yes?: true;
  /**
   * For `config apply`: the supervisor restarts only what it has to, and a node that does not come back gets the file
   * that it last ran with.
   */
  appliesConfig?: true;
  json?: true;
  timeout: number;
  dir: string;
  config?: string;
}>;

/** A busy machine may take longer to answer than `phxsql status` waits. */
const ASK_MS_MAX = 5_000;
/** A service manager or the cluster's manager restarts a node within this time. */
const OTHERS_MS = 5_000;
const STILL_STOPPING_MS = 15_000;
const RESTARTED: Readonly<Record<RestartScope, string>> = {
  nothing: 'needs no restart, because a witness has no MySQL',
  mysqld: 'restarting only MySQL, so its proxy keeps running',
  node: 'restarting its proxy and log store too, because more than the settings of MySQL has changed',
};
const LEFT_HINT =
  'The rollout has stopped, and the remaining nodes were not restarted. `phxsql status` shows their state.';

/**
 * `phxsql node restart` restarts nodes one by one, and waits until each is healthy before the next. Processes are
 * stopped and started by the node's supervisor and by whatever supervises that, so this command may be interrupted at
 * any time.
 *
 *   enough others? ─► master: switchover ─► SIGTERM to its supervisor ─► gone ─► started again ─► healthy ─► next
 *                                       └► config apply, container: it restarts its children ──┘
 */
export async function restartNodes(
  cluster: ClusterClient,
  named: number | undefined,
  flags: RestartOptions,
): Promise<number> {
  const { source } = cluster;
  const one = chosenNode(source, named, flags);
  const what = one === undefined ? 'rolling restart' : `restart of node ${one}`;
  await using turn = await cluster.takeTurn(flags.appliesConfig ? `${what} for config apply` : what);
  const wanted = await check(cluster, one, flags);
  const done: number[] = [];
  const killed: number[] = [];
  const left = new Set(wanted);
  using _ = addAbortListener(cluster.signal, () => say(`Restarted: ${list(done)}. Not finished: ${list([...left])}.`));
  while (left.size > 0) {
    const { master } = await cluster.status(ASK_MS_MAX);
    const node = nextToRestart([...left], master);
    const since = cluster.clock.wall();
    await restart(cluster, turn, node, flags).finally(async () => {
      if (await warnIfKilled(node, source.nodeDirs.get(node as NodeId) ?? '', since)) killed.push(node);
    });
    left.delete(node);
    done.push(node);
    await cluster.unlessInterrupted(() => awaitPoolReload(cluster, node, flags.timeout * 1000));
  }
  await report(flags.json, { restarted: done, ...killedField(killed) }, `restarted ${list(done)}`);
  const waiting = flags.appliesConfig ? awaitingRestart((await cluster.ask(ASK_MS_MAX)).replies) : [];
  if (waiting.length > 0) say(`A restart is still needed on ${list(waiting)}. Run \`phxsql config apply\` there too.`);
  return 0;
}

const list = (nodes: readonly number[]): string =>
  nodes.length === 0 ? 'none' : `node${nodes.length > 1 ? 's' : ''} ${nodes.join(', ')}`;

/** Returns undefined for all nodes. @throws PhxError CONFIG_INVALID */
function chosenNode(source: StatusSource, named: number | undefined, flags: RestartOptions): number | undefined {
  const all = flags.all === true;
  // With --config the default is that configuration's node.
  const node = all ? named : (named ?? source.self);
  if (all === (node !== undefined)) {
    throw new PhxError('CONFIG_INVALID', all ? 'A node cannot be named together with --all.' : 'No node was named.', {
      hint: 'Name one node, or use --all.',
    });
  }
  if (all && flags.newData) {
    throw new PhxError('CONFIG_INVALID', '--new-data cannot be used with --all.', {
      hint: 'Name the node whose data is wrong.',
    });
  }
  return node;
}

async function check(
  cluster: ClusterClient,
  one: number | undefined,
  flags: RestartOptions,
): Promise<readonly number[]> {
  const { source } = cluster;
  const looked = await cluster.poll(ASK_MS_MAX);
  const { status, replies } = looked;
  const known = status.nodes.map(({ id }) => id);
  const wanted = one === undefined ? known : [one];
  for (const node of wanted) {
    if (!known.includes(node))
      throw new PhxError('CONFIG_INVALID', `There is no node ${node}: the cluster has nodes ${known.join(', ')}.`);
    supervisorOf(source, node, flags);
    requireAgreement(node, flags, replies);
    const { file, mysqld, dataDir } = readConfigOfNode(fileOf(node, flags));
    const fixed = fixedSettingFaults(
      mysqld,
      nodePaths(dataDir).datadir,
      readSettingsRecord(dataDir).good?.settings ?? null,
    );
    requireNoFaults({ faults: fixed.map((fault) => `${file}: ${fault}`), warnings: [] }, say);
    if (flags.newData && readConfigOfNode(fileOf(node, flags)).recovery.mode === 'off') {
      throw new PhxError(
        'CONFIG_INVALID',
        `Cannot re-clone node ${node}: reprovision is off in [recovery] of its configuration.`,
      );
    }
  }
  // A rollout does not begin if it would stop halfway. At a terminal, the master's sessions are shown in its own turn.
  for (const node of wanted.length > 1 ? wanted : []) {
    const asksLater = node === status.master && isAtTerminal();
    await requireFreeWay(cluster, looked, node, 'restart', asksLater ? { ...flags, yes: true } : flags);
  }
  return wanted;
}

const fileOf = (node: number, { config, dir }: Readonly<{ dir: string; config?: string }>): string =>
  config ?? configFileOf(absoluteDir(dir), node);

/** @throws PhxError CONFIG_INVALID if the other nodes would refuse this one with its present file */
export function requireAgreement(
  node: number,
  flags: Readonly<{ dir: string; config?: string }>,
  replies: ReadonlyMap<NodeId, Reply>,
): void {
  const file = fileOf(node, flags);
  const refusal = agreementRefusal(node, configChecksum(readConfigOfNode(file)), replies);
  if (refusal === null) return;
  throw new PhxError('CONFIG_INVALID', `Cannot start node ${node} with ${file}: ${refusal}`, {
    hint: 'Either undo the change, or stop all nodes, make it on all of them, and start them again.',
  });
}

function supervisorOf(source: StatusSource, node: number, flags: RestartOptions): ProcessId {
  const dir = source.nodeDirs.get(node as NodeId);
  if (dir === undefined) {
    throw new PhxError('CONFIG_INVALID', `Cannot restart node ${node}: it does not run on this machine.`, {
      hint: 'Run `phxsql node restart --config FILE` on its host.',
    });
  }
  const pid = readLivePids(dir).supervisor;
  const id = pid === null ? null : identify(pid);
  if (id === null)
    throw new PhxError('UNAVAILABLE', `Cannot restart node ${node}: it is not running.`, {
      hint: `Start it with \`phxsql node start ${node}${whereFlag(flags)}\`.`,
    });
  return id;
}

async function restart(
  cluster: ClusterClient,
  turn: OperationTurn,
  node: number,
  flags: RestartOptions,
): Promise<void> {
  const { source } = cluster;
  const looked = await pollAfterRecoveries(cluster, node, 'restart', flags);
  const refusal = restartRefusal(node, looked.replies);
  if (refusal !== null) throw new PhxError('MEMBER_REFUSED', `Cannot restart node ${node}: ${refusal}`);
  const objection = flags.force ? null : upgradeRefusal(node, looked.replies);
  if (objection !== null) {
    throw new PhxError('MEMBER_REFUSED', `Cannot restart node ${node}, which may upgrade its MySQL: ${objection}`, {
      hint: 'This node may have the last readable copy. If it keeps its MySQL, or you accept the loss, add --force.',
    });
  }
  await makeWay(cluster, looked, node, 'restart', flags);
  const dataDir = source.nodeDirs.get(node as NodeId) ?? '';
  const wasGood = isServing(looked, node) && rollbackOf(looked, node) === '';
  const lastGood = flags.appliesConfig && wasGood ? readStartedFile(dataDir) : null;
  const unit = unitOf(supervisorOf(source, node, flags).pid);
  const stopAndStart = (): Promise<Failure | null> => bounce(cluster, node, { dataDir, unit }, flags);
  const failure = await turn.stopping(async () => {
    if (flags.newData) await markForReclone(source, node);
    return await stopAndStart();
  });
  if (failure === null) {
    const broken = (await cluster.status(ASK_MS_MAX)).unreadable?.find((each) => each.node === node);
    if (broken === undefined || flags.force || broken.mysqlVersion === mysqlVersionOf(node, looked.replies)) return;
    throw new PhxError('MYSQL_UNSUITABLE', `Node ${node} is back, but ${unreadableText(broken)}`, {
      hint: UNREADABLE_REMEDY,
    });
  }
  const lines = [failure.message];
  // A node that serves and only lags behind has nothing wrong with its configuration.
  const file = fileOf(node, flags);
  if (lastGood !== null && !failure.onlyLags && lastGood !== readText(file)) {
    say(`node ${node}: did not come back with the new configuration; restoring the last good one`);
    const problem = restoreFile(file, lastGood) ?? (await stopAndStart())?.message;
    lines.push(
      problem === undefined
        ? `Node ${node} runs with its last good configuration again. Your edit is in ${file}.rejected.`
        : `Restoring the last good configuration of node ${node} failed: ${problem}`,
    );
  }
  throw new PhxError(failure.code, lines.join('\n'), { hint: LEFT_HINT });
}

/** Waits for the nodes that must recover before `node` may go. @throws PhxError MEMBER_REFUSED */
export async function pollAfterRecoveries(
  cluster: ClusterClient,
  node: number,
  what: 'restart' | 'stop',
  { force, timeout }: Pick<RestartOptions, 'force' | 'timeout'>,
): Promise<Polled> {
  const awaited = (polled: Polled): readonly number[] => (force ? [] : awaitedRecoveries(polled, node));
  const poll = (): Promise<Polled> => cluster.poll(ASK_MS_MAX);
  const first = await poll();
  if (awaited(first).length === 0) return first;
  const whyIn = (polled: Polled): string =>
    awaited(polled)
      .map((id) => notBack(polled, id))
      .join(', and ');
  say(sentence(`waiting up to ${durationText(timeout * 1000)}, because ${whyIn(first)}`));
  const last = await cluster.until(poll, (polled) => awaited(polled).length === 0, timeout * 1000);
  if (awaited(last).length === 0) return last;
  throw new PhxError('MEMBER_REFUSED', `Cannot ${what} node ${node}, because ${whyIn(last)}`, {
    hint: `Try again later. \`phxsql node ${what} ${node} --force\` goes on, but a failover may then have to wait for that recovery.`,
  });
}

type Failure = Readonly<{ code: ErrorCode; message: string; onlyLags: boolean }>;

/** Stops the node if it runs, and waits until it is healthy again. Returns why it is not, or null. */
async function bounce(
  cluster: ClusterClient,
  node: number,
  { dataDir, unit }: Readonly<{ dataDir: string; unit: string | null }>,
  { config, timeout, appliesConfig }: RestartOptions,
): Promise<Failure | null> {
  const began = cluster.clock.now();
  const pid = readLivePids(dataDir).supervisor;
  const before = pid === null ? null : identify(pid);
  const staysUp = before !== null && (appliesConfig || keepsContainerAlive(before.pid));
  const state = staysUp ? readApplyState(dataDir, before) : null;
  if (before !== null && state !== null) {
    if (!appliesConfig) requestFullRestart(dataDir);
    say(`node ${node}: ${appliesConfig ? 'applying the configuration' : 'restarting inside its container'}`);
    const answer = await askToApply(cluster, node, dataDir, before, state.answered);
    if (answer !== null && 'refusal' in answer) {
      const message = `Node ${node} refuses the new configuration: ${answer.refusal}`;
      return { code: 'CONFIG_INVALID', message, onlyLags: false };
    }
    if (answer !== null && appliesConfig) say(`node ${node}: ${RESTARTED[answer.restarted]}`);
  } else if (before !== null) {
    if (appliesConfig) say(`node ${node}: it runs another installation of PhxSQL, so the whole node restarts`);
    say(`node ${node}: stopping (process ${before.pid})`);
    signalProcess(before, 'SIGTERM');
    const stillRuns = `Cannot restart node ${node}: process ${before.pid} does not end`;
    await untilStopped(cluster, node, dataDir, NODE_STOP_MS, () => (isAlive(before) ? stillRuns : null), LEFT_HINT);
    say(`node ${node}: stopped after ${Math.round(cluster.clock.now() - began)} ms`);
  }
  const startError = watchStartErrors(dataDir);
  const goneAt = cluster.clock.now();
  let ours: StartedNode | null = null;
  let onlyLags = false;
  try {
    await until(cluster, timeout * 1000, async () => {
      ours?.check();
      onlyLags = false;
      if (readLivePids(dataDir).supervisor === null) {
        // Nothing restarts a node that was started from a shell or by `phxsql node start`.
        const isAlone = config !== undefined && unit === null && cluster.clock.now() - goneAt > OTHERS_MS;
        if (isAlone) ours ??= startNode(readNodeConfig(config));
        return `Node ${node} has not started again. Start it with: phxsql node --config FILE`;
      }
      const looked = await cluster.poll();
      const rollback = rollbackOf(looked, node);
      if (rollback !== '' && isServing(looked, node)) {
        throw new PhxError('CONFIG_INVALID', `MySQL on node ${node} does not start with the new settings: ${rollback}`);
      }
      onlyLags = isServing(looked, node);
      const why = notBack(looked, node);
      return why === null ? null : `Node ${node} was restarted, but is not healthy yet: ${why}`;
    });
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    const cause = readLivePids(dataDir).supervisor === null && error.code === 'TIMEOUT' ? startError() : null;
    const message = cause === null ? error.message : `Node ${node} does not start again: ${cause}`;
    return { code: error.code, message, onlyLags };
  }
  say(`node ${node}: back after ${Math.round(cluster.clock.now() - began)} ms`);
  return null;
}

/** Waits until the supervisor has ended the old processes. Returns its answer, or null if it has ended itself. */
async function askToApply(
  cluster: ClusterClient,
  node: number,
  dataDir: string,
  supervisor: ProcessId,
  answered: number,
): Promise<ApplyOutcome | null> {
  const outcome = (): ApplyOutcome | null => {
    const state = readApplyState(dataDir, supervisor);
    return state !== null && state.answered > answered ? state.last : null;
  };
  signalProcess(supervisor, APPLY_SIGNAL);
  const silent = `Cannot restart node ${node}: its supervisor, process ${supervisor.pid}, does not answer`;
  await untilStopped(
    cluster,
    node,
    dataDir,
    NODE_STOP_MS,
    () => (outcome() === null && isAlive(supervisor) ? silent : null),
    LEFT_HINT,
  );
  return outcome();
}

/** Writes in place, so that the file keeps its owner, its mode and any link to it. Returns why it cannot, or null. */
function restoreFile(file: string, text: string): string | null {
  try {
    copyFileSync(file, `${file}.rejected`);
    writeFileSync(file, text, { flush: true });
    return null;
  } catch (error) {
    return reasonOf(error);
  }
}

/** Marks the data as unwanted. The mark is in the data directory, so the copy that replaces it is not marked. */
async function markForReclone(source: StatusSource, node: number): Promise<void> {
  const { datadir, unwanted } = nodePaths(source.nodeDirs.get(node as NodeId) ?? '');
  if (!existsSync(datadir))
    throw new PhxError('CONFIG_INVALID', `Cannot re-clone node ${node}: it has no data in ${datadir}.`);
  await writeDurably(unwanted, '');
  say(`node ${node}: will clone another node's data. To keep its own instead, remove ${unwanted} and restart it again`);
}

/** Works like `until`, and says now and then that a slow mysqld is the reason for the wait. */
export function untilStopped(
  cluster: ClusterClient,
  node: number,
  dataDir: string,
  timeoutMs: number,
  lacking: () => string | null,
  hint?: string,
): Promise<void> {
  const { mysqld } = readLivePids(dataDir);
  let saidAt = cluster.clock.now();
  const look = async (): Promise<string | null> => {
    if (
      cluster.clock.now() - saidAt >= STILL_STOPPING_MS &&
      mysqld !== null &&
      readLivePids(dataDir).mysqld === mysqld
    ) {
      saidAt = cluster.clock.now();
      say(
        `node ${node}: waiting for mysqld, which gets up to ${durationText(MYSQLD_STOP_MS_MAX)} while it makes progress`,
      );
    }
    return lacking();
  };
  return until(cluster, timeoutMs, look, hint);
}

/** Polls until `lacking` returns null. @throws PhxError TIMEOUT with its last answer */
export async function until(
  cluster: ClusterClient,
  timeoutMs: number,
  lacking: () => Promise<string | null>,
  hint?: string,
): Promise<void> {
  const why = await cluster.until(lacking, (answer) => answer === null, timeoutMs);
  if (why === null) return;
  throw new PhxError('TIMEOUT', `${why} (${Math.round(timeoutMs / 1000)} s)`, hint === undefined ? {} : { hint });
}
