// Helpers for tests of grey failures.

import { expect } from 'vitest';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';
import type { TestCluster } from '../cluster.ts';
import { eventually, promisedWithin } from '../wait.ts';
import { longestGap, type Writers } from '../workloads/writers.ts';

/** A node recovers by itself within this time, which covers watchdogs, a lock wait and a start of mysqld. */
export const BACK_MS_MAX = 90_000;

export type Fault = Readonly<{
  inflict: (master: NodeState) => void | Promise<void>;
  /** Waits for anything else that must happen before the fault is healed. */
  meanwhile?: () => Promise<unknown>;
  /** If this is absent, the test never heals the fault. */
  heal?: (master: NodeState) => void;
}>;

/**
 * Injects grey failures, in which a component runs but does not work, into a real cluster under load.
 * `docs/RECOVERY.md` lists what ends each of them and how soon.
 */
export class GreyFaults {
  readonly #cluster: TestCluster;
  readonly #writers: () => Writers;

  constructor(cluster: TestCluster, writers: () => Writers) {
    this.#cluster = cluster;
    this.#writers = writers;
  }

  /** Waits until the cluster is healthy and node `id` is master, switching over if necessary. */
  async makeMaster(id: number): Promise<ClusterStatus> {
    return await eventually(`node ${id} is master`, async () => {
      const status = await this.#cluster.healthy();
      if (status.master === id) return status;
      await this.#cluster.cli(['switchover', String(id)], 30_000);
      return null;
    });
  }

  async victim(): Promise<Readonly<{ before: ClusterStatus; master: NodeState }>> {
    const before = await this.#cluster.healthy();
    await this.#writers().firstAckAfter(Date.now(), 10_000);
    return { before, master: before.nodes.find((node) => node.id === before.master)! };
  }

  /**
   * Injects the fault and expects another node to become master, with a gap in acknowledged writes of at most
   * `withinMs`. `heal` runs after that and after `meanwhile`, whether or not they succeeded.
   */
  async failsOver(what: string, withinMs: number, fault: Fault): Promise<ClusterStatus> {
    const { before, master } = await this.victim();
    const began = Date.now();
    try {
      await fault.inflict(master);
      await fault.meanwhile?.();
      await promisedWithin(withinMs + 20_000, `${what}: another master`, async () => {
        const { epoch, master: now, nodes } = await this.#cluster.status();
        if (epoch > before.epoch && now !== null && now !== master.id) return true;
        throw new Error(`epoch ${epoch}: ${nodes.map((n) => `${n.id} ${n.state} ${n.reason}`).join('; ')}`);
      });
      await this.#writers().firstAckAfter(Date.now(), 20_000);
      const gap = longestGap(this.#writers().ackTimes.filter((at) => at >= began - 1000));
      console.log(`${what}: no write for ${gap} ms (at most ${withinMs})`);
      expect(gap).toBeLessThanOrEqual(withinMs);
    } finally {
      fault.heal?.(master);
    }
    return await this.comesBack(master.id);
  }

  /** Waits until all nodes, including `id`, are healthy, and checks that no row was lost or invented. */
  async comesBack(id: number): Promise<ClusterStatus> {
    const after = await this.#cluster.healthy();
    expect(after.nodes.find((node) => node.id === id)?.state).toMatch(/slave|master/);
    await this.nothingLost(after);
    return after;
  }

  async nothingLost(status: ClusterStatus): Promise<void> {
    for (const node of status.nodes) {
      // Retry, because a status request that times out on a busy machine says nothing about the rows.
      const { lost, invented } = await eventually(`rows of node ${node.id}`, () => this.#writers().check(node.id));
      expect(invented).toEqual([]);
      // A replica may lag a little.
      if (node.id === status.master) expect(lost).toEqual([]);
    }
  }

  /** Stops the load and checks that all nodes hold the same, correct data. */
  async allEqual(schema: string): Promise<void> {
    await this.#writers().stop();
    await this.#cluster.converged();
    for (const { id } of (await this.#cluster.status()).nodes)
      expect(await this.#writers().check(id)).toEqual({ lost: [], invented: [] });
    expect(new Set(await this.#cluster.checksums(schema)).size).toBe(1);
  }
}
