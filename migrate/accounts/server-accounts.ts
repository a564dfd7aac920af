/** Copies the accounts of a running server, in the way in which an import takes them from a dump. */

import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { ByteSession } from '../shared/byte-session.ts';
import type { Report } from '../shared/report.ts';
import { isInternal, planAccounts } from './accounts.ts';
import { createAccounts } from './create-accounts.ts';
import { readExisting } from './existing.ts';
import { type GrantRow, type GrantTable, GrantTables, MYSQL_GRANT_TABLES } from './grant-tables.ts';

const OBJECT_GRANTS: readonly GrantTable[] = ['tables_priv', 'columns_priv', 'procs_priv', 'proxies_priv'];

export async function readAccounts(session: ByteSession): Promise<GrantTables> {
  const tables = new GrantTables();
  // A password hash is not text in the character set of its column.
  await session.run('SET character_set_results = binary');
  for (const table of MYSQL_GRANT_TABLES) tables.set(table, await session.records(`SELECT * FROM mysql.${table}`));
  await session.run('SET NAMES utf8mb4');
  return tables;
}

/** Root and anonymous accounts are copied too, because stored code and later statements may name them. */
export async function copyAccounts(
  session: ByteSession,
  tables: GrantTables,
  report: Report,
  isStandby = false,
): Promise<void> {
  const { hasAccount } = await readExisting(session);
  const plans = planAccounts(tables, hasAccount, report, () => false);
  await createAccounts(session, plans, tables.charset, report, isStandby);
}

/**
 * Does the same on a private server, and writes into its grant tables what no statement can say: the age and the history
 * of a password, and a grant on an object that has been dropped. Without that grant, its REVOKE would stop a standby.
 */
export async function copyAccountsExactly(
  source: ByteSession,
  copy: ByteSession,
  tables: GrantTables,
  report: Report,
): Promise<void> {
  const byStatement = new GrantTables();
  for (const table of MYSQL_GRANT_TABLES)
    if (!OBJECT_GRANTS.includes(table)) byStatement.set(table, tables.rowsOf(table));
  await copyAccounts(copy, byStatement, report, true);
  const { hasAccount } = await readExisting(copy);
  const isCopied = ({ user = '', host = '' }: GrantRow): boolean => !isInternal(user) && hasAccount(user, host);
  const literal = (value?: string): string => (value === undefined ? 'NULL' : `_binary${sqlText(value)}`);
  const write = async (table: string, rows: readonly GrantRow[]): Promise<void> => {
    for (const row of rows.filter(isCopied)) {
      const values = Object.entries(row).map(([column, value]) => `${quotedName(column)} = ${literal(value)}`);
      await copy.run(`REPLACE INTO mysql.${table} SET ${values.join(', ')}`);
    }
  };
  for (const table of OBJECT_GRANTS) await write(table, tables.rowsOf(table));
  await copy.run('DELETE FROM mysql.password_history');
  await write('password_history', await source.records('SELECT * FROM mysql.password_history'));
  for (const { user, host, password_last_changed: changed } of tables.rowsOf('user').filter(isCopied)) {
    await copy.run(
      `UPDATE mysql.user SET password_last_changed = ${literal(changed)} WHERE user = ${literal(user)} AND host = ${literal(host)}`,
    );
  }
  await copy.run('FLUSH PRIVILEGES');
}
