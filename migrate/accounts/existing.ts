/** What a cluster has before an import. Each character of a name is one byte. */

import { utf8Of } from '../../mysql/sql/token-edits.ts';
import type { ByteSession } from '../shared/byte-session.ts';
import { IS_UNFINISHED } from './accounts.ts';

export type Existing = Readonly<{
  hasAccount: (user: string, host: string) => boolean;
  hasSchema: (database: string) => boolean;
  /** Without `table`, it tells whether the database has any table. */
  hasTable: (database: string, table?: string) => boolean;
}>;

export const NEW_CLUSTER: Existing = {
  hasAccount: (user, host) => user === 'root' && host === '%',
  hasSchema: () => false,
  hasTable: () => false,
};

/** An account that an interrupted import has left does not count. */
export async function readExisting(session: ByteSession): Promise<Existing> {
  const [[lowerCase] = []] = await session.rows('SELECT @@lower_case_table_names');
  const key = (...names: readonly string[]): string => names.join('\0');
  const tableKey = (...names: readonly string[]): string =>
    lowerCase === '0' ? key(...names) : utf8Of(key(...names)).toLowerCase();
  const schemas = await session.rows('SELECT schema_name FROM information_schema.schemata');
  const tables = await session.rows('SELECT table_schema, table_name FROM information_schema.tables');
  const accounts = await session.rows(`SELECT user, host FROM mysql.user WHERE NOT ${IS_UNFINISHED}`);
  const schemaKeys = new Set(schemas.map((row) => tableKey(...row)));
  const tableKeys = new Set(tables.flatMap((row) => [tableKey(...row), tableKey(...row.slice(0, 1))]));
  const accountKeys = new Set(accounts.map((row) => key(...row)));
  return {
    hasAccount: (user, host) => accountKeys.has(key(user, host.toLowerCase())),
    hasSchema: (database) => schemaKeys.has(tableKey(database)),
    hasTable: (database, table) => tableKeys.has(table === undefined ? tableKey(database) : tableKey(database, table)),
  };
}
