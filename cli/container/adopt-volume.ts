/**
 * Makes the data of the official mysql image the data of a node, on the same volume. That server usually had no GTIDs,
 * and its data directory is a mount point, so `phxsql init --adopt` cannot take it. Each step can be repeated.
 */
import { existsSync, globSync, readdirSync } from 'node:fs';
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { syncDirectory, writeDurably } from '../../base/system/durable-file.ts';
import { runCommand } from '../../base/system/run-command.ts';
import type { NodeConfig } from '../../config/config.ts';
import { checkMysqldSettings } from '../../config/install/config-check.ts';
import { findMysqld } from '../../config/install/mysql-provision.ts';
import { olderThanDataWarning } from '../../config/install/series-guard.ts';
import { requireNoFaults } from '../../config/mysqld/validate.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import {
  type Fault,
  foreignTableFaults,
  GTID_TODO,
  serverFaults,
  versionFault,
} from '../../mysqld/datadir/adoption.ts';
import { type AdoptedFile, adoptedFileOf } from '../../mysqld/host/files/adopted-file.ts';
import { readBinlogIndex } from '../../mysqld/host/files/binlog-files.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import {
  changeAccounts,
  dataVersion,
  factsOf,
  indexesIn,
  removeOwnBinlog,
  setBinlogsAside,
  startArgs,
} from '../../mysqld/host/offline/adopt-datadir.ts';
import { initialiseArgs } from '../../mysqld/host/offline/datadir.ts';
import { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { NEW_NODE_BYTES } from '../../node/process/host-checks.ts';
import { firstNode } from '../commands/cluster/init.ts';
import { say } from '../output.ts';
import { refuseOverwriting } from './kept-data.ts';
import { ADOPTION_MARK, MYSQL_VOLUME, NODE_FOLDER } from './places.ts';

const NODE_DIR = join(MYSQL_VOLUME, NODE_FOLDER);
/** The files are collected here, so that the node's data directory appears complete. */
const COLLECTED = join(NODE_DIR, 'mysql.adopting');
export const PERSISTED = 'mysqld-auto.cnf';

const LIMITED_ACCOUNTS_SQL = `SELECT CONCAT(user, '@', host) AS name FROM mysql.user
  WHERE account_locked = 'N' AND user NOT LIKE 'phxsql%' AND user NOT IN (SELECT user FROM mysql.user WHERE host = '%')`;

export const imageMysqld = (): Promise<MysqlInstall> =>
  findMysqld({ env: process.env, progress: say, download: false });

function refuse(faults: readonly Fault[]): void {
  if (faults.length === 0) return;
  throw new PhxError('MYSQL_UNSUITABLE', `The data was not adopted: ${faults.map(({ what }) => what).join('; ')}.`, {
    hint: `The mysql image can still use this volume. To adopt it, ${faults.map(({ todo }) => todo).join('; ')}.`,
  });
}

/** It only reads files, so it can run before they get another owner. @throws PhxError */
export async function checkOfficialVolume(): Promise<void> {
  if (existsSync(COLLECTED)) return;
  // /proc/locks does not show the locks of another container.
  const lock = await runCommand(
    ['flock', '--fcntl', '--shared', '--nonblock', join(MYSQL_VOLUME, 'ibdata1'), 'true'],
    {},
  );
  if (lock.code === 1) refuse([{ what: 'a server still runs on this volume', todo: 'stop that container' }]);
  if (!existsSync(join(MYSQL_VOLUME, 'mysql.ibd')))
    refuse([
      { what: 'it is from MariaDB, or from a MySQL before 8.0', todo: 'load a dump with `phxsql import` instead' },
    ]);
  // MySQL opens the data of a later patch of its LTS series, or refuses it without a change.
  const series = (await dataVersion(MYSQL_VOLUME)).split('.', 2).join('.');
  const wrong = versionFault(series, (await imageMysqld()).version);
  const todo = `build our image with PHXSQL_MYSQL_SERIES=${series}, or upgrade the data with the mysql image first`;
  // Only the tables of other engines keep their definition in a file.
  const tables = globSync('*/*.sdi', { cwd: MYSQL_VOLUME })
    .filter((file) => !/^(mysql|performance_schema)\//.test(file))
    .map((file) => ({ name: file.replace(/_\d+\.sdi$/, '').replace('/', '.'), engine: 'MyISAM or another engine' }));
  refuse([...(wrong === null ? [] : [{ what: wrong.what, todo }]), ...foreignTableFaults(tables)]);
  await requireFreeDisk(MYSQL_VOLUME, NEW_NODE_BYTES, "the node's log and redo log");
}

export async function adoptOfficialVolume(config: NodeConfig): Promise<void> {
  const { datadir } = nodePaths(NODE_DIR);
  if (existsSync(datadir)) return;
  // Until the first file moves, the mysql image may have used the data again.
  if (!existsSync(COLLECTED)) await prepareData(config);
  await mkdir(COLLECTED, { recursive: true, mode: 0o700 });
  await syncDirectory(NODE_DIR);
  const names = readdirSync(MYSQL_VOLUME).filter(
    (name) => ![NODE_FOLDER, 'lost+found'].includes(name) && name[0] !== '.',
  );
  refuseOverwriting(names, MYSQL_VOLUME, COLLECTED);
  for (const name of names) await rename(join(MYSQL_VOLUME, name), join(COLLECTED, name));
  await syncDirectory(MYSQL_VOLUME);
  for (const index of await indexesIn(COLLECTED))
    await setBinlogsAside(await readBinlogIndex(index), COLLECTED, NODE_DIR, say);
  await setPersistedAside(COLLECTED, NODE_DIR);
  await rename(COLLECTED, datadir);
  await syncDirectory(NODE_DIR);
  say(
    `The data is adopted, and its accounts keep their passwords. \`phxsql sql\` takes root's from ${config.rootPasswordFile}.`,
  );
}

async function prepareData(config: NodeConfig): Promise<void> {
  const [datadir, settings, install] = [MYSQL_VOLUME, config.mysqld, await imageMysqld()];
  requireNoFaults(await checkMysqldSettings([config], async () => install), say);
  const node = firstNode(NODE_DIR, install, config.security.clusterSecret, settings, config.server.partialRevokes);
  const older = olderThanDataWarning(datadir, install.version);
  if (older !== null) say(`warning: ${older}`);
  say(`Adopting the data in ${datadir}.`);
  await writeDurably(ADOPTION_MARK, 'This data came from the mysql image, so no failed set-up may delete it.\n');
  // If the server was killed, only its own binlog can decide about its last commits.
  for (const index of await indexesIn(datadir)) {
    const args = [...initialiseArgs(settings), `--log-bin=${index.replace(/\.index$/, '')}`];
    await (await OfflineServer.start({ ...node, datadir, args })).stop();
  }
  await using server = await OfflineServer.start({ ...node, datadir, args: startArgs({ datadir, settings }) });
  refuse(serverFaults(await factsOf(server, GtidSet.EMPTY)).filter(({ todo }) => todo !== GTID_TODO));
  for (const { name } of await server.query(LIMITED_ACCOUNTS_SQL))
    say(
      `warning: the account ${name} may not work, because MySQL sees the address of the proxy. Give it the host '%'.`,
    );
  const adopted = await changeAccounts(server, { ...node, say: (line) => line.includes("'root'@") || say(line) });
  await server.stop();
  await removeOwnBinlog(datadir);
  const file: AdoptedFile = { format: 1, ...adopted, binlogs: { path: nodePaths(NODE_DIR).binlogIndex, lines: [] } };
  await writeDurably(adoptedFileOf(NODE_DIR), `${JSON.stringify(file, null, 2)}\n`);
}

/** A node never loads that file, because all nodes must have the same settings. */
export async function setPersistedAside(datadir: string, nodeDir: string): Promise<void> {
  if (!existsSync(join(datadir, PERSISTED))) return;
  await rename(join(datadir, PERSISTED), join(nodeDir, PERSISTED));
  say(`warning: the values of SET PERSIST in ${join(nodeDir, PERSISTED)} are not used. Use \`phxsql config set\`.`);
}
