import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { existingCluster, passwordFileOf, statusSourceOf } from '../../cli/local/cluster-dir.ts';
import { RunningTarget } from '../../cli/running-target.ts';
import { TestCluster } from '../support/cluster.ts';

/** Three or five nodes on this machine, started as a user starts them. Their network and disks cannot be faulted. */
export class MachineTarget extends RunningTarget {
  readonly cluster: TestCluster;

  constructor(cluster: TestCluster) {
    const credentials = { user: 'root', password: readFileSync(passwordFileOf(cluster.dir), 'utf8').trim() };
    super('machine', statusSourceOf(cluster.dir, existingCluster(cluster.dir)), credentials, cluster.dir, {
      restartAll: async () => {
        await cluster.killAll();
        await cluster.resume();
      },
    });
    this.cluster = cluster;
  }

  static async start(nodes: 3 | 5, config?: string): Promise<MachineTarget> {
    const cluster = await TestCluster.start({ nodes, ...(config === undefined ? {} : { config }) });
    await cluster.healthy();
    return new MachineTarget(cluster);
  }

  get logs(): string {
    return join(this.cluster.dir, 'node-*', 'log');
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    try {
      await super[Symbol.asyncDispose]();
    } finally {
      await this.destroyCluster();
    }
  }

  protected destroyCluster(): Promise<void> {
    return this.cluster.destroy();
  }
}
