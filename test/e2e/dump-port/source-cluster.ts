// A cluster with a CDC account, a table under load and a small binlog reader, for the tests of the dump port.

import type { Connection } from 'mysql2/promise';
import { CDC_ROLE } from '../../../base/accounts.ts';
import { EVENT_TYPE, parseEventHeader, parseRotate } from '../../../mysql/binlog/binlog-event.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { BINLOG_DUMP_NON_BLOCK, encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import { parseHandshake } from '../../../mysql/protocol/handshake.ts';
import { isEof, isErr, parseErr } from '../../../mysql/protocol/result.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { encodeBinlogDump } from '../../support/fakes/other-side.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { eventually } from '../../support/wait.ts';

export const CDC = { user: 'cdc', password: 'password of cdc' };

export type Start = Readonly<{ file: string; position: number }> | Readonly<{ gtidSet: string }>;
export type Status = Readonly<{ File: string; Position: number; Executed_Gtid_Set: string }>;

export async function startSourceCluster(): Promise<TestCluster> {
  const cluster = await TestCluster.start();
  await prepareSource(cluster);
  return cluster;
}

/** The table s.t has one column, and each row is inserted in a transaction of its own. */
export async function prepareSource(cluster: TestCluster): Promise<void> {
  await cluster.sql(
    (await cluster.master()).rw,
    `CREATE DATABASE s; CREATE TABLE s.t (id INT PRIMARY KEY); CREATE ROLE IF NOT EXISTS ${CDC_ROLE};
     CREATE USER ${CDC.user} IDENTIFIED BY '${CDC.password}'; GRANT ${CDC_ROLE} TO ${CDC.user};
     GRANT SELECT ON s.* TO ${CDC.user}`,
  );
}

export async function rowsOf<T = Record<string, unknown>>(connection: Connection, sql: string): Promise<T[]> {
  return (await connection.query(sql))[0] as T[];
}

export async function statusOf(connection: Connection): Promise<Status> {
  return (await rowsOf<Status>(connection, 'SHOW BINARY LOG STATUS'))[0] as Status;
}

/** Sessions insert one row after another, and connect again after every error. */
export class Load {
  static #nextId = 1_000_000;
  acknowledged = 0;
  #stopped = false;
  readonly #sessions: readonly Promise<void>[];

  constructor(cluster: TestCluster, at: HostPort, sessions: number) {
    this.#sessions = Array.from({ length: sessions }, async () => {
      while (!this.#stopped) {
        const connection = await eventually('a connection', () => cluster.connect(at));
        connection.on('error', () => {});
        await this.#insert(connection).catch(() => {});
        connection.destroy();
      }
    });
  }

  async #insert(connection: Connection): Promise<void> {
    while (!this.#stopped) {
      Load.#nextId += 1;
      await connection.query(`INSERT INTO s.t (id) VALUES (${Load.#nextId})`);
      this.acknowledged += 1;
    }
  }

  /** Waits until this many more rows have been acknowledged. */
  async advance(rows: number): Promise<void> {
    const wanted = this.acknowledged + rows;
    await eventually(`${rows} more commits`, () => this.acknowledged >= wanted);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#sessions);
  }
}

export class BinlogReader {
  /** The ids that were inserted into s.t, in the order of the log. */
  readonly ids: number[] = [];
  readonly types: number[] = [];
  /** Where a client that goes by file and position would resume. */
  readonly at = { file: '', position: 0 };
  readonly connectionId: number;
  readonly #raw: RawMysql;

  private constructor(raw: RawMysql) {
    this.#raw = raw;
    const { server } = raw.cut();
    this.connectionId = parseHandshake(server.subarray(4, 4 + server.readUIntLE(0, 3))).connectionId;
  }

  /** With `follows`, the dump does not end at the end of the log. */
  static async open(
    cluster: TestCluster,
    at: HostPort,
    start: Start,
    { account = CDC, follows = false } = {},
  ): Promise<BinlogReader> {
    // RawMysql has neither TLS nor RSA, so it can log in only with a password that the port has seen.
    (await cluster.connect(at, undefined, account)).destroy();
    const raw = await RawMysql.open(at, account.user, account.password);
    await raw.run('SET @master_binlog_checksum = @@global.binlog_checksum', 'SET @slave_uuid = uuid()');
    const common = { flags: follows ? 0 : BINLOG_DUMP_NON_BLOCK, serverId: 77 };
    raw.send(
      'file' in start
        ? encodeBinlogDump({ ...common, ...start })
        : encodeBinlogDumpGtid({ ...common, file: '', position: 4, gtidSet: GtidSet.parse(start.gtidSet).encode() }),
    );
    return new BinlogReader(raw);
  }

  /** Reads until `done` is true or the dump ends. Rejects with the server's error. */
  async read(done: () => boolean = () => false): Promise<this> {
    while (!done()) {
      const payload = await this.#raw.next();
      if (isEof(payload)) break;
      if (isErr(payload)) throw Object.assign(new Error(), parseErr(payload));
      const event = payload.subarray(1);
      const { type, logPos } = parseEventHeader(event);
      this.types.push(type);
      if (type === EVENT_TYPE.ROTATE) Object.assign(this.at, parseRotate(event));
      else if (logPos > 0) this.at.position = logPos;
      // The only value of the only row lies before the checksum.
      if (type === EVENT_TYPE.WRITE_ROWS) this.ids.push(event.readInt32LE(event.length - 8));
    }
    return this;
  }

  [Symbol.dispose](): void {
    this.#raw.close();
  }
}

/** Reads from `start` to the end of the log. */
export async function readToEnd(...args: Parameters<typeof BinlogReader.open>): Promise<BinlogReader> {
  using reader = await BinlogReader.open(...args);
  return await reader.read();
}
