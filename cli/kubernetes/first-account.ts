// Creates the database and the user that the chart's values name.

import type { RowDataPacket } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import type { NodeAddress, TlsFiles } from '../../base/topology.ts';
import { type FirstAccount, firstAccountStatements } from '../../mysqld/accounts/first-account.ts';
import { mysqlTls } from '../../mysqld/host/connections/mysql-tls.ts';
import { AGENT_SQL_MODE } from '../../mysqld/sql-text.ts';

/** It is safe to repeat. A user that exists, for example in restored data, gets the password. */
export async function createAccount(
  { host, rw: port }: NodeAddress,
  tls: TlsFiles,
  rootPassword: string,
  account: FirstAccount,
): Promise<void> {
  try {
    const root = await connectToMysql({
      host,
      port,
      user: 'root',
      password: rootPassword,
      ...mysqlTls(tls, host, port),
    });
    try {
      await root.query(`SET sql_mode = '${AGENT_SQL_MODE}'`);
      const [[server]] = await root.query<RowDataPacket[]>('SELECT @@partial_revokes AS literal');
      const options = { partialRevokes: Boolean(server?.['literal']), userMayExist: true };
      for (const { sql } of firstAccountStatements(account, options)) await root.query(sql);
    } finally {
      root.destroy();
    }
  } catch (error) {
    // The error itself is left out, because it holds the statement and so the password.
    throw new PhxError('UNAVAILABLE', `Cannot create the first database and user: ${reasonOf(error)}`, {
      hint: "Check that root's Secret has its present password, and run `helm upgrade` again.",
    });
  }
}
