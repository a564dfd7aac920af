// Turns a single node's volume back into one that the official mysql image can use. It can be repeated.

import { existsSync, readdirSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { syncDirectory } from '../../base/system/durable-file.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { versionFault } from '../../mysqld/datadir/adoption.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { dataVersion } from '../../mysqld/host/offline/adopt-datadir.ts';
import { initialiseArgs } from '../../mysqld/host/offline/datadir.ts';
import { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import { DirLock } from '../../node/process/dir-lock.ts';
import { say } from '../output.ts';
import { imageMysqld, PERSISTED } from './adopt-volume.ts';
import { refuseOverwriting } from './kept-data.ts';
import {
  CLEAN_STOP_MARK,
  DATA_DIR,
  MYSQL_VOLUME,
  OWN_VOLUME,
  RETURNING_DIR,
  SINGLE_DIR,
  SINGLE_NODE,
} from './places.ts';
import { refusal } from './volumes.ts';
import { requireWholeLog, STOP_CLEANLY } from './whole-log.ts';

const LOGS = /^(binlog\.|relay[.-])/;

/** The binlogs, the relay logs and the agent's notes stay behind. */
const returnedFrom = (datadir: string): readonly string[] =>
  readdirSync(datadir, { withFileTypes: true })
    .filter((entry) => !LOGS.test(entry.name) && (entry.isDirectory() || !entry.name.startsWith('phxsql_')))
    .map(({ name }) => name);

export async function returnVolume(): Promise<void> {
  if (!existsSync(RETURNING_DIR)) await retireNode();
  const [datadir, ready] = [nodePaths(RETURNING_DIR).datadir, join(RETURNING_DIR, 'ready')];
  if (existsSync(datadir)) {
    await restoreAccounts(datadir);
    await rename(datadir, ready);
    await syncDirectory(RETURNING_DIR);
  }
  const names = returnedFrom(ready);
  refuseOverwriting(names, ready, MYSQL_VOLUME);
  for (const name of names) await rename(join(ready, name), join(MYSQL_VOLUME, name));
  if (existsSync(join(RETURNING_DIR, PERSISTED))) {
    await rename(join(RETURNING_DIR, PERSISTED), join(MYSQL_VOLUME, PERSISTED));
    say('The values of SET PERSIST from before the adoption apply again.');
  }
  say('The values of `phxsql config set` no longer apply, so give them to the mysql image as options.');
  // MySQL does not look into a hidden folder.
  const rest = join(MYSQL_VOLUME, `.phxsql-${Math.floor(clock.wall() / 1000)}`);
  await rename(RETURNING_DIR, rest);
  await syncDirectory(MYSQL_VOLUME);
  say(`The mysql image of version ${await dataVersion(MYSQL_VOLUME)} can use this volume now. You may delete ${rest}.`);
}

async function retireNode(): Promise<void> {
  const { datadir, unsynced } = nodePaths(DATA_DIR);
  if (DATA_DIR === OWN_VOLUME || !existsSync(SINGLE_DIR) || !existsSync(datadir))
    throw refusal(`${MYSQL_VOLUME} does not hold a single node.`, 'Move the data of any other node with a dump.');
  if (!existsSync(CLEAN_STOP_MARK) || existsSync(unsynced)) {
    throw refusal('The node runs or was killed, so its last commits may be only in its log.', STOP_CLEANLY);
  }
  const install = await imageMysqld();
  const wrong = versionFault(await dataVersion(datadir), install.version);
  if (wrong !== null)
    throw refusal(`Cannot return the volume: ${wrong.what}.`, 'Use the image that the node ran with.');
  await using _lock = await DirLock.take(DATA_DIR, () => null);
  refuseOverwriting(returnedFrom(datadir), datadir, MYSQL_VOLUME);
  await requireWholeLog({ ...SINGLE_NODE, dataDir: DATA_DIR }, install);
  await rename(DATA_DIR, RETURNING_DIR);
  await syncDirectory(MYSQL_VOLUME);
}

/** Root gets all privileges back, and the cluster's accounts and routines are dropped. */
async function restoreAccounts(datadir: string): Promise<void> {
  const args = ['--skip-log-bin', ...initialiseArgs(readSettingsRecord(RETURNING_DIR).started ?? {})];
  await using server = await OfflineServer.start({ install: await imageMysqld(), datadir, args, clock });
  await server.query('FLUSH PRIVILEGES');
  const ours = Object.values(INTERNAL_ACCOUNTS).map(sqlText).join(', ');
  const account = "QUOTE(user), '@', QUOTE(host)";
  for (const query of [
    `SELECT CONCAT('DROP ', ROUTINE_TYPE, ' mysql.', ROUTINE_NAME) AS step FROM information_schema.ROUTINES
       WHERE ROUTINE_SCHEMA = 'mysql' AND ROUTINE_NAME RLIKE '^phxsql_[a-z_]+$'`,
    `SELECT CONCAT('GRANT ALL ON *.* TO ', ${account}) AS step FROM mysql.user WHERE user = 'root'`,
    `SELECT CONCAT('DROP USER ', ${account}) AS step FROM mysql.user WHERE user IN (${ours})`,
  ]) {
    for (const { step } of await server.query(query)) await server.query(String(step));
  }
  await server.query("ALTER USER IF EXISTS 'root'@'localhost' ACCOUNT UNLOCK");
  await server.stop();
}
