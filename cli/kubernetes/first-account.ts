// Creates the database and the user that the chart's values name.

import type { RowDataPacket } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import type { NodeAddress, TlsFiles } from '../../base/topology.ts';
import { mysqlTls } from '../../mysqld/host/mysql-tls.ts';
import { AGENT_SQL_MODE, sqlText } from '../../mysqld/sql-text.ts';

/** The names have only letters, digits and underscores. Either may be ''. */
export type Account = Readonly<{ database: string; user: string; password: string }>;

/** It is safe to repeat. A user that exists, for example in restored data, gets the password. */
export async function createAccount(
  { host, rw: port }: NodeAddress,
  tls: TlsFiles,
  rootPassword: string,
  { database, user, password }: Account,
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
      if (database !== '') await root.query(`CREATE DATABASE IF NOT EXISTS \`${database}\``);
      if (user === '') return;
      for (const verb of ['CREATE USER IF NOT EXISTS', 'ALTER USER'])
        await root.query(`${verb} '${user}'@'%' IDENTIFIED BY ${sqlText(password)}`);
      if (database === '') return;
      const [[server]] = await root.query<RowDataPacket[]>('SELECT @@partial_revokes AS literal');
      // Without partial_revokes, an underscore in a GRANT matches any character.
      const schema = server?.['literal'] ? database : database.replaceAll('_', '\\_');
      await root.query(`GRANT ALL ON \`${schema}\`.* TO '${user}'@'%'`);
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
