/** Reads the tables of one node for `phxsql verify`. */
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { NodeAddress, Security } from '../../base/topology.ts';
import { mysqlTls } from '../status/mysql-tls.ts';
import type { RowHash } from './compare.ts';
import {
  DEFINITION_SQL,
  type Definition,
  definitionOf,
  definitionValues,
  fulltextIndexes,
  stopwordProbeSql,
} from './definition.ts';
import { boundSql, checksumSql, type KeyRange, type KeyValue, rowsSql, type Table, tableOf } from './table.ts';

const CONNECT_MS_MAX = 5_000;
const STATEMENT_MS_MAX = 60_000;
/** A table without a usable key is read as one chunk, which can take this long. */
const CHUNK_MS_MAX = 3_600_000;
const ER_ACCESS_DENIED = 1045;

/** These hold no data of users. */
const SYSTEM_SCHEMAS = ['mysql', 'sys', 'information_schema', 'performance_schema'];

type Row = Readonly<Record<string, string | number | null>>;

/** These errors mean that a table was altered or dropped after its definition was read. */
const CHANGED: ReadonlySet<number> = new Set([1146, 1054, 1412, 1051, 1356]);
export const isTableChange = (error: unknown): boolean =>
  CHANGED.has((error as Partial<Readonly<{ errno: number }>>).errno ?? 0);
/** These errors mean that the server does not know our SQL, so another attempt would not help. */
const WRONG: ReadonlySet<number> = new Set([1064, 1305, 1046]);
export const isWrongSql = (error: unknown): boolean =>
  WRONG.has((error as Partial<Readonly<{ errno: number }>>).errno ?? 0);
/** A full-text search ran out of its result cache (188) or of its time (3024). */
const TOO_MANY_MATCHES: ReadonlySet<number> = new Set([188, 3024]);

/** A session as `phxsql_verify`. It sees the rows as they were when the snapshot was taken. */
export class NodeReader {
  readonly node: number;
  readonly #connection: Connection;

  private constructor(node: number, connection: Connection) {
    this.node = node;
    this.#connection = connection;
    // A lost connection makes the next statement fail.
    (connection as unknown as NodeJS.EventEmitter).on('error', () => {});
  }

