// Starts two real mysqlds with a proxy in front of them.

import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import type { SplitSettings } from '../../../proxy/split/split-port.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { TestWorker } from '../../unit/proxy/fakes.ts';

export const account = { user: 'app', password: 'app password' };

/** Longer than any test. */
const LEASE_MS = 3_600_000;

/**
 * Two independent, real mysqlds that play the master and the replica. Each has a row in d.who that shows which one
 * answered. Replication itself is tested with a cluster.
 */
export class TwoServers implements AsyncDisposable {
  readonly master: TestMysqld;
  readonly replica: TestMysqld;

  private constructor(master: TestMysqld, replica: TestMysqld) {
    this.master = master;
    this.replica = replica;
  }

  static async start(cnfOverrides: readonly string[] = []): Promise<TwoServers> {
    const [master, replica] = await Promise.all([
      startTestMysqld({ name: 'master', cnfOverrides }),
      startTestMysqld({ name: 'slave', cnfOverrides }),
    ]);
    const two = new TwoServers(master, replica);
    for (const server of [master, replica]) {
      await server.query('SET GLOBAL rpl_semi_sync_source_enabled=OFF');
      await server.query(
        'SET GLOBAL super_read_only=0; SET GLOBAL read_only=0; SET GLOBAL offline_mode=0; SET GLOBAL local_infile=1',
      );
      await server.query(`CREATE USER app@'%' IDENTIFIED BY '${account.password}'; GRANT ALL ON *.* TO app@'%'`);
      await server.query(
        'CREATE DATABASE d; CREATE TABLE d.who (name VARCHAR(10)); CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)',
      );
      await server.query(`INSERT INTO d.who VALUES ('${server === master ? 'master' : 'slave'}'); CREATE DATABASE e`);
    }
    await two.replicate();
    await replica.query('SET GLOBAL super_read_only=1');
    return two;
  }

  /** Marks the GTIDs of one server as executed on the other, as replication would, but without the rows. */
  async replicate(): Promise<void> {
    const set = async (server: TestMysqld): Promise<string> =>
      (await server.query<{ g: string }>('SELECT @@GLOBAL.gtid_executed AS g'))[0]!.g.replaceAll('\n', '');
    for (const [from, to] of [
      [this.master, this.replica],
      [this.replica, this.master],
    ] as const) {
      const missing = `GTID_SUBTRACT('${await set(from)}', @@GLOBAL.gtid_executed)`;
      const [row] = await to.query<{ m: string }>(`SELECT ${missing} AS m`);
      if (row!.m !== '') await to.query(`SET GLOBAL gtid_purged='+${row!.m.replaceAll('\n', '')}'`);
    }
  }

  /** Runs on both servers, as replication would, but without a GTID. */
  async both(sql: string): Promise<void> {
    for (const server of [this.master, this.replica]) {
      await server.query(`SET GLOBAL super_read_only=0; SET sql_log_bin=0; ${sql}; SET sql_log_bin=1`);
    }
    await this.replica.query('SET GLOBAL super_read_only=1');
  }

  /** Starts a proxy in front of the two servers, with each in its role. */
  async proxy(change: Partial<SplitSettings> = {}): Promise<TestWorker> {
    await this.replicate();
    const proxy = await TestWorker.start(
      {},
      {
        split: {
          limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: 1000, replicaPauseMs: 10 },
          settings: { ...DEFAULT_SPLIT_SETTINGS, ...change },
        },
      },
    );
    proxy.master(1, this.master.port, 1, LEASE_MS);
    proxy.replicas({ node: 2, port: this.replica.port });
    return proxy;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.master[Symbol.asyncDispose](), this.replica[Symbol.asyncDispose]()]);
  }
}

/** At the statement-aware port. */
export function dial(proxy: TestWorker, options: ConnectionOptions = {}): Promise<Connection> {
  return createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, database: 'd', ...account, ...options });
}

export async function who(connection: Connection, sql = 'SELECT name FROM who'): Promise<string> {
  const [rows] = await connection.query<RowDataPacket[]>(sql);
  return String(rows[0]?.['name']);
}
