/**
 * The manager is the parent process of a one-machine cluster. It runs one supervisor for each node and restarts it if
 * it dies. All of them die with the manager.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeId } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import { recordKillInStop } from '../../base/messages/shutdown.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { writeAtomically } from '../../base/system/durable-file.ts';
import { programArgs } from '../../node/entry.ts';
import { Child } from '../../node/process/child.ts';
import { Launcher } from '../../node/process/launcher.ts';
import { CLIENTS_MS, STOP_MS } from '../../node/process/stop-times.ts';
import { JournalFile } from '../../observe/journal/journal-file.ts';
import { endAllOf } from '../../observe/pids/end-all.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { identify, type ProcessId, runsDirectory } from '../../observe/pids/processes.ts';
import { type Cluster, configFileOf, nodeDirOf, readCluster } from './cluster-dir.ts';

export type ManagerOptions = Readonly<{
  dir: string;
  cluster: Cluster;
  clock: Clock;
  log: Logger;
  /** The command that runs a node, for tests. Default: `phxsql node --config FILE`. */
  nodeCommand?: (node: NodeId) => Readonly<{ file: string; args: readonly string[] }>;
}>;

/** A node whose supervisor died is restarted after this delay. */
export const NODE_RESTART_MS = 500;
/** How often the manager reads cluster.json for added and removed nodes. */
export const FOLLOW_MS = 300;
/** The sum of a supervisor's own limits. A stop takes this long only while mysqld keeps working. */
export const NODE_STOP_MS = Object.values<number>(STOP_MS).reduce((sum, ms) => sum + ms, CLIENTS_MS.total);

export class Manager {
  readonly #options: ManagerOptions;
  readonly #launcher: Launcher;
  readonly #nodes = new Map<NodeId, Child>();
  /** Nodes that are being stopped. */
  readonly #leaving = new Set<NodeId>();
  #cancelFollow: () => void = () => {};
  #complaint = '';
  #stopping: Promise<void> | undefined;

  constructor(options: ManagerOptions) {
    this.#options = options;
    this.#launcher = new Launcher(options.dir, options.log);
    for (const { id } of options.cluster.nodes) this.#nodes.set(id, this.#child(id));
  }

  start(): void {
    this.#publishNodes();
    for (const node of this.#nodes.values()) node.start();
    this.#follow();
  }

  /**
   * Stops all nodes in parallel. Each agent releases its lease and shuts down mysqld. `progress` is told of each
   * stopped node.
   */
  stop(progress: (line: string) => void): Promise<void> {
    this.#stopping ??= this.#stopAll(progress);
    return this.#stopping;
  }

  /** Ends everything now; MySQL recovers at the next start. */
  async killAll(): Promise<void> {
    this.#cancelFollow();
    await Promise.all([...this.#nodes.values()].map((node) => node.kill()));
    await endAllOf(this.#options.dir, 'cluster', this.#options.clock);
  }

  #child(id: NodeId): Child {
    const { dir, clock, log } = this.#options;
    const command = this.#options.nodeCommand ?? ((node) => nodeCommand(dir, node));
    mkdirSync(join(nodeDirOf(dir, id), 'log'), { recursive: true });
    return new Child({
      name: `node ${id}`,
      command: command(id),
      logFile: join(nodeDirOf(dir, id), 'log', 'supervisor.log'),
      launcher: this.#launcher,
      clock,
      log,
      restartDelayMs: NODE_RESTART_MS,
    });
  }

  #publishNodes(): void {
    const { dir, log } = this.#options;
    try {
      writeManagerFile(dir, [...this.#nodes.keys(), ...this.#leaving]);
    } catch (error) {
      log.warn('cannot write the list of running nodes', { reason: reasonOf(error) });
    }
  }

  #follow(): void {
    this.#cancelFollow = this.#options.clock.after(FOLLOW_MS, () => {
      this.#reconcile();
      this.#follow();
    });
  }

  /** Starts and stops nodes to match cluster.json, which `phxsql member` changes. */
  #reconcile(): void {
    const { dir, log } = this.#options;
    let wanted: ReadonlySet<NodeId>;
    try {
      const cluster = readCluster(dir);
      if (cluster === null) return;
      const stopped = new Set(cluster.stopped);
      wanted = new Set(cluster.nodes.map(({ id }) => id).filter((id) => !stopped.has(id)));
    } catch (error) {
      if (reasonOf(error) !== this.#complaint)
        log.warn('cannot read cluster.json, so no node is started or stopped', { reason: reasonOf(error) });
      this.#complaint = reasonOf(error);
      return;
    }
    for (const [id, node] of this.#nodes) {
      if (wanted.has(id)) continue;
      this.#nodes.delete(id);
      this.#leaving.add(id);
      log.info('stopping a node that was removed or marked as stopped', { node: id });
      void this.#stopNode(id, node).then(() => {
        this.#leaving.delete(id);
        this.#publishNodes();
      });
    }
    for (const id of wanted) {
      if (this.#nodes.has(id)) continue;
      log.info('starting a node that was added or is no longer marked as stopped', { node: id });
      const node = this.#child(id);
      this.#nodes.set(id, node);
      node.start();
      this.#publishNodes();
    }
  }

  #stopNode(id: NodeId, node: Child): Promise<void> {
    const nodeDir = nodeDirOf(this.#options.dir, id);
    return node.stop(NODE_STOP_MS, () => {
      if (readLivePids(nodeDir).mysqld === null) return;
      const journal = new JournalFile(nodeDir, 'supervisor', id, this.#options.clock);
      recordKillInStop(
        { event: (kind, what, facts = {}) => journal.record(kind, what, facts) },
        'its node did not stop',
      );
    });
  }

  async #stopAll(progress: (line: string) => void): Promise<void> {
    this.#cancelFollow();
    await Promise.all(
      [...this.#nodes].map(async ([id, node]) => {
        await this.#stopNode(id, node);
        progress(`${node.name} stopped`);
      }),
    );
    await endAllOf(this.#options.dir, 'cluster', this.#options.clock);
  }
}

export function nodeCommand(dir: string, node: NodeId): { file: string; args: readonly string[] } {
  return { file: process.execPath, args: programArgs('node', '--config', configFileOf(dir, node)) };
}

const managerFileOf = (dir: string): string => join(dir, 'run', 'manager.json');

type ManagerFile = ProcessId & Readonly<{ nodes?: readonly number[] }>;

function writeManagerFile(dir: string, nodes: readonly NodeId[]): void {
  mkdirSync(join(dir, 'run'), { recursive: true });
  writeAtomically(managerFileOf(dir), `${JSON.stringify({ ...identify(process.pid), nodes })}\n`, 'fleeting');
}

/** The running manager of `dir`, or null. */
export function managerOf(dir: string): ProcessId | null {
  const file = readManagerFile(dir);
  return file === null ? null : { pid: file.pid, startTicks: file.startTicks };
}

/** The nodes that the manager runs or is still stopping. */
export function managedNodes(dir: string): readonly number[] {
  return readManagerFile(dir)?.nodes ?? [];
}

function readManagerFile(dir: string): ManagerFile | null {
  try {
    const file = JSON.parse(readFileSync(managerFileOf(dir), 'utf8')) as ManagerFile;
    return typeof file.pid === 'number' && runsDirectory(file, dir) ? file : null;
  } catch {
    return null; // No manager has run here.
  }
}
