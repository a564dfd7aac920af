/** `phxsql node stop` and `phxsql node start`. */
import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { readLivePids } from '../../../observe/pids/pids-file.ts';
import { markOf, unitOf } from '../../../observe/pids/processes.ts';
import { isStopped, lacksVote } from '../../../observe/status/nodes-to-start.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import type { StatusSource } from '../../../observe/status/status-collector.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { warnIfGiven } from '../../ignored-flags.ts';
import { absoluteDir, existingCluster, withStopped, writeCluster } from '../../local/cluster-dir.ts';
import { killedField, warnIfKilled } from '../../local/killed-servers.ts';
import { askNodeToStop, startNode } from '../../local/node-start.ts';
import { notBack, restartRefusal } from '../../local/restart-plan.ts';
import { report } from '../../output.ts';
import { lockMembers, requireManager } from '../member/one-machine.ts';
import { pollAfterRecoveries, requireAgreement, until, untilStopped } from './node-restart.ts';
import { makeWay } from './switchover.ts';

export type NodeStopOptions = Readonly<{
  force?: true;
  yes?: true;
  json?: true;
  timeout: number;
  dir: string;
  config?: string;
}>;

const ASK_MS_MAX = 5_000;
/** Even a node with little data may take this long to stop. */
const STOP_MS_MIN = 45_000;

/** Refuses, unless forced, if the remaining nodes would not be a majority. */
export async function stopNode(
  cluster: ClusterClient,
  which: number | undefined,
  flags: NodeStopOptions,
): Promise<number> {
  const { node, dir } = nodeOf(cluster.source, which, 'stop');
  const unit = unitOf(readLivePids(dir).supervisor ?? 0);
  if (unit !== null) {
    throw new PhxError('MEMBER_REFUSED', `Cannot stop node ${node}: systemd runs it and would start it again`, {
      hint: `systemctl stop ${unit}`,
    });
  }
  const owner = flags.config === undefined ? null : markOf(readLivePids(dir).supervisor ?? 0);
  if (owner !== null && owner !== dir) {
    throw new PhxError(
      'MEMBER_REFUSED',
      `Cannot stop node ${node}: it belongs to the cluster in ${owner}, which would start it again`,
      {
        hint: `phxsql node stop ${node} --dir ${shellWord(owner)}`,
      },
    );
  }
  if (flags.timeout * 1000 < STOP_MS_MIN)
    warnIfGiven(['--timeout'], `below ${STOP_MS_MIN / 1000} s on the stop itself, which may take that long`);
  await using turn = await cluster.takeTurn(`stop of node ${node}`);
  const looked = await pollAfterRecoveries(cluster, node, 'stop', flags);
  const refusal = restartRefusal(node, looked.replies);
  if (refusal !== null && !flags.force) {
    throw new PhxError('MEMBER_REFUSED', `Cannot stop node ${node}: ${refusal}`, {
      hint: 'Add --force to stop it anyway. Writes then stop too.',
    });
  }
  const since = cluster.clock.wall();
  if (refusal === null) await makeWay(cluster, looked, node, 'stop', flags);
  await turn.stopping(async () => {
    if (flags.config === undefined) await mark(flags, node, true);
    else askNodeToStop(dir);
    await untilStopped(cluster, node, dir, Math.max(STOP_MS_MIN, flags.timeout * 1000), () =>
      readLivePids(dir).supervisor === null ? null : `Cannot stop node ${node}: it still runs`,
    );
  });
  const killed = (await warnIfKilled(node, dir, since)) ? [node] : [];
  await report(flags.json, { node, stopped: true, ...killedField(killed) }, `node ${node} is stopped`);
  return 0;
}

/** Returns when the node is healthy, or when it cannot be until more nodes are started. */
export async function startStopped(
  cluster: ClusterClient,
  which: number | undefined,
  flags: NodeStopOptions,
): Promise<number> {
  const { node } = nodeOf(cluster.source, which, 'start');
  requireAgreement(node, flags, (await cluster.ask(ASK_MS_MAX)).replies);
  const check = flags.config === undefined ? () => {} : startNode(readNodeConfig(flags.config)).check;
  if (flags.config === undefined) await mark(flags, node, false);
  let isAlone = false;
  await until(cluster, flags.timeout * 1000, async () => {
    check();
    const looked = await cluster.poll();
    isAlone = waitsForStarts(looked.status, node);
    const why = isAlone ? null : notBack(looked, node);
    return why === null ? null : `Node ${node} was started, but is not healthy yet: ${why}`;
  });
  const text = isAlone ? `node ${node} runs, but cannot serve until more voters are started` : `node ${node} is up`;
  await report(flags.json, { node, stopped: false }, text);
  return 0;
}

/** The node runs with its vote, but so many voters are stopped that the others are no majority. */
function waitsForStarts({ nodes, voters }: ClusterStatus, node: number): boolean {
  const stopped = nodes.filter((each) => each.kind !== 'learner' && isStopped(each));
  const runs = nodes.some((each) => each.id === node && each.reachable && each.state !== 'failed' && !lacksVote(each));
  return runs && stopped.length * 2 >= voters.total;
}

/** Records the wish in cluster.json. The cluster's manager carries it out. */
async function mark(flags: NodeStopOptions, node: number, stopped: boolean): Promise<void> {
  const dir = absoluteDir(flags.dir);
  await using _lock = await lockMembers(dir);
  requireManager(dir);
  writeCluster(dir, withStopped(existingCluster(dir), node, stopped));
}

function nodeOf(
  source: StatusSource,
  which: number | undefined,
  what: string,
): Readonly<{ node: number; dir: string }> {
  const node = which ?? source.self;
  if (node === undefined) throw new PhxError('CONFIG_INVALID', `Name the node to ${what}.`);
  const dir = source.nodeDirs.get(node as NodeId);
  if (dir === undefined) {
    throw new PhxError('CONFIG_INVALID', `Cannot ${what} node ${node}: it does not run on this machine.`, {
      hint: `Run \`phxsql node ${what} --config FILE\` on its host.`,
    });
  }
  return { node, dir };
}
