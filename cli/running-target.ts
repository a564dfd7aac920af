import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeId } from '../base/brands.ts';
import { PhxError, reasonOf } from '../base/errors.ts';
import type { NodePids } from '../base/messages/ipc.ts';
import { runCommand } from '../base/system/run-command.ts';
import type { Electorate, NodeFacts } from '../chaos/history/event.ts';
import { starve } from '../chaos/run/starver.ts';
import {
  type ChaosTarget,
  type ClusterView,
  type Endpoint,
  type Means,
  NotNow,
  type PortKind,
  type ProcessKind,
  type Signal,
} from '../chaos/target/target.ts';
import { ENTRY } from '../node/entry.ts';
import { allPids, NO_PIDS, readLivePids } from '../observe/pids/pids-file.ts';
import { identify, isAlive, type ProcessId } from '../observe/pids/processes.ts';
import { requestSwitchover } from '../observe/status/request-switchover.ts';
import type { ClusterStatus, NodeState } from '../observe/status/status.ts';
import type { StatusSource } from '../observe/status/status-collector.ts';
import { problemsOf, problemText, verdictOf } from '../observe/status/verdict.ts';
import { type ClusterClient, clientOf } from './cluster-client.ts';

// This file lets `phxsql chaos` inject faults into a cluster that is already running.

/** A busy machine takes longer than `phxsql status` waits. */
const STATUS_MS = 5000;
/** A frozen node delays each look at the voters by this long. */
const ELECTORATE_MS = 2000;
const SWITCHOVER_MS = 10_000;
const MEMBERS_MS = 240_000;
const SWITCHOVER_REFUSED = /nothing was done|only idle connections were closed|called off during the drain/;
/** A replica that lags more than this is not healthy. */
const LAG_MS_MAX = 1000;
/** An error under one of these names is an alarm about data. */
const OF_DATA: ReadonlySet<string> = new Set(['check', 'damage', 'history', 'unlogged']);

/**
 * A running cluster as a target for `phxsql chaos`. It signals the processes of nodes whose directories are on this
 * machine, and it changes members if `dir` holds the cluster.
 */
export class RunningTarget implements ChaosTarget, AsyncDisposable {
  readonly name: string;
  readonly credentials: ChaosTarget['credentials'];
  readonly means: Means;
  readonly #source: StatusSource;
  readonly #cluster: ClusterClient;
  /** It never repeats a poll, so its answers describe the time at which it was asked. */
  readonly #promptCluster: ClusterClient;
  readonly #dir: string | null;
  #last: ClusterStatus | null = null;
  /** The processes that are stopped by SIGSTOP, by node and kind. Several faults may have stopped the same process. */
  readonly #stopped = new Map<string, readonly ProcessId[]>();
  readonly #starving: (() => Promise<void>)[] = [];

