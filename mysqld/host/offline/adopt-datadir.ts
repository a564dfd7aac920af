/** Turns the data directory of an existing MySQL server into that of a cluster's first node. */
import { mkdir, mkdtemp, readdir, readFile, rename, rm, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import type { Clock } from '../../../base/ports.ts';
import {
  exists,
  isMissing,
  makePrivateDirectory,
  readIfThere,
  removeDurably,
  syncDirectory,
  writeDurably,
} from '../../../base/system/durable-file.ts';
import { BinlogFileScanner } from '../../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { HAS_PARTIAL_REVOKES } from '../../accounts/partial-revokes.ts';
import {
  type Fault,
  FOREIGN_TABLES_SQL,
  findRevocations,
  GTID_TODO,
  type ServerFacts,
  serverFaults,
  versionFault,
} from '../../datadir/adoption.ts';
import { EVENTS_SQL } from '../../objects/event-states.ts';
import { pauseAmong, RESUME_COMMAND } from '../../objects/paused-events.ts';
import type { UserSettings } from '../../settings/my-cnf.ts';
import { sqlText } from '../../sql-text.ts';
import { type Adopted, type AdoptedFile, adoptedFileOf, type Index } from '../files/adopted-file.ts';
import { readBinlogFile, readBinlogIndex } from '../files/binlog-files.ts';
import { nodePaths } from '../files/node-paths.ts';
import { lockHolders } from '../mysqld-process.ts';
import { type DatadirAccount, identifiedAs, initialiseArgs, internalAccountStatements } from './datadir.ts';
import { OfflineServer } from './offline-server.ts';

/** The name of the binlog that mysqld writes during the adoption. It is removed afterwards. */
const OWN_BINLOG = 'phxsql_adopt';
const ER_NONEXISTING_GRANT = 1141;

export type AdoptOptions = Readonly<{
  install: MysqlInstall;
  /** The data directory of the stopped server. It is moved, not copied. */
  datadir: string;
  /** The directory of the node that the server becomes. */
  nodeDir: string;
  /** The path of the binlog index, if that is outside the data directory. */
  binlogIndex: string | null;
  agentAccount: DatadirAccount;
  syncAccount: DatadirAccount;
  settings: UserSettings;
  /** The cluster is to run with partial_revokes ON even if the server has no partial revoke. */
  partialRevokes?: boolean;
  /** It is called when the checks have passed, and may throw to call the work off. */
  beforeFirstChange?: () => void;
  clock: Clock;
  say: (line: string) => void;
}>;

/**
 * The steps are:
 *   1. Check that the server is stopped, and check its files, its version and its last binlog.
 *   2. Start it without network, and check its tables, GTIDs, XA transactions and replication channels.
 *   3. Create the cluster's accounts, and revoke from the others what could bypass the log.
 *   4. Stop it, write adopted.json, set its binlogs aside, and move the data to NODE/mysql.
 *
 * Every refusal comes before the first change, and an interrupted run can be repeated. Step 3 is logged, so the server
 * has transactions that no other has. An empty node therefore never looks up to date beside it (docs/SCHEDULES.md 11).
 * @throws PhxError DIR_IN_USE, DIR_FOREIGN, MYSQL_UNSUITABLE, BINLOG_ENCRYPTED, TIMEOUT
 */
export async function adoptDatadir(options: AdoptOptions): Promise<Adopted> {
  const { install, datadir, nodeDir, clock, say } = options;
  await refuseRunning(datadir);
  await refuseForeign(options);
  const begun = await readIfThere(adoptedFileOf(nodeDir));
  if (begun !== null) return move(JSON.parse(begun) as AdoptedFile, options);
  const wrong = versionFault(await dataVersion(datadir), install.version);
  if (wrong !== null) throw refusal(datadir, [wrong]);
  const index = await indexOf(options);
  say(`reading the last binlog of ${datadir}`);
  const logged = await loggedGtids(index, datadir);
  say('starting the server without network, to check it');
  let adopted: Adopted;
  try {
    await using server = await OfflineServer.start({ install, datadir, clock, args: startArgs(options) });
    const faults = serverFaults(await factsOf(server, logged));
    if (faults.length > 0) throw refusal(datadir, faults);
    adopted = await changeAccounts(server, options);
    await server.stop();
  } finally {
    await removeOwnBinlog(datadir);
  }
  const file: AdoptedFile = { format: 1, ...adopted, binlogs: index };
  await writeDurably(adoptedFileOf(nodeDir), `${JSON.stringify(file, null, 2)}\n`);
  return move(file, options);
}

/** Once adopted.json exists, a run that was interrupted continues here. */
async function move(file: AdoptedFile, { datadir, nodeDir, say }: AdoptOptions): Promise<Adopted> {
  const { gtidSet, serverUuid, version, binlogs } = file;
  await setBinlogsAside(binlogs, datadir, nodeDir, say);
  // The new cluster would refuse data whose note names another history.
  await removeDurably(join(datadir, basename(nodePaths(nodeDir).history)));
  await rename(datadir, nodePaths(nodeDir).datadir);
  await syncDirectory(nodeDir);
  await syncDirectory(dirname(datadir));
  return { gtidSet, serverUuid, version };
}

async function refuseRunning(datadir: string): Promise<void> {
  const holders = await lockHolders(join(datadir, 'ibdata1'));
  if (holders.length === 0) return;
  throw new PhxError('DIR_IN_USE', `adopt ${datadir}: its server is still running (process ${holders.join(', ')})`, {
    hint: 'shut it down cleanly first (mysqladmin shutdown, systemctl stop mysql)',
  });
}

async function refuseForeign({ datadir, nodeDir }: AdoptOptions): Promise<void> {
  for (const name of ['ibdata1', 'mysql.ibd']) {
    if (await exists(join(datadir, name))) continue;
    throw new PhxError('DIR_FOREIGN', `adopt ${datadir}: there is no ${name} in it`, {
      hint:
        name === 'mysql.ibd'
          ? 'A server older than MySQL 8.0 does not have this file, so upgrade it to 8.0 or later first.'
          : 'name the data directory of a MySQL server (SELECT @@datadir)',
    });
  }
  const { datadir: target } = nodePaths(nodeDir);
  if (await exists(target)) {
    throw new PhxError('DIR_FOREIGN', `adopt ${datadir}: ${target} exists already`, { hint: 'give another --dir' });
  }
  await makePrivateDirectory(nodeDir);
  await refuseUnmovable(datadir, nodeDir);
}

/** This tries a rename, because two mounts of one file system have the same device number but refuse a move. */
async function refuseUnmovable(datadir: string, nodeDir: string): Promise<void> {
  const parent = dirname(datadir);
  const [own, around] = await Promise.all([stat(datadir), stat(parent)]);
  if (own.dev !== around.dev) {
    throw new PhxError('DIR_FOREIGN', `adopt ${datadir}: a file system is mounted there, which cannot be moved`, {
      hint: 'move its content into a subdirectory on that file system and adopt the subdirectory, with a --dir on the same file system',
    });
  }
  const probe = await mkdtemp(join(parent, '.phxsql-adopt-'));
  const moved = join(nodeDir, basename(probe));
  try {
    await rename(probe, moved);
  } catch (error) {
    await rmdir(probe);
    if ((error as NodeJS.ErrnoException).code !== 'EXDEV') throw error;
    throw new PhxError(
      'DIR_FOREIGN',
      `adopt ${datadir}: ${nodeDir} is on another file system, and data is moved, not copied`,
      { hint: `choose a directory for the node on the file system of the data, ${join(parent, 'phxsql')} for example` },
    );
  }
  await rmdir(moved);
}

/** The version that wrote the data. MySQL records it from 8.4 on, and before that only when it upgrades data. */
export async function dataVersion(datadir: string): Promise<string> {
  const history = await readFile(join(datadir, 'mysql_upgrade_history'), 'utf8').catch(() => null);
  const found = history === null ? [] : [...history.matchAll(/"version"\s*:\s*"(\d+\.\d+\.\d+)/g)];
  const last = found.at(-1)?.[1];
  if (last !== undefined) return last;
  const info = await readFile(join(datadir, 'mysql_upgrade_info'), 'utf8').catch(() => '');
  return /^(\d+\.\d+\.\d+)/.exec(info)?.[1] ?? '8.0';
}

async function indexOf({ datadir, binlogIndex }: AdoptOptions): Promise<Index> {
  const named = binlogIndex === null ? await indexesIn(datadir) : [binlogIndex];
  const [path, ...others] = named;
  if (path === undefined || others.length > 0) {
    const found =
      path === undefined
        ? 'no binlog index in it'
        : `several binlog indexes in it: ${named.map((each) => basename(each)).join(', ')}`;
    throw new PhxError('DIR_FOREIGN', `adopt ${datadir}: ${found}`, {
      hint: `Name the server's binlog index with --binlog-index FILE (SELECT @@log_bin_index). If the server had no binlog, it has no GTIDs either, so ${GTID_TODO}.`,
    });
  }
  const { lines } = await readBinlogIndex(path);
  if (lines.length > 0) return { path, lines };
  throw new PhxError('DIR_FOREIGN', `adopt ${datadir}: ${path} names no binlog`, { hint: GTID_TODO });
}

/** The index files in the directory, except those of relay logs. */
export async function indexesIn(datadir: string): Promise<readonly string[]> {
  const names = (await readdir(datadir)).filter((name) => name.endsWith('.index') && !/relay/.test(name));
  return names.filter((name) => !name.startsWith(OWN_BINLOG)).map((name) => join(datadir, name));
}

/** The GTIDs up to the end of the last binlog. That file must be readable, closed cleanly, and use GTIDs only. */
async function loggedGtids(index: Index, datadir: string): Promise<GtidSet> {
  const line = index.lines.at(-1) as string;
  const folder = dirname(index.path);
  const scanner = new BinlogFileScanner();
  let set = GtidSet.EMPTY;
  try {
    // A line of the index may be a relative or an absolute path. In both cases the file lies beside the index.
    const local = { ...index, lines: [join(folder, basename(line))] };
    for await (const bytes of readBinlogFile(local, join(folder, basename(line)))) {
      for (const { gtid } of scanner.push(bytes)) set = set.add(gtid);
    }
    scanner.end();
  } catch (error) {
    if (!(error instanceof PhxError) || error.code === 'MYSQL_UNSUITABLE') throw error;
    const todo =
      error.code === 'BINLOG_ENCRYPTED'
        ? 'start it with binlog_encryption=OFF, run FLUSH BINARY LOGS, and stop it again'
        : GTID_TODO;
    throw refusal(datadir, [{ what: `${line}: ${error.message} (${error.hint ?? ''})`, todo }]);
  }
  const clean = scanner.endsWith === 'stop' && !scanner.inUse && scanner.corrupt === null;
  if (!clean) {
    const how = scanner.corrupt === null ? 'it was not shut down cleanly' : scanner.corrupt.reason;
    throw refusal(datadir, [
      { what: `${line}: ${how}`, todo: 'start it with its own configuration, shut it down cleanly, and try again' },
    ]);
  }
  return set.union(scanner.previousGtids ?? GtidSet.EMPTY);
}

export function startArgs({ datadir, settings }: Pick<AdoptOptions, 'datadir' | 'settings'>): readonly string[] {
  return [
    `--log-bin=${join(datadir, OWN_BINLOG)}`,
    '--server-id=1',
    '--gtid-mode=ON',
    '--enforce-gtid-consistency=ON',
    '--partial-revokes=ON',
    ...initialiseArgs(settings),
  ];
}

export async function factsOf(server: OfflineServer, logged: GtidSet): Promise<ServerFacts> {
  const [set] = await server.query('SELECT @@GLOBAL.gtid_executed AS gtids');
  const gtidExecuted = String(set?.['gtids'] ?? '').replaceAll('\n', '');
  const tables = await server.query(FOREIGN_TABLES_SQL);
  const xa = await server.query('XA RECOVER');
  const channels = await server.query(
    'SELECT CHANNEL_NAME AS name FROM performance_schema.replication_connection_configuration',
  );
  return {
    gtidExecuted,
    inBinlog: logged.isSubsetOf(GtidSet.parse(gtidExecuted)) ? 'all' : 'missing',
    foreignTables: tables.map((row) => ({ name: String(row['name']), engine: String(row['engine']) })),
    preparedXa: xa.length,
    channels: channels.map((row) => String(row['name'])),
  };
}

/** Creates the cluster's accounts, and revokes from all others the privileges that could bypass the log. */
export async function changeAccounts(
  server: OfflineServer,
  options: Omit<AdoptOptions, 'datadir' | 'binlogIndex'>,
): Promise<Adopted> {
  const { agentAccount, syncAccount, install, say } = options;
  options.beforeFirstChange?.();
  await pauseReplicatedEvents(server, say);
  await server.query('FLUSH PRIVILEGES');
  const [found] = await server.query(`SELECT ${HAS_PARTIAL_REVOKES} AS restricted`);
  if (options.partialRevokes === true || Number(found?.['restricted']) === 1) {
    say('keeping partial_revokes ON, so _ and % in grants are no wildcards; phxsql doctor lists grants without effect');
  } else await server.query('SET GLOBAL partial_revokes = OFF');
  for (const statement of internalAccountStatements(options)) await server.query(statement);
  for (const account of [agentAccount, syncAccount])
    await server.query(`ALTER USER ${sqlText(account.user)}@'localhost' ${identifiedAs(account)}`);
  for (const { grantee, taken, statements } of await findRevocations((sql) => server.query(sql))) {
    say(`revoking from ${grantee} the privileges that could bypass the log: ${taken.join(', ')}`);
    for (const statement of statements) {
      await server.query(statement).catch((error: unknown) => {
        // An earlier run may have revoked it already.
        if (!(error instanceof Error && 'errno' in error && error.errno === ER_NONEXISTING_GRANT)) throw error;
      });
    }
  }
  const [end] = await server.query('SELECT @@GLOBAL.gtid_executed AS gtids, @@GLOBAL.server_uuid AS uuid');
  const gtidSet = GtidSet.parse(String(end?.['gtids'] ?? '')).toString();
  return { gtidSet, serverUuid: String(end?.['uuid']), version: install.version };
}

/** The first master would enable them all, although the data does not say which of them their source had disabled. */
async function pauseReplicatedEvents(server: OfflineServer, say: AdoptOptions['say']): Promise<void> {
  const rows = await server.query(`${EVENTS_SQL} WHERE STATUS LIKE '%SIDE_DISABLED' HAVING NOT past ORDER BY 1, 2`);
  const paused = await pauseAmong(rows, (sql) => server.query(sql));
  if (paused.length === 0) return;
  say(
    `warning: this server is or was a replica, and does not know which of these scheduled events should run: ${paused.join(', ')}. ` +
      `They are paused. When the cluster takes writes, enable them with ${RESUME_COMMAND}, and leave some out with --except`,
  );
}

export async function removeOwnBinlog(datadir: string): Promise<void> {
  const names = await readdir(datadir).catch(() => []);
  for (const name of names.filter((each) => each.startsWith(`${OWN_BINLOG}.`)))
    await rm(join(datadir, name), { force: true });
}

/**
 * The log begins with the data as it is, so the old binlogs are kept for the operator only. Binlogs outside the data
 * directory stay where they are.
 */
export async function setBinlogsAside(
  index: Index,
  datadir: string,
  nodeDir: string,
  say: (line: string) => void,
): Promise<void> {
  if (dirname(index.path) !== datadir) return;
  const aside = join(nodeDir, 'adopted-binlogs');
  await mkdir(aside, { recursive: true, mode: 0o700 });
  for (const name of [...index.lines.map((line) => basename(line)), basename(index.path)]) {
    await rename(join(datadir, name), join(aside, name)).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
  }
  await syncDirectory(aside);
  await syncDirectory(datadir);
  say(`its binlogs are kept in ${aside}`);
}

function refusal(datadir: string, faults: readonly Fault[]): PhxError {
  const what = faults.map((fault) => fault.what).join('; ');
  return new PhxError('MYSQL_UNSUITABLE', `adopt ${datadir}: ${what}`, {
    hint: faults.map((fault) => fault.todo).join('; '),
  });
}
