// Prepares the data of a new cluster as the official mysql image does: on a server without network, where root has all
// privileges. The first node then adopts that data. So no client sees it half made, and a failure leaves nothing.

import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { silentLogger } from '../../base/ports.ts';
import { syncDirectory, writeDurably } from '../../base/system/durable-file.ts';
import { readText } from '../../base/system/text-file.ts';
import { parsePassword } from '../../base/text/secret-text.ts';
import type { NodeConfig } from '../../config/config.ts';
import { checkMysqldSettings } from '../../config/install/config-check.ts';
import { requireNoFaults } from '../../config/mysqld/validate.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { firstAccountStatements } from '../../mysqld/accounts/first-account.ts';
import { FOREIGN_TABLES_SQL, GTID_TODO, serverFaults } from '../../mysqld/datadir/adoption.ts';
import { type AdoptedFile, adoptedFileOf } from '../../mysqld/host/files/adopted-file.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { changeAccounts, factsOf, removeOwnBinlog, startArgs } from '../../mysqld/host/offline/adopt-datadir.ts';
import { initialiseDatadir } from '../../mysqld/host/offline/datadir.ts';
import { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { installComponents } from '../../mysqld/objects/server-objects.ts';
import { ddlArgs } from '../../mysqld/settings/statement-settings.ts';
import { AGENT_SQL_MODE, sqlText } from '../../mysqld/sql-text.ts';
import { firstNode } from '../commands/cluster/init.ts';
import { say } from '../output.ts';
import { imageMysqld, setPersistedAside } from './adopt-volume.ts';
import { runInitScripts } from './init-scripts.ts';
import type { Variables } from './variables.ts';

/** In the official image, LOAD DATA INFILE reads from here. */
const FILES_DIR = '/var/lib/mysql-files';

const GTIDS_ON = [
  'SET GLOBAL enforce_gtid_consistency = ON',
  ...['OFF_PERMISSIVE', 'ON_PERMISSIVE', 'ON'].map((mode) => `SET GLOBAL gtid_mode = ${mode}`),
];

/** The node must have no data. Its data directory appears complete or not at all. */
export async function createFirstData(config: NodeConfig, given: Variables, stepFile: string): Promise<void> {
  const { dataDir, mysqld: settings, rootPasswordFile } = config;
  const { partialRevokes } = config.server;
  const rootPassword = given.hasEmptyPassword ? '' : parsePassword(readText(rootPasswordFile), rootPasswordFile);
  const variables = { ...given, rootPassword };
  const install = await imageMysqld();
  requireNoFaults(await checkMysqldSettings([config], async () => install), say);
  const node = firstNode(dataDir, install, config.security.clusterSecret, settings, partialRevokes);
  const paths = nodePaths(dataDir);
  const datadir = `${paths.datadir}.first`;
  say('Creating the data of a new cluster.');
  await rm(datadir, { recursive: true, force: true });
  await initialiseDatadir({ ...node, datadir, templateDir: null, log: silentLogger });
  const args = [
    ...startArgs({ datadir, settings }),
    ...ddlArgs(settings),
    `--partial-revokes=${partialRevokes ? 'ON' : 'OFF'}`,
    ...(existsSync(FILES_DIR) ? [`--secure-file-priv=${FILES_DIR}`] : []),
    // Scripts may use any engine, in any order. Their tables are converted afterwards.
    '--disabled-storage-engines=',
    '--gtid-mode=OFF',
    '--enforce-gtid-consistency=OFF',
    '--local-infile=ON',
    '--event-scheduler=OFF',
    // The clean shutdown syncs the data.
    '--sync-binlog=0',
    '--innodb-flush-log-at-trx-commit=0',
  ];
  let server = await OfflineServer.start({ ...node, datadir, args, account: node.agentAccount });
  try {
    await server.query(`SET sql_mode = '${AGENT_SQL_MODE}', autocommit = 1`);
    await createAccounts(server, variables, partialRevokes);
    for (const missing of await installComponents((sql) => server.query(sql), config.server, install.version)) {
      say(`warning: ${missing}`);
    }
    await runInitScripts(server.login.socketPath, variables, stepFile);
    await convertToInnodb(server);
    if (await hasForeignGrantTables(server, node.agentAccount.user)) {
      say(
        "A script has loaded the schema mysql of another server, so MySQL upgrades it. Root has that dump's password.",
      );
      await server.stop();
      const upgrade = [...args, '--skip-log-bin', '--upgrade=FORCE'];
      await (await OfflineServer.start({ ...node, datadir, args: upgrade, withGrantTables: true })).stop();
      server = await OfflineServer.start({ ...node, datadir, args });
    }
    for (const sql of GTIDS_ON) await server.query(sql);
    // The first transactions with GTIDs follow below.
    const faults = serverFaults(await factsOf(server, GtidSet.EMPTY))
      .filter(({ todo }) => todo !== GTID_TODO)
      .map(({ what, todo }) => `${what} (${todo})`);
    if (faults.length > 0) {
      throw new PhxError('MYSQL_UNSUITABLE', `A cluster cannot use what the scripts have made: ${faults.join('; ')}`);
    }
    await server.query('FLUSH PRIVILEGES');
    // The account stays, because it is the definer of the scripts' views and routines.
    await server.query("ALTER USER IF EXISTS 'root'@'localhost' ACCOUNT LOCK");
    // Root loses the same privileges in every cluster, so only the other accounts are reported.
    const adopted = await changeAccounts(server, { ...node, say: (line) => line.includes("'root'@") || say(line) });
    await server.stop();
    await removeOwnBinlog(datadir);
    await setPersistedAside(datadir, dataDir);
    const file: AdoptedFile = { format: 1, ...adopted, binlogs: { path: paths.binlogIndex, lines: [] } };
    await writeDurably(adoptedFileOf(dataDir), `${JSON.stringify(file, null, 2)}\n`);
    await rename(datadir, paths.datadir);
    await syncDirectory(dataDir);
  } finally {
    await server.kill();
    await rm(datadir, { recursive: true, force: true });
  }
}

/** A dump of all databases replaces the grant tables, and so removes the account of this session. */
async function hasForeignGrantTables(server: OfflineServer, user: string): Promise<boolean> {
  if ((await server.query(`SELECT 1 FROM mysql.user WHERE user = ${sqlText(user)}`)).length === 0) return true;
  return (await server.query('FLUSH PRIVILEGES').catch(() => null)) === null;
}

/** A MERGE table comes first, because it can read only MyISAM tables. */
async function convertToInnodb(server: OfflineServer): Promise<void> {
  const isMerge = (row: Row): number => Number(/^MRG/.test(String(row['engine'])));
  const tables = (await server.query(FOREIGN_TABLES_SQL)).toSorted((a, b) => isMerge(b) - isMerge(a));
  for (const { name, engine, db, tab } of tables) {
    const table = `${quotedName(String(db))}.${quotedName(String(tab))}`;
    await server
      .query(`ALTER TABLE ${table} ENGINE = InnoDB ROW_FORMAT = DEFAULT KEY_BLOCK_SIZE = 0`)
      .catch((error: unknown) => {
        throw new PhxError('MYSQL_UNSUITABLE', `The table ${name} cannot become InnoDB: ${reasonOf(error)}`);
      });
    say(`warning: the table ${name} was ${engine}, and is InnoDB now.`);
  }
}

async function createAccounts(server: OfflineServer, variables: Variables, partialRevokes: boolean): Promise<void> {
  const { rootPassword, database, user, password } = variables;
  const run = (variable: string, statement: string): Promise<unknown> =>
    server.query(statement).catch((error: unknown) => {
      // The error itself is left out, because it holds the statement and so the password.
      throw new PhxError('CONFIG_INVALID', `MySQL refuses ${variable}: ${reasonOf(error)}`);
    });
  for (const root of ["'root'@'localhost'", "'root'@'%'"]) {
    await run('MYSQL_ROOT_PASSWORD', `CREATE USER ${root} IDENTIFIED BY ${sqlText(rootPassword)}`);
    await server.query(`GRANT ALL ON *.* TO ${root} WITH GRANT OPTION`);
  }
  const account = { database, user: password === '' ? '' : user, password };
  for (const { about, sql } of firstAccountStatements(account, { partialRevokes, userMayExist: false }))
    await run(about === 'user' ? 'MYSQL_USER' : 'MYSQL_DATABASE', sql);
}
