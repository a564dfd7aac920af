/** Starts a private mysqld on the copy that a backup or a restore works on. */
import { readdir, rename, rm, writeFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import type { MysqlInstall } from '../base/mysql-install.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { initialiseArgs } from '../mysqld/host/offline/datadir.ts';
import { OfflineServer } from '../mysqld/host/offline/offline-server.ts';
import { applierArgs } from '../mysqld/settings/statement-settings.ts';
import type { Manifest } from './manifest.ts';
import { type ReplaySettings, valuesIn } from './replay-settings.ts';

/** With the replay's settings, virtual columns and FULLTEXT searches give what they gave in the cluster. */
export type DataCopy = Readonly<{ install: MysqlInstall; datadir: string; settings: Manifest['settings'] }> &
  ReplaySettings;

/** The options with which a mysqld opens this data, and treats statements as the cluster did. */
export const dataArgs = (data: Pick<DataCopy, 'settings'> & ReplaySettings): readonly string[] => [
  ...initialiseArgs(data.settings),
  ...applierArgs(valuesIn(data)),
];

/** The names of its binlog and relay log begin with this. */
const OWN_LOGS = 'phxsql_scratch';

/** With `logged`, its changes get GTIDs. OfflineServer describes `withGrantTables`. */
export function startScratchServer(
  copy: DataCopy,
  logged: 'logged' | 'unlogged',
  withGrantTables = false,
): Promise<OfflineServer> {
  const { install, datadir } = copy;
  const args = [
    logged === 'logged' ? `--log-bin=${OWN_LOGS}_binlog` : '--skip-log-bin',
    `--relay-log=${OWN_LOGS}_relay`,
    '--server-id=1',
    '--gtid-mode=ON',
    '--enforce-gtid-consistency=ON',
    '--partial-revokes=ON',
    '--event-scheduler=OFF',
    // The remaining options shorten the start, and keep private keys out of the directory.
    '--performance-schema=OFF',
    '--innodb-buffer-pool-load-at-startup=OFF',
    '--innodb-buffer-pool-dump-at-shutdown=OFF',
    '--loose-innodb-redo-log-capacity=16M',
    '--auto-generate-certs=OFF',
    '--loose-caching-sha2-password-auto-generate-rsa-keys=OFF',
    '--loose-sha256-password-auto-generate-rsa-keys=OFF',
    ...dataArgs(copy),
  ];
  return OfflineServer.start({ install, datadir, clock: systemClock, args, withGrantTables });
}

/** Makes the file `name` in `datadir` the binlog with which the next logged scratch server recovers from a crash. */
export async function recoverWithBinlog(datadir: string, name: string): Promise<void> {
  const own = `${OWN_LOGS}_binlog${extname(name)}`;
  await rename(join(datadir, name), join(datadir, own));
  await writeFile(join(datadir, `${OWN_LOGS}_binlog.index`), `./${own}\n`);
}

/** Removes the logs of a scratch server that has stopped. */
export async function removeScratchLogs(datadir: string): Promise<void> {
  for (const name of await readdir(datadir)) {
    if (name.startsWith(`${OWN_LOGS}_`) && /\.(\d+|index)$/.test(name)) await rm(join(datadir, name));
  }
}

export async function gtidExecutedOf(server: OfflineServer): Promise<string> {
  const [row] = await server.query('SELECT @@GLOBAL.gtid_executed AS gtids');
  return String(row?.['gtids'] ?? '').replaceAll('\n', '');
}
