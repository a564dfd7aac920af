/** Runs a dump against the cluster, or only reads it. */
import { PhxError } from '../../base/errors.ts';
import { type AccountPlan, accountLabel, planAccounts } from './accounts.ts';
import type { DumpFile } from './dump-file.ts';
import { type Existing, isSystemSchema, Planner } from './planner.ts';
import { Report } from './report.ts';
import { statementsOf } from './statements.ts';
import type { Target } from './target.ts';

/** V8's strings end at 512 MiB. */
const STATEMENT_BYTES_MAX = 500 << 20;
const NEW_CLUSTER: Existing = { hasAccount: (user, host) => user === 'root' && host === '%', hasTable: () => false };

export type Dump = Pick<DumpFile, 'name' | 'size' | 'read'>;
export type ImportOptions = Readonly<{
  /** The database for a dump that names none. */
  database: string | null;
  replace: boolean;
  onProgress: (phase: 'checking' | 'loading') => void;
}>;

type Setting = ImportOptions & Readonly<{ existing: Existing; statementBytesMax: number }>;

/** Reports what an import into a new cluster would do. */
export async function checkDump(dump: Dump, options: ImportOptions): Promise<Report> {
  const setting = { ...options, existing: NEW_CLUSTER, statementBytesMax: STATEMENT_BYTES_MAX };
  const { report, accounts } = await readDump(dump, setting, () => options.onProgress('checking'));
  for (const { label } of accounts) report.note('accountsCreated', label);
  return report;
}

/** A file is read twice, so that a damaged one is refused before it has dropped any table. */
export async function importDump(dump: Dump, target: Target, options: ImportOptions): Promise<Report> {
  const statementBytesMax = Math.min(await target.statementBytesMax(), STATEMENT_BYTES_MAX);
  const setting = { ...options, existing: await target.existing(), statementBytesMax };
  if (dump.size !== null) {
    await readDump(dump, setting, () => options.onProgress('checking')).catch(adding('Nothing was imported.'));
  }
  const load = async (): Promise<Report> => {
    if (options.database !== null) {
      const name = `\`${bytesOf(options.database).replaceAll('`', '``')}\``;
      if (!isSystemSchema(options.database)) await target.run(`CREATE DATABASE IF NOT EXISTS ${name}`);
      await target.run(`USE ${name}`);
    }
    const { report, accounts, charset } = await readDump(dump, setting, async (sql, line) => {
      await target.run(sql.toString('latin1')).catch((error: PhxError) => {
        throw new PhxError(error.code, `Line ${line} of ${dump.name} failed. ${error.message}`);
      });
      options.onProgress('loading');
    });
    // A dump may have turned autocommit off.
    await target.run('COMMIT');
    await target.createAccounts(accounts, charset, report);
    return report;
  };
  return load().catch(adding('The dump may be partly imported. Add --replace when you import it again.'));
}

const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

const adding =
  (sentence: string) =>
  (error: unknown): never => {
    if (!(error instanceof PhxError)) throw error;
    throw new PhxError(error.code, error.message, { hint: [error.hint ?? [], sentence].flat().join(' ') });
  };

async function readDump(
  dump: Dump,
  { database, replace, existing, statementBytesMax }: Setting,
  run: (sql: Buffer, line: number) => Promise<void> | void,
): Promise<Readonly<{ report: Report; accounts: readonly AccountPlan[]; charset: string }>> {
  const report = new Report();
  const planner = new Planner({ database: database === null ? null : bytesOf(database), existing, replace, report });
  let isEmpty = true;
  for await (const statement of statementsOf(dump.read(), { mode: () => planner.mode, statementBytesMax })) {
    const sql = planner.plan(statement);
    if (sql !== null) await run(sql, statement.line);
    isEmpty = false;
  }
  if (isEmpty) throw new PhxError('CONFIG_INVALID', `${dump.name} holds no SQL statement.`);
  const accounts = planAccounts(planner.grantTables, existing.hasAccount, report);
  const created = new Set(accounts.map(({ label }) => label));
  for (const [user, host] of planner.definers.values()) {
    const label = accountLabel(user, host);
    if (created.has(label) || existing.hasAccount(user, host)) continue;
    report.warn(`Create the account ${label}. The views, triggers, routines or events that it defines need it.`);
  }
  return { report, accounts, charset: planner.grantTables.charset };
}
