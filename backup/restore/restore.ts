/** Makes restored data the first node of a new cluster, which begins like one that has adopted a server. */
import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { exists, syncDirectory, writeDurably } from '../../base/system/durable-file.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { passwordStatements } from '../../mysqld/accounts/accounts.ts';
import { hashUnder } from '../../mysqld/accounts/service-accounts.ts';
import { type Adopted, type AdoptedFile, adoptedFileOf } from '../../mysqld/host/adopted-file.ts';
import { nodePaths } from '../../mysqld/host/node-paths.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { Replayed } from '../archive/replay.ts';
import type { Manifest } from '../manifest.ts';
import type { Watched } from '../progress.ts';
import { gtidExecutedOf, removeScratchLogs, startScratchServer } from '../scratch-server.ts';
import type { RestorePlan } from './plan.ts';
import { rebuildData } from './rebuild.ts';

export type NewNode = Readonly<{
  /** The node's data_dir. It exists, and the caller has locked it. */
  nodeDir: string;
  install: MysqlInstall;
  clusterSecret: string;
  rootPassword: string;
}>;

/** @throws PhxError DIR_FOREIGN if a node has run in `nodeDir`, or has been given data */
export async function requireEmptyNode(nodeDir: string): Promise<void> {
  for (const name of ['mysql', 'store', 'founded']) {
    const path = join(nodeDir, name);
    if (!(await exists(path))) continue;
    // An empty folder may be a mount point that was prepared for the node.
    if ((await readdir(path).catch(() => [name])).every((entry) => entry === 'lost+found')) continue;
    throw new PhxError('DIR_FOREIGN', `Cannot restore into ${nodeDir}: ${path} exists.`, {
      hint: 'A restore never overwrites data. Choose an empty directory, or move this one away first.',
    });
  }
}

/** The data is built beside its final place and moved there at the end. After a failure nothing of it is left. */
export async function restoreNode(plan: RestorePlan, node: NewNode, watched: Watched): Promise<Replayed> {
  const { nodeDir, install } = node;
  await requireEmptyNode(nodeDir);
  const paths = nodePaths(nodeDir);
  const datadir = `${paths.datadir}.restoring`;
  await rm(datadir, { recursive: true, force: true });
  try {
    const replayed = await rebuildData(plan, install, datadir, watched);
    watched.say?.("Setting the new cluster's passwords.");
    const adopted = await takeOver(datadir, plan.backup.manifest, node);
    watched.signal?.throwIfAborted();
    const file: AdoptedFile = { format: 1, ...adopted, binlogs: { path: paths.binlogIndex, lines: [] } };
    await writeDurably(adoptedFileOf(nodeDir), `${JSON.stringify(file, null, 2)}\n`);
    await rename(datadir, paths.datadir);
    await syncDirectory(nodeDir);
    return replayed;
  } finally {
    await rm(datadir, { recursive: true, force: true });
  }
}

/** The changes are logged under a new server UUID, so no node of the old cluster can pass for one of the new. */
async function takeOver(datadir: string, { settings }: Manifest, node: NewNode): Promise<Adopted> {
  const { install, clusterSecret, rootPassword } = node;
  await rm(join(datadir, 'auto.cnf'), { force: true });
  await using server = await startScratchServer({ install, datadir, settings }, 'logged');
  const rootHash = sqlText(hashUnder(clusterSecret, 'root', rootPassword));
  const statements = [
    'FLUSH PRIVILEGES',
    ...passwordStatements({ clusterSecret, tls: null }),
    `ALTER USER IF EXISTS 'root'@'%' IDENTIFIED WITH caching_sha2_password AS ${rootHash}`,
  ];
  try {
    for (const statement of statements) await server.query(statement);
  } catch (error) {
    throw new PhxError('MYSQL_UNSUITABLE', `Cannot set the passwords in the restored data: ${reasonOf(error)}`, {
      hint: 'If the grant tables were damaged at that point in time, restore to an earlier one.',
    });
  }
  const gtidSet = GtidSet.parse(await gtidExecutedOf(server)).toString();
  const [own] = await server.query('SELECT @@GLOBAL.server_uuid AS uuid');
  await server.stop();
  await removeScratchLogs(datadir);
  return { gtidSet, serverUuid: String(own?.['uuid']), version: install.version };
}
