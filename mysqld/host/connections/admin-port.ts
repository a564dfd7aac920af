/**
 * MySQL's administrative port, to which max_connections does not apply. Clones and `verify` use it, so that clients
 * cannot keep them out. Where it is not open, as on an older release or behind a firewall, they use the usual port.
 */

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { connectToMysql, type Login } from '../../../base/system/mysql-connection.ts';
import type { TlsFiles } from '../../../base/topology.ts';
import { mysqlTls } from './mysql-tls.ts';

/** Clusters on one host usually have ports that are 10 or 100 apart, so an odd distance avoids their ports. */
const ADMIN_PORT_DISTANCE = 77;
/** A firewall may drop the packets, and then each login waits this long before it tries the usual port. */
const ADMIN_CONNECT_MS_MAX = 1_000;
const QUESTION_MS_MAX = 5_000;
const OPEN_SQL = "SHOW GLOBAL STATUS LIKE 'Threads_connected'";
const LIMIT_SQL = 'SELECT @@GLOBAL.max_connections AS most';
const ALL_ADDRESSES: readonly string[] = ['*', '0.0.0.0', '::'];

type Address = Readonly<{ host: string; port: number }>;

export const adminPortOf = (mysqlPort: number): number => mysqlPort + ADMIN_PORT_DISTANCE;

/**
 * Returns the address for `admin_address` and `admin_port`, which cannot be a wildcard. It throws if that address is
 * taken or is not this host's, because mysqld would then refuse to start.
 */
export async function freeAdminAddress({ host, port }: Address, listen: string): Promise<Address> {
  const admin = { host: ALL_ADDRESSES.includes(listen) ? host : listen, port: adminPortOf(port) };
  await using trial = createServer();
  await once(trial.listen(admin), 'listening');
  return { host: (trial.address() as AddressInfo).address, port: admin.port };
}

async function logInAt(at: Address, tls: TlsFiles | null, login: Login): Promise<Connection> {
  const secure = tls?.mysql == null ? {} : mysqlTls(tls, at.host, at.port);
  return await connectToMysql({ ...login, host: at.host, port: at.port, ...secure });
}

/**
 * Logs in at the usual port, and throws if clients have used up max_connections. The privilege for the administrative port
 * also opens the one place beyond that limit, which the agent and sync need when they restart.
 */
export async function logInAsClient(usual: Address, tls: TlsFiles | null, login: Login): Promise<Connection> {
  const connection = await logInAt(usual, tls, login);
  try {
    const [[open]] = await connection.query<RowDataPacket[]>({ sql: OPEN_SQL, timeout: QUESTION_MS_MAX });
    const [[limit]] = await connection.query<RowDataPacket[]>({ sql: LIMIT_SQL, timeout: QUESTION_MS_MAX });
    if (Number(open?.['Value']) > Number(limit?.['most'])) throw new Error('Too many connections');
    return connection;
  } catch (error) {
    connection.destroy();
    throw error;
  }
}

/** Logs in at the administrative port of the mysqld whose usual port is `usual`. Returns null if that is not possible. */
export async function logInAtAdminPort(usual: Address, tls: TlsFiles | null, login: Login): Promise<Connection | null> {
  let connection: Connection | undefined;
  try {
    const admin = { host: usual.host, port: adminPortOf(usual.port) };
    connection = await logInAt(admin, tls, { ...login, connectTimeout: ADMIN_CONNECT_MS_MAX });
    // Another node on the same host may have this number as its usual port.
    const question = { sql: 'SELECT @@port AS port', timeout: QUESTION_MS_MAX };
    const [[row]] = await connection.query<RowDataPacket[]>(question);
    if (Number(row?.['port']) === usual.port) return connection;
  } catch {
    // The usual port will give the same error if it matters.
  }
  connection?.destroy();
  return null;
}
