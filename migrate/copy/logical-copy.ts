/** Builds a data directory from a consistent snapshot of a running server, with SQL alone and several sessions at once. */
import type { ConnectionOptions } from 'mysql2/promise';
import type { Watched } from '../../backup/progress.ts';
import { PhxError } from '../../base/errors.ts';
import { silentLogger } from '../../base/ports.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { countOf } from '../../base/text/wording.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { TIME_ZONE_TABLES } from '../../mysqld/accounts/accounts.ts';
import type { Fault } from '../../mysqld/datadir/adoption.ts';
import { type InitialiseOptions, initialiseArgs, initialiseDatadir } from '../../mysqld/host/offline/datadir.ts';
import { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { installComponents, NO_SERVER_SETTINGS } from '../../mysqld/objects/server-objects.ts';
import { ddlArgs } from '../../mysqld/settings/statement-settings.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { copyAccountsExactly } from '../accounts/server-accounts.ts';
import { LogicalProof } from '../proof/logical-proof.ts';
import type { Proof } from '../proof/proof.ts';
import { ByteSession, Refusal } from '../shared/byte-session.ts';
import {
  ANY_FOREIGN_KEY,
  createDefinitions,
  type Definition,
  isReadOnly,
  labelOf,
  portableTable,
  qualified,
  withoutCounter,
} from '../shared/definitions.ts';
import { Report } from '../shared/report.ts';
import {
  columnsOf,
  copyHistograms,
  copyRows,
  partsOf,
  prepareToRead,
  prepareToWrite,
  type RowCopy,
  requireLabels,
  type SessionDefaults,
  sessionDefaultsOf,
  type TableName,
} from '../shared/rows.ts';
import { offsetOfRows } from '../shared/time-zones.ts';
import { copyServerExtras } from './server-extras.ts';
import { creationTimes, type Snapshot, takeSnapshot } from './snapshot.ts';
import { UNSYNCED_ARGS } from './trial-server.ts';

const SESSIONS = 4;
const PART_BYTES = 64 * 1024 * 1024;
/** Secondary indexes are filled in random order, which is slow with MySQL's default. */
const BUFFER_POOL = '512M';
/** A table that is gone, lacks a column, or was rebuilt since the snapshot began gives one of these errors. */
const TABLE_HAS_CHANGED: ReadonlySet<number> = new Set([1049, 1054, 1146, 1412]);

export type LogicalCopy = Pick<InitialiseOptions, 'install' | 'datadir' | 'agentAccount' | 'syncAccount' | 'settings'> &
  Pick<Watched, 'onProgress'> &
  Readonly<{
    source: ConnectionOptions;
    partialRevokes: boolean;
    say: (line: string) => void;
    /** Makes the error for objects that this MySQL cannot create. */
    refusal: (faults: readonly Fault[]) => PhxError;
  }>;

/** `bytes` is the source's estimate for this part of the table. */
type Part<Table extends TableName> = Omit<RowCopy, 'onInsert'> & Readonly<{ from: Table; bytes: number }>;
type Pair = Readonly<{ reader: ByteSession; writer: ByteSession }>;

/** The data has the snapshot's GTIDs afterwards, and its server is stopped. `report` says what did not arrive whole. */
export async function copyLogically(options: LogicalCopy): Promise<Readonly<{ report: Report; comparison: Proof }>> {
  const { install, datadir, say } = options;
  await initialiseDatadir({ ...options, templateDir: null, log: silentLogger });
  const server = await startServer(options);
  using sessions = new DisposableStack();
  try {
    await installComponents((sql) => server.query(sql), NO_SERVER_SETTINGS, install.version);
    const [toSource, toCopy] = [
      async () => sessions.use(await ByteSession.open('the source', options.source)),
      async () => sessions.use(await ByteSession.open('the copy', server.login)),
    ];
    const [control, admin] = [await toSource(), await toCopy()];
    await admin.run(`SET innodb_strict_mode = OFF, sql_require_primary_key = OFF ${ANY_FOREIGN_KEY}`);
    const defaults = await sessionDefaultsOf(control);
    const pairs: Pair[] = [];
    for (let i = 0; i < SESSIONS; i += 1)
      pairs.push(await prepared({ reader: await toSource(), writer: await toCopy() }, defaults));
    const proof = sessions.use(new LogicalProof());
    await proof.connect(options.source, SESSIONS);
    const snapshot = await takeSnapshot(
      control,
      pairs.map(({ reader }) => reader) as [ByteSession],
      () => proof.joinSnapshot(),
      say,
    );
    await prepareToRead(control, defaults);
    const report = new Report();
    const check = (table: Definition): Promise<void> => requireUnchanged(control, table, snapshot);
    // An event, or a later statement of the source, may name a time zone.
    const zones = TIME_ZONE_TABLES.map((name) => ({ schema: 'mysql', name }));
    await copyParts(await planParts(control, admin, zones, () => null), pairs, async () => {}, report, {});
    await copyServerExtras(control, admin, report);
    const plan = (some: readonly Definition[]): Promise<readonly Part<Definition>[]> =>
      planParts(
        control,
        admin,
        some.filter(({ kind }) => kind === 'TABLE'),
        ({ sql }) => offsetOfRows(sql, defaults.timeZone),
      );
    const { early = [], late = [] } = await stopwordsFirst(admin, snapshot);
    await create(admin, early, options);
    await copyParts(await plan(early), pairs, check, report, {});
    const triggers = await createAllButTriggers(admin, late, options);
    const tables = snapshot.definitions.filter(({ kind }) => kind === 'TABLE');
    for (const table of tables) await requireLabels(control, table, report);
    const parts = await plan(late);
    await requireFreeDisk(
      datadir,
      parts.reduce((sum, { bytes }) => sum + bytes, 0),
      'the copy',
    );
    say(`copying ${countOf(tables.length, 'table')} in ${SESSIONS} sessions`);
    await copyParts(parts, pairs, check, report, options);
    await create(admin, triggers, options);
    for (const table of tables) await copyHistograms(control, admin, table, table);
    await copyAccountsExactly(control, admin, snapshot.accounts, report);
    for (const { name } of snapshot.definitions.filter(isReadOnly))
      await admin.run(`ALTER DATABASE ${quotedName(name)} READ ONLY = 1`);
    say('comparing the copy with the source');
    const comparison = await proof.prove(server.login, tables, (table) => check(table).then(() => false, isOfDdl));
    await admin.run(`SET GLOBAL gtid_purged = ${sqlText(snapshot.gtidSet.toString())}`);
    await admin.run('ALTER INSTANCE ENABLE INNODB REDO_LOG');
    sessions.dispose();
    await server.stop();
    return { report, comparison };
  } finally {
    await server.kill();
  }
}

async function startServer({
  install,
  datadir,
  agentAccount,
  settings = {},
  partialRevokes,
}: LogicalCopy): Promise<OfflineServer> {
  const args = [
    ...UNSYNCED_ARGS,
    '--gtid-mode=ON',
    '--enforce-gtid-consistency=ON',
    `--partial-revokes=${partialRevokes ? 'ON' : 'OFF'}`,
    `--innodb-buffer-pool-size=${settings['innodb_buffer_pool_size'] ?? BUFFER_POOL}`,
    '--innodb-buffer-pool-dump-at-shutdown=OFF',
    ...ddlArgs(settings),
    // The source's rows arrive by their positions, so a table must not gain a column here.
    '--loose-sql-generate-invisible-primary-key=OFF',
    '--max-allowed-packet=1G',
    // Some sessions are idle for as long as the rows take.
    '--wait-timeout=2147483',
    ...initialiseArgs(settings),
  ];
  const server = await OfflineServer.start({ install, datadir, args, clock: systemClock, account: agentAccount });
  // An interrupted copy begins again, so it needs no crash recovery.
  await server.query('ALTER INSTANCE DISABLE INNODB REDO_LOG');
  return server;
}

async function prepared(pair: Pair, defaults: SessionDefaults): Promise<Pair> {
  await prepareToRead(pair.reader, defaults);
  await pair.reader.run('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ');
  await prepareToWrite(pair.writer, defaults);
  return pair;
}

/** A FULLTEXT index reads its stopwords when it is created, so their table must have its rows by then. */
async function stopwordsFirst(
  admin: ByteSession,
  { definitions }: Snapshot,
): Promise<Partial<Record<'early' | 'late', readonly Definition[]>>> {
  const [stopwords = []] = await admin.rows(
    'SELECT @@innodb_ft_server_stopword_table, @@innodb_ft_user_stopword_table',
  );
  return Object.groupBy(definitions, ({ kind, schema, name }) =>
    kind === 'DATABASE' || kind === 'TABLESPACE' || (kind === 'TABLE' && stopwords.includes(`${schema}/${name}`))
      ? 'early'
      : 'late',
  );
}

/** Returns the triggers, which must not fire for the copied rows. They are tried too, so that no fault shows only later. */
async function createAllButTriggers(
  admin: ByteSession,
  definitions: readonly Definition[],
  options: LogicalCopy,
): Promise<readonly Definition[]> {
  await create(admin, definitions, options);
  const triggers = definitions.filter(({ kind }) => kind === 'TRIGGER');
  for (const trigger of triggers) await admin.run(`DROP TRIGGER ${qualified(trigger)}`);
  return triggers;
}

async function create(
  admin: ByteSession,
  definitions: readonly Definition[],
  { install, refusal }: LogicalCopy,
): Promise<void> {
  const faults = (await createDefinitions(admin, definitions)).map((failure) => ({
    what: `MySQL ${install.version} cannot create the ${labelOf(failure.definition)} (${failure.refusal.message})`,
    todo: 'change or drop it on the source',
  }));
  if (faults.length > 0) throw refusal(faults);
}

/** The largest parts come first. */
async function planParts<Table extends TableName>(
  control: ByteSession,
  admin: ByteSession,
  tables: readonly Table[],
  offsetOf: (table: Table) => RowCopy['offset'],
): Promise<readonly Part<Table>[]> {
  if (tables.length === 0) return [];
  const sizes = await control.rows('SELECT TABLE_SCHEMA, TABLE_NAME, DATA_LENGTH FROM information_schema.TABLES');
  const bytesOf = new Map(sizes.map(([schema = '', name = '', bytes]) => [qualified({ schema, name }), Number(bytes)]));
  const parts: Part<Table>[] = [];
  for (const table of tables) {
    const bytes = bytesOf.get(qualified(table)) ?? 0;
    const columns = await columnsOf(admin, table);
    const offset = offsetOf(table);
    const wheres = await partsOf(control, table, Math.ceil(bytes / PART_BYTES));
    for (const where of wheres)
      parts.push({ from: table, to: table, columns, where, offset, bytes: bytes / wheres.length });
  }
  return parts.sort((a, b) => b.bytes - a.bytes);
}

async function copyParts<Table extends TableName>(
  parts: readonly Part<Table>[],
  pairs: readonly Pair[],
  check: (table: Table) => Promise<void>,
  report: Report,
  { onProgress }: Pick<LogicalCopy, 'onProgress'>,
): Promise<void> {
  const totalBytes = Math.round(parts.reduce((sum, { bytes }) => sum + bytes, 0));
  const waiting = parts.values();
  let doneBytes = 0;
  const work = async ({ reader, writer }: Pair): Promise<void> => {
    // Going back to the savepoint releases a table's lock, so the source's DDL waits only while that table is read.
    await reader.run('SAVEPOINT phxsql');
    for (const part of waiting) {
      let left = part.bytes;
      const advance = (bytes: number): void => {
        doneBytes += Math.min(left, bytes);
        left -= Math.min(left, bytes);
        onProgress?.({ stage: 'copying the rows', doneBytes: Math.round(doneBytes), totalBytes });
      };
      const onInsert: RowCopy['onInsert'] = (bytes, warnings) => {
        report.mysqlWarned(warnings, null, utf8Of(`${part.from.schema}.${part.from.name}`));
        advance(bytes);
      };
      await copyRows(reader, writer, { ...part, onInsert }).catch((error: unknown) => {
        if (!(error instanceof PhxError) || error.code === 'UNAVAILABLE') throw error;
        if (error instanceof Refusal && TABLE_HAS_CHANGED.has(error.errno)) throw changed(part.from);
        throw new PhxError('MYSQL_UNSUITABLE', `Cannot copy ${utf8Of(qualified(part.from))}. ${error.message}`);
      });
      await check(part.from);
      await reader.run('ROLLBACK TO SAVEPOINT phxsql');
      advance(left);
    }
  };
  await Promise.all(pairs.map(work));
}

/** The reader still holds the table's lock, so this is the table whose rows it has read. */
async function requireUnchanged(control: ByteSession, definition: Definition, { created }: Snapshot): Promise<void> {
  const name = qualified(definition);
  const [[, sql = ''] = []] = await control.rows(`SHOW CREATE TABLE ${name}`);
  const now = await creationTimes(
    control,
    `TABLE_SCHEMA = ${sqlText(definition.schema)} AND TABLE_NAME = ${sqlText(definition.name)}`,
  );
  if (
    withoutCounter(await portableTable(control, name, sql)) !== withoutCounter(definition.sql) ||
    now.get(name) !== created.get(name)
  )
    throw changed(definition);
}

/** Takes an error of requireUnchanged. */
const isOfDdl = (error: unknown): boolean =>
  error instanceof Refusal
    ? TABLE_HAS_CHANGED.has(error.errno)
    : error instanceof PhxError && error.code === 'MYSQL_UNSUITABLE';

const changed = (table: TableName): PhxError =>
  new PhxError('MYSQL_UNSUITABLE', `DDL has changed ${utf8Of(qualified(table))} on the source before it was copied.`, {
    hint: 'Run the command again, and pause DDL on the source until the copy is done.',
  });
