// A workload of two-phase XA transactions, with a coordinator that ends those that a failover has left prepared.

import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import type { HostPort, TestCluster } from '../cluster.ts';

const RECONNECT_MS = 10;

/** Each transaction inserts one row, whose id is also its XID. */
export class XaWriters {
  /** The ids whose XA PREPARE was acknowledged. The coordinator commits exactly these. */
  readonly decided = new Set<number>();
  /** The time (Date.now) of every acknowledged XA COMMIT, in order. */
  readonly ackTimes: number[] = [];
  readonly #cluster: TestCluster;
  readonly #ports: readonly HostPort[];
  readonly #tasks: Promise<void>[] = [];
  #lastId = 0;
  #stopped = false;

  private constructor(cluster: TestCluster, ports: readonly HostPort[]) {
    this.#cluster = cluster;
    this.#ports = ports;
  }

  /** `holdMs` is how long a transaction stays prepared, as it would while the other shards prepare. */
  static async start(cluster: TestCluster, clients: number, holdMs: number): Promise<XaWriters> {
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE xa; CREATE TABLE xa.t (id INT PRIMARY KEY)');
    const ports = (await cluster.status()).nodes.map((node) => node.rw);
    const writers = new XaWriters(cluster, ports);
    for (let client = 0; client < clients; client += 1) writers.#tasks.push(writers.#write(client, holdMs));
    return writers;
  }

  /** Stops the clients, and ends whatever is still prepared. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    await Promise.all(this.#tasks);
    const { rw } = await this.#cluster.master();
    for (const { data } of await this.#cluster.sql<{ data: string }>(rw, 'XA RECOVER')) {
      const id = Number(String(data));
      if (Number.isInteger(id)) await this.#cluster.sql(rw, this.#ending(id));
    }
  }

  #ending(id: number): string {
    return `XA ${this.decided.has(id) ? 'COMMIT' : 'ROLLBACK'} '${id}'`;
  }

  async #write(client: number, holdMs: number): Promise<void> {
    let interrupted: number | null = null;
    for (let attempt = client; !this.#stopped; attempt += 1) {
      let session: Connection | undefined;
      try {
        session = await this.#cluster.connect(this.#ports[attempt % this.#ports.length] as HostPort);
        session.on('error', () => {});
        if (interrupted !== null) await session.query(this.#ending(interrupted)).catch(unlessUnknownXid);
        while (!this.#stopped) {
          this.#lastId += 1;
          const id = this.#lastId;
          interrupted = id;
          await session.query(`XA START '${id}'; INSERT INTO xa.t VALUES (${id}); XA END '${id}'; XA PREPARE '${id}'`);
          this.decided.add(id);
          await pause(holdMs);
          await session.query(this.#ending(id));
          this.ackTimes.push(Date.now());
        }
      } catch {
        await pause(RECONNECT_MS);
      } finally {
        session?.destroy();
      }
    }
  }
}

/** XAER_NOTA means that the transaction has ended already, or was never prepared. */
function unlessUnknownXid(error: { code?: string }): void {
  if (error.code !== 'ER_XAER_NOTA') throw error;
}
