/** Proves a backup by restoring it into a scratch directory and checking every table. */

import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { countOf } from '../../base/text/wording.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { findEncrypted } from '../../mysqld/objects/encrypted-tables.ts';
import type { Replayed } from '../archive/replay.ts';
import { faultsInBackup } from '../faults.ts';
import type { Watched } from '../progress.ts';
import type { RestorePlan } from './plan.ts';
import { noProof, planProof, proveReplay, type ReplayProof } from './replay-proof.ts';
import { withScratchRestore } from './scratch-restore.ts';
import { sumTables, type TableProblem, type TableSums } from './table-sums.ts';

export type Verified = Readonly<{
  replayed: Replayed;
  tables: number;
  problems: readonly TableProblem[];
  encrypted: readonly string[];
  proof: ReplayProof;
}>;

/** MySQL's own tables of other engines hold logs and counters. */
const TABLES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, ENGINE AS engine FROM information_schema.TABLES
  WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA <> 'performance_schema' AND (TABLE_SCHEMA <> 'mysql' OR ENGINE = 'InnoDB')
  ORDER BY 1, 2`;

/** With `compares`, it also restores the previous backup, when the first copy has been removed (replay-proof.ts). */
export async function verifyBackup(
  plan: RestorePlan,
  install: MysqlInstall,
  scratchDir: string,
  watched: Watched,
  compares = true,
): Promise<Verified> {
  const earlier = compares ? await planProof(plan, watched) : 'The comparison was turned off.';
  let expected: TableSums = new Map();
  const readBackup = async (server: OfflineServer): Promise<void> => {
    if (typeof earlier === 'string') return;
    watched.say?.('Reading the rows of the backup.');
    expected = await sumTables(server, watched.signal).catch((cause: unknown) => {
      watched.signal?.throwIfAborted();
      throw new PhxError('STORE_CORRUPT', `mysqld crashed while it read backup ${plan.backup.manifest.id}.`, {
        cause,
        hint: 'Run the command with --no-compare to find the damaged table.',
      });
    });
  };
  const checked = await withScratchRestore(
    plan,
    install,
    scratchDir,
    { ...watched, readBackup },
    async (server, replayed) => ({
      replayed,
      encrypted: await findEncrypted((sql) => server.query(sql)),
      ...(await checkTables(server, watched)),
    }),
  );
  const later = { sums: expected, faults: faultsInBackup(plan.faults, plan.backup.manifest) };
  const proof =
    typeof earlier === 'string' ? noProof(earlier) : await proveReplay(earlier, later, install, scratchDir, watched);
  return { ...checked, proof };
}

/** CHECK TABLE reads every page of every index, and compares the number of entries in the indexes. */
async function checkTables(
  server: OfflineServer,
  { signal, say }: Watched,
): Promise<Pick<Verified, 'tables' | 'problems'>> {
  const quoted = (name: unknown): string => quotedName(String(name));
  const tables = (await server.query(TABLES_SQL)).map(({ s, t, engine }) => ({
    table: `${quoted(s)}.${quoted(t)}`,
    engine,
  }));
  say?.(`Checking ${countOf(tables.length, 'table')}.`);
  const problems: TableProblem[] = [];
  for (const [index, { table, engine }] of tables.entries()) {
    signal?.throwIfAborted();
    if (engine !== 'InnoDB') {
      problems.push({ table, problem: `its engine is ${engine}, although a cluster has only InnoDB tables` });
      continue;
    }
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