  constructor(
    name: string,
    source: StatusSource,
    credentials: ChaosTarget['credentials'],
    dir: string | null,
    more: Means = {},
  ) {
    this.name = name;
    this.#source = source;
    this.#cluster = clientOf(source);
    this.#promptCluster = clientOf({ ...source, patienceMs: 0 });
    this.credentials = credentials;
    this.#dir = dir;
    const switchover = (): Promise<string> => this.#switchover();
    const local: Means = {
      signal: (node, kind, signal) => this.#signal(node, kind, signal),
      freeze: async (node) => {
        if (!(await this.#signal(node, 'node', 'SIGSTOP'))) throw new NotNow(`node ${node} does not run here now`);
      },
      thaw: async (node) => void (await this.#signal(node, 'node', 'SIGCONT')),
      starve: (nodes) => this.#starve(nodes),
    };
    const members: Means = {
      addMember: () => this.#addMember(),
      removeMember: (node) => this.#removeMember(node),
    };
    this.means = {
      switchover,
      ...(source.nodeDirs.size === 0 ? {} : local),
      ...(dir === null ? {} : members),
      ...more,
    };
  }

  endpoints(kind: PortKind): readonly Endpoint[] {
    // The log does not carry the statement-aware port, so it is known only for configured nodes.
    const split = (id: number): number | undefined => this.#source.nodes.find((node) => node.id === id)?.split;
    const nodes = this.#last?.nodes ?? this.#source.nodes.map(({ id, host, rw, ro }) => fresh(id, host, rw, ro));
    return nodes.flatMap((node): readonly Endpoint[] => {
      const { id, rw } = node;
      if (kind === 'third') {
        const port = split(id);
        return port === undefined ? [] : [{ node: id, kind, host: rw.host, port }];
      }
      if (kind !== 'node') return [endpointOf(node, kind)];
      return 'mysql' in node && node.state !== 'witness' && node.state !== 'removed'
        ? [{ node: id, kind, ...node.mysql }]
        : [];
    });
  }

  async view(): Promise<ClusterView> {
    const status = await this.#cluster.status(STATUS_MS);
    this.#last = status;
    const { master, epoch, nodes, check } = status;
    const { severity, text } = verdictOf(status);
    const alarms = problemsOf(status).filter((each) => each.level === 'error' && OF_DATA.has(each.check));
    return {
      master,
      epoch,
      said: { severity, text, alarms: alarms.map(problemText) },
      passEndedAt: check?.lastPass?.endedAt ?? null,
      nodes: nodes.map(({ id, state, reason, lagMs, gtidExecuted }) => ({
        id,
        well: state === 'master' || (state === 'slave' && (lagMs ?? Number.POSITIVE_INFINITY) < LAG_MS_MAX),
        state: `${state}${reason === '' ? '' : ` (${reason})`}`,
        executed: gtidExecuted,
      })),
    };
  }

  async electorate(): Promise<Electorate> {
    const { pause, nodes } = await this.#promptCluster.status(ELECTORATE_MS);
    const voters = nodes.filter(({ kind, state }) => kind !== 'learner' && state !== 'removed');
    return { paused: pause !== undefined, voters: voters.map(factsOf) };
  }

  /** Returns the process ids that the node reports, or undefined for an unknown node. */
  async pids(node: number): Promise<NodePids | undefined> {
    const { nodes } = await this.#cluster.status(STATUS_MS);
    return nodes.find(({ id }) => id === node)?.pids;
  }

  /** The ids that a node reports may be those of another machine or a container, so only these get signals. */
  protected localPids(node: number): NodePids {
    const dir = this.#source.nodeDirs.get(node as NodeId);
    return dir === undefined ? NO_PIDS : readLivePids(dir);
  }

  async heal(): Promise<void> {
    await Promise.all(this.#starving.splice(0).map((end) => end()));
    for (const what of [...this.#stopped.keys()]) this.#continue(what);
  }

  async keepLogs(out: string): Promise<void> {
    for (const [node, dir] of this.#source.nodeDirs) {
      const logs = join(dir, 'log');
      if (existsSync(logs)) cpSync(logs, join(out, 'logs', `node-${node}`), { recursive: true });
    }
  }

  /** Closes the connections to the nodes. */
  protected async close(): Promise<void> {
    await Promise.all([this.#cluster.close(), this.#promptCluster.close()]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.heal();
    } finally {
      await this.close();
    }
  }

  async #signal(node: number, kind: ProcessKind, signal: Signal): Promise<boolean> {
    const what = `${kind} of ${node}`;
    if (signal === 'SIGCONT') {
      // Continue the processes that were stopped, which may no longer be in the status.
      this.#continue(what);
      return true;
    }
    const victims = pidsOf(this.localPids(node), kind);
    if (signal === 'SIGSTOP') {
      const stopped = victims.map(identify).filter((each) => each !== null);
      this.#stopped.set(what, [...(this.#stopped.get(what) ?? []), ...stopped]);
    }
    for (const pid of victims) send(pid, signal);
    return victims.length > 0;
  }

  async #starve(ids: readonly number[]): Promise<() => Promise<void>> {
    const victims = ids.flatMap((id) => allPids(this.localPids(id)).map(identify)).filter((each) => each !== null);
    if (victims.length === 0) throw new NotNow('none of the nodes runs here now');
    const end = starve((signal) => {
      const stopped = new Set([...this.#stopped.values()].flat().map(({ pid }) => pid));
      for (const each of victims) if (!stopped.has(each.pid) && isAlive(each)) send(each.pid, signal);
    });
    this.#starving.push(end);
    return end;
  }

  #continue(what: string): void {
    const processes = this.#stopped.get(what) ?? [];
    this.#stopped.delete(what);
    const still = new Set([...this.#stopped.values()].flat().map(({ pid }) => pid));
    for (const each of processes) if (!still.has(each.pid) && isAlive(each)) send(each.pid, 'SIGCONT');
  }

  async #switchover(): Promise<string> {
    const handed = requestSwitchover(this.#source, this.#cluster.collector, 0, SWITCHOVER_MS, () => {});
    const { result, reason, from, to } = await handed.catch((error: unknown) => {
      throw error instanceof PhxError && error.code === 'NO_MASTER' ? new NotNow(error.message) : error;
    });
    if (result === 'refused') throw new NotNow(`refused: ${reason}`);
    return `${from} to ${to}: ${result}${reason === '' ? '' : ` (${reason})`}`;
  }

  async #addMember(): Promise<number> {
    const before = new Set((await this.#cluster.status(STATUS_MS)).nodes.map(({ id }) => id));
    await this.runMemberCommand('add');
    const added = (await this.#cluster.status(STATUS_MS)).nodes.find(({ id }) => !before.has(id));
    if (added === undefined) throw new PhxError('UNAVAILABLE', 'no node lists the member that was added');
    return added.id;
  }

  /** A master rightly refuses to leave while other faults keep its successor behind, and an operator would try again. */
  async #removeMember(node: number): Promise<void> {
    for (const end = performance.now() + MEMBERS_MS; ;) {
      try {
        return await this.runMemberCommand('remove', String(node), '--delete-data');
      } catch (error) {
        if (!SWITCHOVER_REFUSED.test(reasonOf(error)) || performance.now() > end) throw error;
      }
    }
  }

  /**
   * Runs `phxsql member` as an operator would. The command itself retries until its timeout. Ctrl-C must not reach it,
   * because an interrupted run still ends its faults, and so removes the node that it has added.
   */
  protected async runMemberCommand(...args: readonly string[]): Promise<void> {
    const command = [ENTRY, 'member', ...args, '--dir', this.#dir ?? '', '--timeout', String(MEMBERS_MS / 1000)];
    const options = { timeoutMs: MEMBERS_MS + 10_000, detached: true };
    const { code, signal, stderr } = await runCommand([process.execPath, ...command], options);
    if (code === 0) return;
    const reason = signal ? `the command was killed by ${signal}` : stderr.trim().slice(-500);
    throw new PhxError('UNAVAILABLE', `member ${args[0]}: ${reason}`);
  }
}

function factsOf({ id, kind, reachable, serving, elected, notes, executedIndex, ...lag }: NodeState): NodeFacts {
  const noted = notes.map(({ about }) => about);
  return {
    id,
    votes: reachable && !noted.includes('vote'),
    serves: serving && kind === 'voter' && !noted.includes('maintenance'),
    elected,
    executedIndex: executedIndex ?? 0,
    lagMs: lag.lagMs ?? lag.lagAtLeastMs ?? 0,
  };
}

type Ports = Pick<NodeState, 'id' | 'rw' | 'ro'>;

const fresh = (id: number, host: string, rw: number, ro: number): Ports => ({
  id,
  rw: { host, port: rw },
  ro: { host, port: ro },
});

const endpointOf = (node: Ports, kind: 'rw' | 'ro'): Endpoint => ({ node: node.id, kind, ...node[kind] });

/** The supervisor comes first, or it would restart the processes that it sees die. */
export function pidsOf(pids: NodePids, kind: ProcessKind): readonly number[] {
  if (kind === 'node') return allPids(pids);
  if (kind === 'proxy') return pids.proxy;
  const pid = pids[kind];
  return pid === null ? [] : [pid];
}

function send(pid: number, signal: Signal): void {
  if (pid <= 1) return;
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
