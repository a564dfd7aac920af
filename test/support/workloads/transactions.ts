// Runs short transactions without retries, and records those that fail after their first statement.

import { setTimeout as pause } from 'node:timers/promises';
import type { ConnectionOptions } from 'mysql2/promise';
import type { HostPort, TestCluster } from '../cluster.ts';
import { TEST_ROOT_PASSWORD } from '../evidence/node-logs.ts';
import { createConnection } from '../mysql-client.ts';
import { eventually } from '../wait.ts';

const TRANSPORTS: readonly ConnectionOptions[] = [{}, { ssl: { rejectUnauthorized: false } }, { compress: true }];
const THINK_MS = 50;

/** Each port gets a plain, an encrypted and a compressed client. */
export class Transactions implements AsyncDisposable {
  readonly interrupted: string[] = [];
  readonly #commits: number[];
  readonly #clients: readonly Promise<void>[];
  #isStopped = false;

  private constructor(ports: readonly HostPort[]) {
    const clients = ports.flatMap((at) => TRANSPORTS.map((transport) => ({ ...at, ...transport })));
    this.#commits = clients.map(() => 0);
    this.#clients = clients.map(async (options, client) => {
      while (!this.#isStopped) await this.#session(options, client).catch(() => pause(THINK_MS));
    });
  }

  static async start(cluster: TestCluster, ports: readonly HostPort[]): Promise<Transactions> {
    await cluster.sql(
      ports[0] as HostPort,
      'CREATE DATABASE IF NOT EXISTS drained; CREATE TABLE IF NOT EXISTS drained.t (id SERIAL PRIMARY KEY)',
    );
    const transactions = new Transactions(ports);
    await transactions.allCommit();
    return transactions;
  }

  async allCommit(): Promise<void> {
    const before = [...this.#commits];
    await eventually('a commit of each client', () => this.#commits.every((count, i) => count !== before[i]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  async #session(options: ConnectionOptions, client: number): Promise<void> {
    const connection = await createConnection({ ...options, user: 'root', password: TEST_ROOT_PASSWORD });
    connection.on('error', () => {});
    let hasBegun = false;
    try {
      while (!this.#isStopped) {
        await connection.beginTransaction();
        hasBegun = true;
        await connection.execute('INSERT INTO drained.t VALUES ()');
        await pause(THINK_MS);
        await connection.commit();
        hasBegun = false;
        this.#commits[client]! += 1;
      }
    } catch (error) {
      if (hasBegun) this.interrupted.push(`${JSON.stringify(options)}: ${String(error)}`);
    } finally {
      connection.destroy();
    }
  }
}