  /** @throws PhxError UNAVAILABLE, MYSQL_AUTH */
  static async open({ id, host, mysql }: NodeAddress, security: Security): Promise<NodeReader> {
    const { clusterSecret, tls } = security;
    try {
      const connection = await createConnection({
        host,
        port: mysql,
        connectTimeout: CONNECT_MS_MAX,
        user: INTERNAL_ACCOUNTS.verify,
        password: internalPassword(clusterSecret, 'verify'),
        dateStrings: true,
        supportBigNumbers: true,
        bigNumberStrings: true,
        ...(tls?.mysql == null ? {} : mysqlTls(tls, host, mysql)),
      });
      const reader = new NodeReader(id, connection);
      await reader.#run(
        `SET SESSION time_zone = '+00:00', sql_mode = '', lock_wait_timeout = 5, net_write_timeout = 600`,
      );
      await reader.#run('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ');
      await reader.#requireAccess();
      return reader;
    } catch (error) {
      const reason = reasonOf(error);
      if ((error as Partial<Readonly<{ errno: number }>>).errno === ER_ACCESS_DENIED) {
        throw new PhxError('MYSQL_AUTH', `read node ${id}: ${reason}`, {
          hint: 'If the account phxsql_verify is missing, run `phxsql switchover`. The next master creates it.',
        });
      }
      throw new PhxError('UNAVAILABLE', `read node ${id} at ${host}:${mysql}: ${reason}`);
    }
  }

  /**
   * Where the account has a wildcard grant, it sees no table while partial_revokes is ON. That must not pass for a
   * node without tables.
   */
  async #requireAccess(): Promise<void> {
    const [row] = await this.#run(`SELECT @@GLOBAL.partial_revokes AND NOT EXISTS
      (SELECT 1 FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE = 'SELECT') AS blind`);
    if (Number(row?.['blind']) !== 1) return;
    this.destroy();
    throw new Error('partial_revokes is still ON on that node; run phxsql status to see why');
  }

  async executed(): Promise<string> {
    const [row] = await this.#run('SELECT @@GLOBAL.gtid_executed AS gtids');
    return String(row?.['gtids'] ?? '').replaceAll('\n', '');
  }

  /** Rolling back to the savepoint after each chunk releases the metadata locks that would block an ALTER. */
  async snapshot(): Promise<void> {
    await this.#run('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY');
    await this.#run('SAVEPOINT chunk');
  }

  async leave(): Promise<void> {
    await this.#run('ROLLBACK');
  }

  /** The schema and the name of each table of users. */
  async tables(): Promise<readonly (readonly [string, string])[]> {
    const rows = await this.#run(
      `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE'
        AND TABLE_SCHEMA NOT IN (${SYSTEM_SCHEMAS.map((name) => `'${name}'`).join(', ')})`,
    );
    return rows.map((row) => [String(row['s']), String(row['t'])] as const);
  }

  /** Returns null if there is no such table. */
  async table(schema: string, name: string): Promise<Table | null> {
    const columns = await this.#run(
      `SELECT COLUMN_NAME AS name, DATA_TYPE AS type, CHARACTER_SET_NAME AS charset, EXTRA LIKE 'VIRTUAL GENERATED%' AS computed
         FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`,
      [schema, name],
    );
    if (columns.length === 0) return null;
    const primary = await this.#run(
      `SELECT COLUMN_NAME AS name, SUB_PART AS part FROM information_schema.STATISTICS
        WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? AND INDEX_NAME = 'PRIMARY' ORDER BY SEQ_IN_INDEX`,
      [schema, name],
    );
    return tableOf(
      schema,
      name,
      columns.map((row) => ({
        name: String(row['name']),
        type: String(row['type']).toLowerCase(),
        charset: row['charset'] === null ? null : String(row['charset']),
        virtual: Number(row['computed']) === 1,
      })),
      primary.map((row) => ({ name: String(row['name']), part: row['part'] === null ? null : Number(row['part']) })),
    );
  }

  async definition(schema: string, name: string): Promise<Definition> {
    const rows = await this.#run(DEFINITION_SQL, definitionValues(schema, name));
    const parts = definitionOf(rows);
    for (const [part, columns] of fulltextIndexes(rows)) {
      const indexed = await this.#chunk(stopwordProbeSql(schema, name, columns)).then(
        (found) => found.length > 0,
        (error: unknown) => {
          if (TOO_MANY_MATCHES.has((error as Partial<Readonly<{ errno: number }>>).errno ?? 0)) return true;
          throw error;
        },
      );
      parts.set(part, indexed ? 'indexed' : 'not indexed');
    }
    return parts;
  }

  /** The key of the last of the `rows` rows that follow `after`, or null if fewer are left. */
  async bound(table: Table, after: KeyValue | null, rows: number): Promise<KeyValue | null> {
    const [row] = await this.#chunk(boundSql(table, after, rows));
    return row === undefined ? null : keyOf(table, row);
  }

  async checksum(table: Table, range: KeyRange): Promise<Readonly<{ rows: number; text: string }>> {
    const [row] = await this.#chunk(checksumSql(table, range));
    return { rows: Number(row?.['n']), text: `${row?.['n']}:${row?.['sum']}` };
  }

  async rows(table: Table, range: KeyRange): Promise<readonly RowHash[]> {
    const rows = await this.#chunk(rowsSql(table, range));
    return rows.map((row) => ({ key: keyOf(table, row), hash: String(row['hash']) }));
  }

  destroy(): void {
    this.#connection.destroy();
  }

  async #chunk(sql: string): Promise<readonly Row[]> {
    const rows = await this.#run(sql, [], CHUNK_MS_MAX);
    await this.#run('ROLLBACK TO SAVEPOINT chunk');
    return rows;
  }

  async #run(sql: string, values: readonly string[] = [], timeout = STATEMENT_MS_MAX): Promise<readonly Row[]> {
    const [rows] = await this.#connection.query<RowDataPacket[]>({ sql, values: [...values], timeout });
    return Array.isArray(rows) ? (rows as readonly Row[]) : [];
  }
}

const keyOf = ({ key }: Table, row: Row): KeyValue => key.map((_, i) => String(row[`k${i}`]));
