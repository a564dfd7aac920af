import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { passwordFileOf } from '../../../cli/local/cluster-dir.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import type { HostPort, TestCluster } from '../../support/cluster.ts';
import type { Host } from '../hosts/host.ts';
import { Network } from '../hosts/network.ts';
import { whenInterrupted } from '../interrupt.ts';
import { startOnHosts } from '../rigs/cluster-on-hosts.ts';

/** Links between sites have no jumbo frames, with which TCP would reach its full speed much sooner. */
const MTU = 1500;
const CONNECT_MS_MAX = 15_000;

export type SitesOptions = Readonly<{
  /** The bin/phxsql.js to run. */
  program: string;
  /** TOML tables for every node. */
  settings: string;
  /** The nodes' logs are copied into this directory at the end. */
  logs: string | undefined;
}>;

export type Roles = Readonly<{ epoch: number; master: NodeState; replicas: readonly NodeState[] }>;

/** A cluster on three hosts whose links can be delayed, limited and cut. */
export class Sites implements AsyncDisposable {
  readonly network: Network;
  readonly cluster: TestCluster;
  readonly password: string;
  readonly #cleanUp: AsyncDisposableStack;

  private constructor(network: Network, cluster: TestCluster, cleanUp: AsyncDisposableStack) {
    this.network = network;
    this.cluster = cluster;
    this.password = readFileSync(passwordFileOf(cluster.dir), 'utf8').trim();
    this.#cleanUp = cleanUp;
  }

  static async start({ program, settings, logs }: SitesOptions): Promise<Sites> {
    await using cleanUp = new AsyncDisposableStack();
    const network = cleanUp.use(await Network.start('delay line', MTU));
    const { cluster, down } = await startOnHosts(program, { hosts: network.hosts, env: {}, settings });
    cleanUp.defer(down);
    if (logs !== undefined) {
      cleanUp.defer(() => copyLogs(cluster, logs));
      whenInterrupted(async () => copyLogs(cluster, logs));
    }
    return new Sites(network, cluster, cleanUp.move());
  }

  hostOf(id: number): Host {
    return this.network.hosts[id - 1]!;
  }

  processesOf(id: number): Promise<readonly number[]> {
    return this.cluster.processes(this.cluster.nodeDir(id));
  }

  /** Waits until all nodes are healthy. */
  async roles(): Promise<Roles> {
    const { epoch, master, nodes } = await this.cluster.healthy();
    return { epoch, master: nodes.find(({ id }) => id === master)!, replicas: nodes.filter(({ id }) => id !== master) };
  }

  connect({ host, port }: HostPort, connectTimeout: number = CONNECT_MS_MAX): Promise<Connection> {
    return connectToMysql({ host, port, user: 'root', password: this.password, connectTimeout });
  }

  /** Runs one statement on a new connection. */
  async run(at: HostPort, sql: string, timeout: number = CONNECT_MS_MAX): Promise<void> {
    const connection = await this.connect(at, timeout);
    await connection.query({ sql, timeout }).finally(() => connection.destroy());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanUp.disposeAsync();
  }
}

export function copyLogs(cluster: TestCluster, to: string): void {
  for (const id of [1, 2, 3]) cpSync(join(cluster.nodeDir(id), 'log'), join(to, `node-${id}`), { recursive: true });
}
