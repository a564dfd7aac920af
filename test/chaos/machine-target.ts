import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { existingCluster, passwordFileOf, statusSourceOf } from '../../cli/local/cluster-dir.ts';
import { RunningTarget } from '../../cli/running-target.ts';
import { TestCluster } from '../support/cluster.ts';
import { canUseCgroups, limitCpu, limitMemory, throttleDisk } from '../support/faults/cgroups.ts';
import { referenceCluster } from '../support/reference/copies.ts';
import { Pools } from '../support/reference/pools.ts';
import type { Size } from '../support/reference/shape.ts';

/** Three or five nodes on this machine, started as a user starts them. Their network cannot be faulted. */
export class MachineTarget extends RunningTarget {
  readonly cluster: TestCluster;
  #pools: Pools | null = null;
  #restarted = Promise.resolve();

  constructor(cluster: TestCluster) {
    const credentials = { user: 'root', password: readFileSync(passwordFileOf(cluster.dir), 'utf8').trim() };
    super('machine', statusSourceOf(cluster.dir, existingCluster(cluster.dir)), credentials, cluster.dir, {
      restartAll: () => {
        this.#restarted = restartAll(cluster);
        return this.#restarted;
      },
      ...(canUseCgroups()
        ? {
            limitCpu: async (node, cores) => limitCpu(await cluster.processes(cluster.nodeDir(node)), cores),
            lowMemory: async (node) => limitMemory(await cluster.processes(cluster.nodeDir(node))),
            throttleDisk: async (node) => throttleDisk(await cluster.processes(cluster.nodeDir(node)), cluster.dir),
          }
        : {}),
    });
    this.cluster = cluster;
  }

  static async start(nodes: 3 | 5, config?: string): Promise<MachineTarget> {
    const cluster = await TestCluster.start({ nodes, ...(config === undefined ? {} : { config }) });
    await cluster.healthy();
    return new MachineTarget(cluster);
  }

  /** Starts a copy of the reference database. Its pools keep making requests on the read-write and statement-aware ports. */
  static async withReference(size: Size, signal: AbortSignal): Promise<MachineTarget> {
    const target = new MachineTarget(await referenceCluster(size, signal));
    try {
      await target.cluster.resume();
      const { nodes } = await target.cluster.healthy();
      target.#pools = new Pools({ size, ports: nodes.flatMap(({ rw, split }) => [rw, rw, split ?? rw]) });
      await target.#pools.useAll();
      await target.#pools.startTraffic();
      return target;
    } catch (error) {
      await target[Symbol.asyncDispose]();
      throw error;
    }
  }

  get logs(): string {
    return join(this.cluster.dir, 'node-*', 'log');
  }

  async stopOwnLoad(): Promise<void> {
    await this.#pools?.[Symbol.asyncDispose]();
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.stopOwnLoad();
      await super[Symbol.asyncDispose]();
    } finally {
      await this.destroyCluster();
    }
  }

  /** A command that starts during a restart is refused before it changes anything, so it is run again afterwards. */
  protected override async runMemberCommand(...args: readonly string[]): Promise<void> {
    try {
      await super.runMemberCommand(...args);
    } catch (error) {
      if (!String(error).includes(`${this.cluster.dir} is not running`)) throw error;
      await this.#restarted;
      await super.runMemberCommand(...args);
    }
  }

  protected destroyCluster(): Promise<void> {
    return this.cluster.destroy();
  }
}

/** Kills the cluster and starts it again. The `phxsql member` command of another fault keeps running. */
async function restartAll(cluster: TestCluster): Promise<void> {
  await cluster.killAll((pid) => cluster.owns(pid, '\0member\0'));
  await cluster.resume();
}
