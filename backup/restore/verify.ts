/** Proves a backup by restoring it into a scratch directory and checking every table. */

import { reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { countOf } from '../../base/text/wording.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { OfflineServer } from '../../mysqld/host/offline-server.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { findEncrypted } from '../../mysqld/objects/encrypted-tables.ts';
import type { Replayed } from '../archive/replay.ts';
import type { Watched } from '../progress.ts';
import type { RestorePlan } from './plan.ts';
import { withScratchRestore } from './scratch-restore.ts';

export type TableProblem = Readonly<{ table: string; problem: string }>;
export type Verified = Readonly<{
  replayed: Replayed;
  tables: number;
  problems: readonly TableProblem[];
  encrypted: readonly string[];
}>;

/** CLONE copies only InnoDB tables, and the cluster allows no others outside MySQL's own schemas. */
const TABLES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM information_schema.TABLES
  WHERE TABLE_TYPE = 'BASE TABLE' AND ENGINE = 'InnoDB' ORDER BY 1, 2`;

export async function verifyBackup(
  plan: RestorePlan,
  install: MysqlInstall,
  scratchDir: string,
  watched: Watched,
): Promise<Verified> {
  return await withScratchRestore(plan, install, scratchDir, watched, async (server, replayed) => ({
    replayed,
    encrypted: await findEncrypted((sql) => server.query(sql)),
    ...(await checkTables(server, watched)),
  }));
}

/** CHECK TABLE reads every page of every index, and compares the number of entries in the indexes. */
async function checkTables(
  server: OfflineServer,
  { signal, say }: Watched,
): Promise<Pick<Verified, 'tables' | 'problems'>> {
  const quoted = (name: unknown): string => quotedName(String(name));
  const tables = (await server.query(TABLES_SQL)).map(({ s, t }) => `${quoted(s)}.${quoted(t)}`);
  say?.(`Checking ${countOf(tables.length, 'table')}.`);
  const problems: TableProblem[] = [];
  for (const [index, table] of tables.entries()) {
    signal?.throwIfAborted();
    try {
      const rows = await server.query(`CHECK TABLE ${table}`);
      if (rows.at(-1)?.['Msg_text'] === 'OK' && !rows.some((row) => /^error$/i.test(String(row['Msg_type'])))) continue;
      problems.push({ table, problem: rows.map((row) => row['Msg_text']).join('; ') });
    } catch (error) {
      if (sqlErrno(error) !== null) {
        problems.push({ table, problem: reasonOf(error) });
        continue;
      }
      // InnoDB ends the server when it reads a damaged page.
      problems.push({ table, problem: 'mysqld crashed while it read this table, so later tables were not checked' });
      return { tables: index + 1, problems };
    }
  }
  return { tables: tables.length, problems };
}
