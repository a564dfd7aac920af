/** Opens a session as root on the read-write port, for commands that load data. */
import { PhxError } from '../../../base/errors.ts';
import { readPasswords } from '../../../config/secret-file.ts';
import { ByteSession } from '../../../migrate/shared/byte-session.ts';
import { mysqlTls } from '../../../mysqld/host/connections/mysql-tls.ts';
import { sqlErrno } from '../../../mysqld/mysqld-admin.ts';
import { clusterAt } from '../../cluster-client.ts';
import type { Where } from '../../status-source.ts';
import { choosePort, filesOf } from './sql.ts';

const ASK_MS = 3_000;
const ER_ACCESS_DENIED = 1045;

export const isWrongPassword = (error: unknown): boolean =>
  error instanceof PhxError && sqlErrno(error.cause) === ER_ACCESS_DENIED;

export async function openRootSession(flags: Where & Readonly<{ passwordFile?: string }>): Promise<ByteSession> {
  await using cluster = clusterAt(flags);
  const { source } = cluster;
  const passwords = readPasswords(flags.passwordFile ?? filesOf(flags).rootPassword);
  const status = await cluster.status(ASK_MS);
  const { host, port } = choosePort(status, { ...flags, user: 'root' }, source.self);
  const secure = source.security.tls === null ? {} : mysqlTls(source.security.tls, host, port);
  const logins = passwords.map((password) => ({ host, port, user: 'root', password, ...secure }));
  return await ByteSession.open('the master', ...logins);
}
