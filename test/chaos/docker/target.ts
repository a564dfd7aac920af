import { readFileSync } from 'node:fs';
import type { NodePids } from '../../../base/messages/ipc.ts';
import { untilWell } from '../../../chaos/run/run.ts';
import type { Disk, Means, ProcessKind, Signal } from '../../../chaos/target/target.ts';
import { pidsOf, RunningTarget } from '../../../cli/running-target.ts';
import { sourceOf } from '../../../cli/status-source.ts';
import { eventually } from '../../support/wait.ts';
import { Containers } from './containers.ts';
import { ContainerNetwork } from './network.ts';

const MASTER_MS_MAX = 120_000;
const RPC_PORT = 17_000;
const CONTINUED_MS_MAX = 60_000;

/** The chaos target for the Compose cluster, with all the faults that containers allow. */
export class DockerTarget extends RunningTarget {
  readonly #containers: Containers;
  readonly #network: ContainerNetwork;
  readonly #clocks: Set<number>;
  readonly #full: Map<string, () => void>;

  private constructor(
    containers: Containers,
    network: ContainerNetwork,
    pids: (node: number) => Promise<NodePids | undefined>,
    state: Readonly<{ clocks: Set<number>; full: Map<string, () => void> }>,
  ) {
    const source = { ...sourceOf({ dir: '', config: containers.configFile }), nodeDirs: new Map() };
    const password = readFileSync(containers.rootPasswordFile, 'utf8').trim();
    super('docker', source, { user: 'root', password }, null, meansOf(containers, network, pids, state));
    this.#containers = containers;
    this.#network = network;
    this.#clocks = state.clocks;
    this.#full = state.full;
  }

  static async start(nodes: 3 | 5, say: (line: string) => void): Promise<DockerTarget> {
    const containers = await Containers.up(nodes, say);
    let target: DockerTarget | undefined;
    try {
      const network = new ContainerNetwork(containers.gateway, RPC_PORT, () => containers.places());
      const pids = async (node: number): Promise<NodePids | undefined> => target?.pids(node);
      const made = new DockerTarget(containers, network, pids, { clocks: new Set(), full: new Map() });
      target = made;
      const unwell = await untilWell(made, MASTER_MS_MAX);
      if (unwell !== '') throw new Error(`the containers are not well within ${MASTER_MS_MAX} ms: ${unwell}`);
      await containers.requireFaultsArrive();
      return made;
    } catch (error) {
      const logs = await containers.logs().catch(String);
      await (target ?? containers)[Symbol.asyncDispose]();
      throw new Error(`${String(error)}\n${logs}`);
    }
  }

  override async heal(): Promise<void> {
    for (const free of this.#full.values()) free();
    this.#full.clear();
    for (const node of this.#clocks) this.#containers.setClock(node, 0);
    this.#clocks.clear();
    await this.#containers.runAll();
    await this.#network.heal();
  }

  override keepLogs(out: string): Promise<void> {
    return this.#containers.keepLogs(out);
  }

  /** The cluster is removed without being healed first. */
  override async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.#network[Symbol.asyncDispose]();
      await this.close();
    } finally {
      await this.#containers[Symbol.asyncDispose]();
    }
  }
}

function meansOf(
  containers: Containers,
  network: ContainerNetwork,
  pidsIn: (node: number) => Promise<NodePids | undefined>,
  { clocks, full }: Readonly<{ clocks: Set<number>; full: Map<string, () => void> }>,
): Means {
  const stopped = new Map<string, readonly number[]>();
  return {
    signal: async (node: number, kind: ProcessKind, signal: Signal): Promise<boolean> => {
      if (kind === 'node' && (signal === 'SIGKILL' || signal === 'SIGTERM')) {
        await containers.restart([node], signal);
        return true;
      }
      const name = `${node} ${kind}`;
      const all = await pidsIn(node);
      const pids = signal === 'SIGCONT' ? (stopped.get(name) ?? []) : all === undefined ? [] : pidsOf(all, kind);
      if (pids.length === 0) return false;
      if (signal === 'SIGCONT') {
        // Retry, because another fault may have paused the whole container.
        await eventually(
          `${kind} of node ${node} goes on`,
          async () => {
            if (containers.nodes.includes(node)) await containers.signal(node, pids, signal);
            return true;
          },
          { limitMs: CONTINUED_MS_MAX },
        );
        stopped.delete(name);
        return true;
      }
      if (!(await containers.signal(node, pids, signal))) return false;
      if (signal === 'SIGSTOP') stopped.set(name, pids);
      return true;
    },
    freeze: (node) => containers.freeze(node),
    thaw: (node) => containers.thaw(node),
    limitCpu: async (node, cores) => {
      await containers.limitCpu(node, cores);
      return () => containers.limitCpu(node, null);
    },
    cut: (cuts) => network.cut(cuts),
    slow: (node, delayMs) => network.slow(node, delayMs),
    ...(containers.canMoveClocks
      ? {
          clock: async (node: number, offsetMs: number): Promise<void> => {
            containers.setClock(node, offsetMs);
            if (offsetMs === 0) clocks.delete(node);
            else clocks.add(node);
          },
        }
      : {}),
    fill: async (node: number, disk: Disk): Promise<void> => {
      const small = containers.disk(node, disk);
      full.set(`${node} ${disk}`, () => small.free());
      await small.fill();
    },
    free: async (node: number, disk: Disk): Promise<void> => {
      full.get(`${node} ${disk}`)?.();
      full.delete(`${node} ${disk}`);
    },
    addMember: () => containers.addNode(),
    removeMember: (node) => containers.removeNode(node),
    restartAll: () => containers.restart(containers.nodes, 'SIGKILL'),
  };
}
