/** Copies tables from a restored server into the running cluster, under other names. */
import { randomBytes } from 'node:crypto';
import type { Watched } from '../../backup/progress.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { readExisting } from '../accounts/existing.ts';
import { failedProof, hasPassed, type Proof, THE_BACKUP } from '../proof/proof.ts';
import { proveRestored } from '../proof/restored-tables.ts';
import { type ByteSession, refusalIn } from '../shared/byte-session.ts';
import {
  ANY_FOREIGN_KEY,
  type Definition,
  labelOf,
  listObjects,
  PLAIN_SESSION,
  qualified,
  readDefinitions,
  userSchemas,
} from '../shared/definitions.ts';
import { ConstraintNames, type RenamedTable, renamedTable } from '../shared/renamed-table.ts';
import { Report } from '../shared/report.ts';
import {
  columnsOf,
  copyHistograms,
  copyRows,
  prepareToRead,
  prepareToWrite,
  type RowCopy,
  requireLabels,
  sessionDefaultsOf,
} from '../shared/rows.ts';
import { dotted, type Move, movesOf, type TableChoice } from '../shared/table-choice.ts';
import { offsetOfRows } from '../shared/time-zones.ts';

/** With these settings, MySQL would refuse a table that was created without them, or add a column to it. */
const RULES_FOR_NEW_TABLES = ['innodb_strict_mode', 'sql_require_primary_key', 'sql_generate_invisible_primary_key'];

type OpenSession = () => Promise<ByteSession>;

type Copied = Readonly<{
  tables: readonly Readonly<{ from: string; to: string; rows: number }>[];
  leftOut: readonly string[];
  renamedConstraints: RenamedTable['renamed'];
  warnings: readonly string[];
  comparison: Proof;
}>;

export async function requireFree(cluster: ByteSession, moves: readonly Move[]): Promise<void> {
  const { hasTable } = await readExisting(cluster);
  const taken = moves.filter(({ to }) => hasTable(to.schema, to.name)).map(({ to }) => dotted(to));
  if (taken.length === 0) return;
  throw new PhxError('CONFIG_INVALID', `The cluster has ${taken.join(', ')} already.`, {
    hint: 'A restore never overwrites a table. Choose another name with --into.',
  });
}

/** The tables are filled and compared under temporary names, so that nobody takes a wrong one for the result. */
export async function copyTables(
  past: ByteSession,
  openCluster: OpenSession,
  choice: TableChoice,
  watched: Watched,
  acceptsDifferences = false,
): Promise<Copied> {
  const definitions = await readDefinitions(
    past,
    (await userSchemas(past)).filter((schema) => schema === choice.schema),
    // The server may lack the files of other tables, and showing a view opens its tables.
    ({ kind, name }) => kind === 'TABLE' && (choice.tables?.includes(name) ?? true),
  );
  const tables = new Map(definitions.filter(({ kind }) => kind === 'TABLE').map((table) => [table.name, table]));
  const moves = movesOf(choice, choice.tables ?? [...tables.keys()]);
  const missing =
    moves.length === 0
      ? [utf8Of(`${choice.schema}.*`)]
      : moves.filter(({ from }) => !tables.has(from.name)).map(({ from }) => dotted(from));
  if (missing.length > 0) {
    throw new PhxError('CONFIG_INVALID', `At the stop point there was no table ${missing.join(', ')}.`, {
      hint: 'Check the name. `phxsql log search --kind ddl` shows when tables were created and dropped.',
    });
  }
  const warned = new Report();
  for (const { from } of moves) await requireLabels(past, tables.get(from.name) as Definition, warned);
  using cluster = await openCluster();
  await prepareToCreate(cluster);
  await requireFree(cluster, moves);
  const { into } = choice;
  const [[charset = '', collation = ''] = []] =
    await past.rows(`SELECT DEFAULT_CHARACTER_SET_NAME, DEFAULT_COLLATION_NAME
    FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ${sqlText(choice.schema)}`);
  await cluster.run(`CREATE DATABASE IF NOT EXISTS ${quotedName(into.schema)} CHARSET ${charset} COLLATE ${collation}`);
  const prefix = `phxsql_restoring_${randomBytes(4).toString('hex')}`;
  const staged = moves.map((move, i) => ({ ...move, temporary: { schema: into.schema, name: `${prefix}_${i}` } }));
  const names = new ConstraintNames(
    await cluster.rows(`SELECT CONSTRAINT_TYPE, CONSTRAINT_NAME FROM information_schema.TABLE_CONSTRAINTS
      WHERE CONSTRAINT_SCHEMA = ${sqlText(into.schema)} AND CONSTRAINT_TYPE IN ('CHECK', 'FOREIGN KEY')`),
  );
  const jobs = staged.map((move) => ({
    ...move,
    ...renamedTable((tables.get(move.from.name) as Definition).sql, move, staged, names),
  }));
  const defaults = await sessionDefaultsOf(cluster);
  const copied: Copied['tables'][number][] = [];
  const rename = `RENAME TABLE ${jobs.map(({ temporary, to }) => `${qualified(temporary)} TO ${qualified(to)}`).join(', ')}`;
  const drop = `DROP TABLE IF EXISTS ${jobs.map(({ temporary }) => qualified(temporary)).join(', ')}`;
  let comparison: Proof;
  try {
    for (const { sql } of jobs) await cluster.run(sql);
    await Promise.all([prepareToRead(past, defaults), prepareToWrite(cluster, defaults)]);
    for (const { from, to, temporary, sql } of jobs) {
      const copy = { from, to: temporary, offset: offsetOfRows(sql, defaults.timeZone) };
      copied.push({ from: dotted(from), to: dotted(to), rows: await fill(past, cluster, copy, warned, watched) });
      await copyHistograms(past, cluster, from, temporary);
    }
    comparison = await proveRestored(past.login, cluster.login, jobs, watched);
    if (acceptsDifferences || hasPassed(comparison)) await cluster.run(rename);
  } catch (error) {
    await dropAll(openCluster, drop, watched);
    throw error;
  }
  const leftOut = (await listObjects(past, [choice.schema]))
    .filter(({ kind }) => choice.tables === null && kind !== 'TABLE')
    .map(labelOf);
  leftOut.push(...jobs.flatMap((job) => job.leftOut.map((name) => `foreign key ${name}`)));
  if (choice.tables !== null) leftOut.push(...(await triggersOf(past, choice)));
  if (!acceptsDifferences && !hasPassed(comparison)) {
    if (leftOut.length > 0) watched.say?.(`Left out: ${leftOut.join(', ')}.`);
    for (const warning of warned.warnings) watched.say?.(`warning: ${warning}`);
    const hint = `The tables are kept under temporary names. Accept them with the first statement, as --accept-differences would have done, or remove them with the second:\n  ${utf8Of(rename)};\n  ${utf8Of(drop)};`;
    throw failedProof(comparison, THE_BACKUP, hint);
  }
  return {
    tables: copied,
    leftOut,
    renamedConstraints: jobs.flatMap(({ renamed }) => renamed),
    warnings: warned.warnings,
    comparison,
  };
}

