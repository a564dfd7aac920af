/** Copies tables from a restored server into the running cluster, under other names. */
import { randomBytes } from 'node:crypto';
import type { Watched } from '../../backup/progress.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { ByteSession } from '../import/byte-session.ts';
import { readExisting } from '../import/existing.ts';
import { Report } from '../import/report.ts';
import { quoted, shown } from '../import/tokens.ts';
import {
  type Definition,
  labelOf,
  listObjects,
  PLAIN_SESSION,
  qualified,
  readDefinitions,
  userSchemas,
} from './definitions.ts';
import { renamedTable } from './renamed-table.ts';
import { columnsOf, copyRows, prepareToRead, prepareToWrite, requireLabels, type TableName } from './rows.ts';
import { dotted, type Move, movesOf, type TableChoice } from './table-choice.ts';

type OpenSession = () => Promise<ByteSession>;

type Copied = Readonly<{
  tables: readonly Readonly<{ from: string; to: string; rows: number }>[];
  leftOut: readonly string[];
  warnings: readonly string[];
}>;

export async function requireFree(cluster: ByteSession, moves: readonly Move[]): Promise<void> {
  const { hasTable } = await readExisting(cluster);
  const taken = moves.filter(({ to }) => hasTable(to.schema, to.name)).map(({ to }) => dotted(to));
  if (taken.length === 0) return;
  throw new PhxError('CONFIG_INVALID', `The cluster has ${taken.join(', ')} already.`, {
    hint: 'A restore never overwrites a table. Choose another name with --into.',
  });
}

/** The tables are filled under temporary names, so that nobody takes an incomplete one for the result. */
export async function copyTables(
  past: ByteSession,
  openCluster: OpenSession,
  choice: TableChoice,
  watched: Watched,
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
      ? [shown(`${choice.schema}.*`)]
      : moves.filter(({ from }) => !tables.has(from.name)).map(({ from }) => dotted(from));
  if (missing.length > 0) {
    throw new PhxError('CONFIG_INVALID', `At the stop point there was no table ${missing.join(', ')}.`, {
      hint: 'Check the name. `phxsql log search --kind ddl` shows when tables were created and dropped.',
    });
  }
  const warned = new Report();
  for (const { from } of moves) await requireLabels(past, tables.get(from.name) as Definition, warned);
  using cluster = await openCluster();
  await cluster.run(PLAIN_SESSION);
  await requireFree(cluster, moves);
  const { into } = choice;
  // Only a new schema, or one that has lost all its tables, is sure to have none of the constraints' names.
  const keepsNames = into.name === null && !(await readExisting(cluster)).hasTable(into.schema);
  const [[charset = '', collation = ''] = []] =
    await past.rows(`SELECT DEFAULT_CHARACTER_SET_NAME, DEFAULT_COLLATION_NAME
    FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ${sqlText(choice.schema)}`);
  await cluster.run(`CREATE DATABASE IF NOT EXISTS ${quoted(into.schema)} CHARSET ${charset} COLLATE ${collation}`);
  const prefix = `phxsql_restoring_${randomBytes(4).toString('hex')}`;
  const jobs = moves.map((move, i) => {
    const temporary = { schema: into.schema, name: `${prefix}_${i}` };
    return {
      ...move,
      temporary,
      ...renamedTable((tables.get(move.from.name) as Definition).sql, temporary, keepsNames),
    };
  });
  const copied: Copied['tables'][number][] = [];
  try {
    for (const { sql } of jobs) await cluster.run(sql);
    await Promise.all([prepareToRead(past), prepareToWrite(cluster)]);
    for (const { from, to, temporary } of jobs) {
      copied.push({
        from: dotted(from),
        to: dotted(to),
        rows: await fill(past, cluster, from, temporary, warned, watched),
      });
    }
    await cluster.run(
      `RENAME TABLE ${jobs.map(({ temporary, to }) => `${qualified(temporary)} TO ${qualified(to)}`).join(', ')}`,
    );
  } catch (error) {
    await dropAll(
      openCluster,
      jobs.map(({ temporary }) => temporary),
      watched,
    );
    throw error;
  }
  // A foreign key to a live table would refuse or follow the application's deletes.
  const leftOut = (await listObjects(past, [choice.schema]))
    .filter(({ kind }) => choice.tables === null && kind !== 'TABLE')
    .map(labelOf);
  await cluster.run(`USE ${quoted(into.schema)}`);
  for (const { to, foreignKeys } of jobs) {
    for (const { name, parent, sql } of foreignKeys) {
      if (keepsNames && jobs.some(({ from }) => from.name === parent))
        await cluster.run(`ALTER TABLE ${qualified(to)} ADD ${sql}`);
      else leftOut.push(shown(`foreign key ${name}`));
    }
  }
  return {
    tables: copied,
    leftOut: [...leftOut, ...(choice.tables === null ? [] : await triggersOf(past, choice))],
    warnings: warned.warnings,
  };
}

async function fill(
  past: ByteSession,
  cluster: ByteSession,
  from: TableName,
  to: TableName,
  warned: Report,
  { signal, onProgress }: Watched,
): Promise<number> {
  const [[size] = []] = await past.rows(`SELECT DATA_LENGTH FROM information_schema.TABLES
    WHERE TABLE_SCHEMA = ${sqlText(from.schema)} AND TABLE_NAME = ${sqlText(from.name)}`);
  let doneBytes = 0;
  return await copyRows(past, cluster, {
    from,
    to,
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
  return rows.filter(([, table = '']) => tables?.includes(table)).map(([name]) => shown(`trigger ${schema}.${name}`));
}

/** It opens a new session, because the old one may have ended with its master. */
async function dropAll(openCluster: OpenSession, tables: readonly TableName[], watched: Watched): Promise<void> {
  const sql = `DROP TABLE IF EXISTS ${tables.map(qualified).join(', ')}`;
  try {
    using cluster = await openCluster();
    await cluster.run(sql);
  } catch (error) {
    watched.say?.(`warning: cannot remove the unfinished tables (${reasonOf(error)}). Run: ${shown(sql)}`);
  }
}
