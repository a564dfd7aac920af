/** Copies the accounts of a running server, in the way in which an import takes them from a dump. */
import { planAccounts } from '../import/accounts.ts';
import type { ByteSession } from '../import/byte-session.ts';
import { createAccounts } from '../import/create-accounts.ts';
import { readExisting } from '../import/existing.ts';
import { GrantTables, MYSQL_GRANT_TABLES } from '../import/grant-tables.ts';
import type { Report } from '../import/report.ts';

export async function readAccounts(session: ByteSession): Promise<GrantTables> {
  const tables = new GrantTables();
  // A password hash is not text in the character set of its column.
  await session.run('SET character_set_results = binary');
  for (const table of MYSQL_GRANT_TABLES) tables.set(table, await session.records(`SELECT * FROM mysql.${table}`));
  await session.run('SET NAMES utf8mb4');
  return tables;
}

/** Root and anonymous accounts are copied too, because stored code and later statements may name them. */
export async function copyAccounts(session: ByteSession, tables: GrantTables, report: Report): Promise<void> {
  const { hasAccount } = await readExisting(session);
  const plans = planAccounts(tables, hasAccount, report, () => false);
  await createAccounts(session, plans, tables.charset, report);
}