async function prepareToCreate(cluster: ByteSession): Promise<void> {
  await cluster.run(`${PLAIN_SESSION}, foreign_key_checks = 0 ${ANY_FOREIGN_KEY}`);
  // Root may set them only through this procedure, which refuses a variable that its MySQL is too old for.
  for (const name of RULES_FOR_NEW_TABLES)
    await cluster.run(`CALL mysql.phxsql_set_session('${name}', 'OFF')`).catch(refusalIn);
}

async function fill(
  past: ByteSession,
  cluster: ByteSession,
  { from, to, offset }: Pick<RowCopy, 'from' | 'to' | 'offset'>,
  warned: Report,
  { signal, onProgress }: Watched,
): Promise<number> {
  const [[size] = []] = await past.rows(`SELECT DATA_LENGTH FROM information_schema.TABLES
    WHERE TABLE_SCHEMA = ${sqlText(from.schema)} AND TABLE_NAME = ${sqlText(from.name)}`);
  let doneBytes = 0;
  return await copyRows(past, cluster, {
    from,
    to,
    offset,
    columns: await columnsOf(past, from),
    onInsert: (bytes, warnings) => {
      signal?.throwIfAborted();
      warned.mysqlWarned(warnings, null, dotted(from));
      doneBytes += bytes;
      onProgress?.({ stage: `copying ${dotted(from)}`, doneBytes, totalBytes: Math.max(doneBytes, Number(size)) });
    },
  });
}

async function triggersOf(past: ByteSession, { schema, tables }: TableChoice): Promise<readonly string[]> {
  const rows = await past.rows(`SELECT TRIGGER_NAME, EVENT_OBJECT_TABLE FROM information_schema.TRIGGERS
    WHERE TRIGGER_SCHEMA = ${sqlText(schema)} ORDER BY 1`);
  return rows.filter(([, table = '']) => tables?.includes(table)).map(([name]) => utf8Of(`trigger ${schema}.${name}`));
}

/** It opens a new session, because the old one may have ended with its master. */
async function dropAll(openCluster: OpenSession, sql: string, watched: Watched): Promise<void> {
  try {
    using cluster = await openCluster();
    await cluster.run(sql);
  } catch (error) {
    watched.say?.(`warning: cannot remove the unfinished tables (${reasonOf(error)}). Run: ${utf8Of(sql)}`);
  }
}
