import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { BINLOGSVR_RUNTIME } from '../../../node/process/runtime.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';
import { rpcNodes } from '../../support/rpc-nodes.ts';
import { eventually } from '../../support/wait.ts';
import { cpuSeconds } from '../proc-usage.ts';
import type { Proposed, Setup, Task } from './node.ts';
import { BEHIND, type WideArea } from './wide-area.ts';

const SECURITY = { clusterSecret: 'bench', tls: null };
const CALL_MS_MAX = 5_000;
const FOUNDED_MS_MAX = 60_000;
const CAUGHT_UP_MS_MAX = 600_000;

/**
 * Runs the log without MySQL: binlogsvr processes on loopback, without TLS, on this machine's disk. Node 1 holds the
 * lease.
 */
export class LogCluster implements AsyncDisposable {
  readonly #dir = mkdtempSync(join(tmpdir(), 'phxsql-bench-'));
  readonly #nodes: readonly NodeAddress[];
  readonly #listen: string;
  readonly #running = new Map<number, ChildProcess>();
  readonly #renewals = new AsyncDisposableStack();

  private constructor(nodes: readonly NodeAddress[], listen: string) {
    this.#nodes = nodes;
    this.#listen = listen;
  }

  /** If `between` is given, all traffic between the nodes goes through it. */
  static async start(voters: number, between: WideArea | null = null): Promise<LogCluster> {
    const nodes = await rpcNodes(voters);
    const cluster = new LogCluster(nodes, between === null ? '127.0.0.1' : BEHIND);
    try {
      for (const { rpc } of nodes) await between?.lead(rpc);
      await Promise.all(nodes.map(({ id }) => cluster.startNode(id)));
      await cluster.#elect();
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Resolves when its store is open and it listens. */
  async startNode(node: number): Promise<void> {
    const setup: Setup = {
      self: this.#nodes[node - 1]!,
      nodes: this.#nodes,
      listen: this.#listen,
      dataDir: join(this.#dir, String(node)),
      security: SECURITY,
    };
    const { flags, env } = BINLOGSVR_RUNTIME;
    const child = fork(new URL('./node.ts', import.meta.url), [JSON.stringify(setup)], {
      execArgv: [...flags, ...process.execArgv],
      env: { ...process.env, ...env },
    });
    this.#running.set(node, child);
    await answerOf(child);
  }

  async stopNode(node: number): Promise<void> {
    const child = this.#running.get(node);
    this.#running.delete(node);
    if (child?.kill('SIGTERM')) await once(child, 'exit');
  }

  propose(task: Task): Promise<Proposed> {
    const leader = this.#running.get(1)!;
    leader.send(task);
    return answerOf(leader);
  }

  /** Resolves when `node` has applied this many appends, and therefore has them on disk. */
  async applied(node: number, appends: number): Promise<void> {
    await using client = this.#clientOf(node);
    await eventually(
      `node ${node} has ${appends} appends`,
      async () => {
        return (await client.status(CALL_MS_MAX)).view.appendSeq >= appends;
      },
      { limitMs: CAUGHT_UP_MS_MAX },
    );
  }

  /** Returns the result of `work`, and the CPU seconds that each node used meanwhile. */
  async cpuDuring<T>(work: () => Promise<T>): Promise<readonly [T, readonly number[]]> {
    const cpu = (): number[] => this.#nodes.map(({ id }) => cpuSeconds(this.#running.get(id)?.pid ?? 0));
    const before = cpu();
    return [await work(), cpu().map((after, i) => after - before[i]!)];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#renewals.disposeAsync();
    await Promise.all(this.#nodes.map(({ id }) => this.stopNode(id)));
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async #elect(): Promise<void> {
    const client = this.#renewals.use(this.#clientOf(1));
    await eventually('node 1 votes', async () => (await client.status(CALL_MS_MAX)).view.voting, {
      limitMs: FOUNDED_MS_MAX,
    });
    await client.baseline('', CALL_MS_MAX);
    const { epoch } = await client.campaign('', 0, CALL_MS_MAX);
    this.#renewals.use(setInterval(() => void client.renew(epoch, 1000).catch(() => {}), DEFAULT_LEASE.renewMs));
  }

  #clientOf(node: number): ReturnType<typeof createBinlogsvrClient> {
    return createBinlogsvrClient(`${this.#listen}:${this.#nodes[node - 1]?.rpc}`, SECURITY);
  }
}

function answerOf<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const ended = (): void => reject(new Error(`binlogsvr ended: ${child.signalCode ?? child.exitCode}`));
    child.once('exit', ended).once('message', (message) => {
      child.off('exit', ended);
      resolve(message as T);
    });
  });
}
