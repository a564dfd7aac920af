import { existsSync } from 'node:fs';
import { writeDurably } from '../../../agent/host/datadir/durable-file.ts';
import { nodePaths } from '../../../agent/host/node-paths.ts';
import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { configChecksum } from '../../../node/config/config-checksum.ts';
import { readConfigOfNode } from '../../../node/config/config-of-node.ts';
import { readLivePids } from '../../../node/process/pids-file.ts';
import { identify, isAlive, type ProcessId, signalProcess, unitOf } from '../../../node/process/processes.ts';
import type { Reply } from '../../../node/status/reply.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import { absoluteDir, configFileOf } from '../../local/cluster-dir.ts';
import { NODE_STOP_MS } from '../../local/manager.ts';
import { type StartedNode, startNode } from '../../local/node-start.ts';
import { agreementRefusal, nextToRestart, notBack, restartRefusal } from '../../local/restart-plan.ts';
import { report, say } from '../../output.ts';
import { sourceOf } from '../../status-source.ts';

import { makeWay } from './switchover.ts';

export type RestartOptions = Readonly<{
  all?: true;
  newData?: true;
  json?: true;
  timeout: number;
  dir: string;
  config?: string;
}>;

const POLL_MS = 200;
/** A busy machine may take longer to answer than `phxsql status` waits. */
const ASK_MS_MAX = 5_000;
/** By then whoever supervises a node has started it again. */
const OTHERS_MS = 5_000;
const EXIT_INTERRUPTED = 130;
const LEFT_HINT = 'nodes not restarted yet were left as they are; phxsql status tells';

/**
 * `phxsql node restart`: one node after the other, each back as a healthy one before the next. What ends and starts processes are
 * the node's own supervisor and whoever supervises that, so this command may be broken off at any time.
 *
 *   enough others? ─► master: switchover ─► SIGTERM to its supervisor ─► gone ─► started again ─► healthy ─► next
 */
export async function restartNodes(nodes: readonly number[], flags: RestartOptions): Promise<void> {
  const source = sourceOf(flags);
  const collector = new StatusCollector(source, systemClock);
  const wanted = await check(source, collector, nodes, flags);
  const done: number[] = [];
  const left = new Set(wanted);
  process.once('SIGINT', () => {
    say(
      `\ninterrupted: restarted ${list(done)}, left ${list([...left])}; a node that is under way comes back by itself`,
    );
    process.exit(EXIT_INTERRUPTED);
  });
  while (left.size > 0) {
    const { master } = await collector.collect(ASK_MS_MAX);
    const node = nextToRestart([...left], master);
    await restart(source, collector, node, flags);
    left.delete(node);
    done.push(node);
  }
  await report(flags.json, { restarted: done }, `restarted ${list(done)}`);
  process.exit(0);
}

const list = (nodes: readonly number[]): string =>
  nodes.length === 0 ? 'none' : `node${nodes.length > 1 ? 's' : ''} ${nodes.join(', ')}`;

async function check(
  source: StatusSource,
  collector: StatusCollector,
  named: readonly number[],
  flags: RestartOptions,
): Promise<readonly number[]> {
  const all = flags.all === true;
  // With --config: the node of that configuration.
  const nodes = named.length === 0 && !all && source.self !== undefined ? [source.self] : named;
  if (all === nodes.length > 0) {
    throw new PhxError('CONFIG_INVALID', `restart nodes: ${all ? '--all and a node' : 'none was named'}`, {
      hint: 'name one, or give --all',
    });
  }
  if (all && flags.newData) {
    throw new PhxError('CONFIG_INVALID', 'restart nodes: --new-data with --all', {
      hint: 'name the node whose data is wrong',
    });
  }
  const { status, replies } = await collector.look(ASK_MS_MAX);
  const known = status.nodes.map(({ id }) => id);
  const wanted = all ? known : nodes;
  for (const node of wanted) {
    if (!known.includes(node))
      throw new PhxError('CONFIG_INVALID', `restart node ${node}: the cluster has nodes ${known.join(', ')}`);
    supervisorOf(source, node);
    requireAgreement(node, flags, replies);
    if (flags.newData && readConfigOfNode(fileOf(node, flags)).recovery.mode === 'off') {
      throw new PhxError(
        'CONFIG_INVALID',
        `new data for node ${node}: reprovision is off in [recovery] of its configuration`,
      );
    }
  }
  return wanted;
}

