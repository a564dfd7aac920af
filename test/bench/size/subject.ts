// The cluster that `npm run bench:size` measures, with the pools that its steps share.

import type { ClusterStatus } from '../../../observe/status/status.ts';
import type { HostPort, TestCluster } from '../../support/cluster.ts';
import { STEP_MS_MAX } from '../../support/reference/copies.ts';
import { Pools } from '../../support/reference/pools.ts';
import type { Size } from '../../support/reference/shape.ts';

const SETTLE_MS_MAX = 600_000;

export type PortKind = 'rw' | 'split';

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

export class Subject {
  readonly cluster: TestCluster;
  readonly size: Size;
  #open: Readonly<{ kind: PortKind; pools: Pools }> | null = null;

  constructor(cluster: TestCluster, size: Size) {
    this.cluster = cluster;
    this.size = size;
  }

  /** Runs a command, and returns how many seconds it took. */
  run(...args: readonly string[]): Promise<number> {
    return secondsOf(() => this.cluster.cli(args, STEP_MS_MAX));
  }

  healthy(): Promise<ClusterStatus> {
    return this.cluster.healthy(SETTLE_MS_MAX);
  }

  async ports(kind: PortKind): Promise<readonly HostPort[]> {
    return (await this.healthy()).nodes.map((node) => node[kind] as HostPort);
  }

  /** Returns pools that are spread over this port of all nodes. */
  async pools(kind: PortKind): Promise<Pools> {
    if (this.#open?.kind === kind) return this.#open.pools;
    await this.closePools();
    this.#open = { kind, pools: new Pools({ size: this.size, ports: await this.ports(kind) }) };
    const errors = await this.#open.pools.useAll();
    if (Object.keys(errors).length > 0) throw new Error(`Logins have failed: ${JSON.stringify(errors)}`);
    return this.#open.pools;
  }

  async closePools(): Promise<void> {
    await this.#open?.pools[Symbol.asyncDispose]();
    this.#open = null;
  }
}
