/** A connection to the source of a standby cluster. */

import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { readText } from '../../../base/system/text-file.ts';
import { addressText } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Row, sqlErrno } from '../../mysqld-admin.ts';
import type { Source } from '../../standby-source.ts';
import { checkedTls } from './mysql-tls.ts';

const CONNECT_MS_MAX = 3_000;
const QUERY_MS_MAX = 10_000;

type Address = Source['addresses'][number];

/** PREFERRED uses TLS if the source offers it. */
export type Login = Pick<Source, 'user' | 'sslCa' | 'authority'> &
  Readonly<{ password: string; sslMode: Source['sslMode'] | 'PREFERRED' }>;

/** Returns null unless mysql2 has failed to set up TLS. */
export function tlsFaultOf(error: unknown): 'not offered' | 'refused' | null {
  const { code } = (error ?? {}) as { code?: unknown };
  if (code === 'HANDSHAKE_NO_SSL_SUPPORT') return 'not offered';
  return code === 'HANDSHAKE_SSL_ERROR' ? 'refused' : null;
}

export class SourceSession implements Disposable {
  readonly address: Address;
  /** The mode that this connection really has. */
  readonly sslMode: Source['sslMode'];
  /** With these, more connections of the same kind can be opened. */
  readonly options: ConnectionOptions;
  readonly #connection: Connection;

  private constructor(
    address: Address,
    sslMode: Source['sslMode'],
    options: ConnectionOptions,
    connection: Connection,
  ) {
    this.address = address;
    this.options = options;
    this.sslMode = sslMode;
    this.#connection = connection;
  }

  /** Returns a session to each address that takes the login, in their order. @throws PhxError if none does */
  static async openAll(addresses: readonly Address[], login: Login): Promise<[SourceSession, ...SourceSession[]]> {
    const ca = login.authority ?? (login.sslCa === '' ? null : readText(login.sslCa));
    const tries = await Promise.allSettled(addresses.map((address) => SourceSession.#open(address, login, ca)));
    const [first, ...others] = tries.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    if (first !== undefined) return [first, ...others];
    const errors = tries.map((each): unknown => (each as PromiseRejectedResult).reason);
    const reasons = errors.map((error, i) => `${addressText(addresses[i] as Address)}: ${reasonOf(error)}`);
    const code = errors.some((error) => sqlErrno(error) === 1045) ? 'MYSQL_AUTH' : 'MYSQL_DOWN';
    throw new PhxError(code, `Cannot log in to the source at ${reasons.join('; ')}`, { cause: errors[0] });
  }

  /** Returns a session to the first address that takes the login. */
  static async open(addresses: readonly Address[], login: Login): Promise<SourceSession> {
    const [first, ...others] = await SourceSession.openAll(addresses, login);
    for (const other of others) other[Symbol.dispose]();
    return first;
  }

  static async #open(address: Address, login: Login, ca: string | null): Promise<SourceSession> {
    const { user, password } = login;
    const sslMode = login.sslMode === 'PREFERRED' ? 'REQUIRED' : login.sslMode;
    const tls =
      ca === null
        ? { ssl: { rejectUnauthorized: false } }
        : checkedTls(ca, sslMode === 'VERIFY_IDENTITY', address.host, address.port);
    try {
      const options = {
        ...address,
        user,
        password,
        connectTimeout: CONNECT_MS_MAX,
        ...(sslMode === 'DISABLED' ? { neverTls: true as const } : tls),
      };
      return new SourceSession(address, sslMode, options, await connectToMysql(options));
    } catch (error) {
      const offersNoTls = tlsFaultOf(error) === 'not offered';
      if (!offersNoTls || login.sslMode !== 'PREFERRED') throw error;
      return await SourceSession.#open(address, { ...login, sslMode: 'DISABLED' }, null);
    }
  }

  /** @throws PhxError MYSQL_DOWN, with the server's error as its cause */
  async query(sql: string): Promise<readonly Row[]> {
    try {
      const [rows] = await this.#connection.query({ sql, timeout: QUERY_MS_MAX });
      return Array.isArray(rows) ? (rows as Row[]) : [];
    } catch (error) {
      const message = `The source at ${addressText(this.address)} failed at ${sql.slice(0, 40)}: ${reasonOf(error)}`;
      throw new PhxError('MYSQL_DOWN', message, { cause: error });
    }
  }

  /** The dump port of a PhxSQL cluster answers this too. */
  async gtids(which: 'executed' | 'purged'): Promise<GtidSet> {
    const [row] = await this.query(`SELECT @@GLOBAL.gtid_${which} AS gtids`);
    return GtidSet.parse(String(row?.['gtids'] ?? '').replaceAll(/\s/g, ''));
  }

  /** MySQL 8.4 has renamed the statement. */
  async binlogStatus(): Promise<Row | undefined> {
    return (await this.query('SHOW BINARY LOG STATUS').catch(() => this.query('SHOW MASTER STATUS')))[0];
  }

  [Symbol.dispose](): void {
    this.#connection.destroy();
  }
}