const fileOf = (node: number, { config, dir }: Readonly<{ dir: string; config?: string }>): string =>
  config ?? configFileOf(absoluteDir(dir), node);

/** @throws PhxError CONFIG_INVALID: started with what its file says now, the others would refuse the node */
export function requireAgreement(
  node: number,
  flags: Readonly<{ dir: string; config?: string }>,
  replies: ReadonlyMap<NodeId, Reply>,
): void {
  const file = fileOf(node, flags);
  const refusal = agreementRefusal(node, configChecksum(readConfigOfNode(file)), replies);
  if (refusal === null) return;
  throw new PhxError('CONFIG_INVALID', `start node ${node} with ${file}: ${refusal}`, {
    hint: 'stop all nodes, change it on all of them, start them again; or take the change back',
  });
}

function supervisorOf(source: StatusSource, node: number): ProcessId {
  const dir = source.nodeDirs.get(node as NodeId);
  if (dir === undefined) {
    throw new PhxError('CONFIG_INVALID', `restart node ${node}: it does not run on this machine`, {
      hint: 'run phxsql node restart there, with --config and its configuration',
    });
  }
  const pid = readLivePids(dir).supervisor;
  const id = pid === null ? null : identify(pid);
  if (id === null) throw new PhxError('UNAVAILABLE', `restart node ${node}: it is not running (${dir})`);
  return id;
}

async function restart(
  source: StatusSource,
  collector: StatusCollector,
  node: number,
  { config, timeout, newData }: RestartOptions,
): Promise<void> {
  const looked = await collector.look(ASK_MS_MAX);
  const refusal = restartRefusal(node, looked.replies);
  if (refusal !== null) throw new PhxError('MEMBER_REFUSED', `restart node ${node}: ${refusal}`);
  await makeWay(source, collector, looked, node, 'restart');
  const before = supervisorOf(source, node);
  const unit = unitOf(before.pid);
  if (newData) await disown(source, node);
  const began = systemClock.now();
  say(`node ${node}: stops (process ${before.pid})`);
  signalProcess(before, 'SIGTERM');
  await until(
    NODE_STOP_MS,
    async () => (isAlive(before) ? `restart node ${node}: process ${before.pid} does not end` : null),
    LEFT_HINT,
  );
  say(`node ${node}: stopped after ${Math.round(systemClock.now() - began)} ms`);
  const goneAt = systemClock.now();
  let ours: StartedNode | null = null;
  await until(
    timeout * 1000,
    async () => {
      ours?.check();
      if (readLivePids(source.nodeDirs.get(node as NodeId) ?? '').supervisor === null) {
        // What a shell or `phxsql node start` began nobody begins again.
        const isAlone = config !== undefined && unit === null && systemClock.now() - goneAt > OTHERS_MS;
        if (isAlone) ours ??= startNode(readNodeConfig(config));
        return `restart node ${node}: nobody started it again; start it: phxsql node --config FILE`;
      }
      const why = notBack(await collector.look(), node);
      return why === null ? null : `restart node ${node}: started again, and not healthy yet: ${why}`;
    },
    LEFT_HINT,
  );
  say(`node ${node}: back after ${Math.round(systemClock.now() - began)} ms`);
}

/** Written into the data: what replaces it knows nothing of it. */
async function disown(source: StatusSource, node: number): Promise<void> {
  const { datadir, unwanted } = nodePaths(source.nodeDirs.get(node as NodeId) ?? '');
  if (!existsSync(datadir)) throw new PhxError('CONFIG_INVALID', `new data for node ${node}: it has none (${datadir})`);
  await writeDurably(unwanted, '');
  say(`node ${node}: takes another node's data; to keep what it has instead, remove ${unwanted} and restart it again`);
}

/** @throws PhxError TIMEOUT with what `lacking` said last */
export async function until(timeoutMs: number, lacking: () => Promise<string | null>, hint?: string): Promise<void> {
  const deadline = systemClock.now() + timeoutMs;
  for (;;) {
    const why = await lacking();
    if (why === null) return;
    if (systemClock.now() >= deadline) {
      throw new PhxError('TIMEOUT', `${why} (${Math.round(timeoutMs / 1000)} s)`, hint === undefined ? {} : { hint });
    }
    await delay(systemClock, POLL_MS);
  }
}
