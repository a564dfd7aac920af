/**
 * Upgrades a copy of a stopped server's data dictionary, to learn what a newer MySQL could not read. The copy has no
 * rows of the user's tables. It needs only the new MySQL, because a new image or package has replaced the old one.
 */
import { constants } from 'node:fs';
import { copyFile, mkdir, readdir, readFile, realpath, rm, stat } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { requireFreeDisk } from '../../../base/system/disk-space.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import type { Query } from '../../mysqld-admin.ts';
import { installComponents, type ServerSettings } from '../../objects/server-objects.ts';
import { findUnreadable, isOfTheVersion, type Unreadable } from '../../objects/unreadable-objects.ts';
import type { UserSettings } from '../../settings/my-cnf.ts';
import { ddlArgs } from '../../settings/statement-settings.ts';
import { initialiseArgs } from './datadir.ts';
import { OfflineServer } from './offline-server.ts';

export type UpgradeTrial = Readonly<{
  install: MysqlInstall;
  datadir: string;
  /** This folder holds the copy, and is removed before and after the trial. */
  scratch: string;
  mysqld: UserSettings;
  server: ServerSettings;
}>;

/** MySQL looks for a table's file only after it has understood the definition. */
const ER_TABLESPACE_MISSING = 1812;
/** The new server adds a redo log and temporary files. */
const SPARE_BYTES = 256 * 2 ** 20;
const SYSTEM_FILE = /^(mysql\.ibd$|(mysql|sys|performance_schema)\/|#innodb_redo\/#ib_redo\d+$)|\.ibu$/;
/** These are the files of the user's schemas and tablespaces, binlogs, relay logs and other logs. */
const NEEDLESS_FILE = /\/|\.(ibd|index|log|\d{6,})$|^ibtmp|^ib_buffer_pool/;

/** It only reads `datadir`. @throws PhxError if the copy cannot be made or mysqld cannot upgrade it */
export async function unreadableAfterUpgrade(trial: UpgradeTrial): Promise<readonly Unreadable[]> {
  const { install, datadir, scratch, mysqld } = trial;
  const clear = (): Promise<void> => rm(scratch, { recursive: true, force: true });
  await using stack = new AsyncDisposableStack();
  await clear();
  stack.defer(clear);
  await requireRelativePaths(datadir);
  await copySystemFiles(datadir, scratch);
  const server = await OfflineServer.start({
    install,
    datadir: scratch,
    args: [
      '--skip-log-bin',
      '--event-scheduler=DISABLED',
      '--innodb-flush-method=nosync',
      ...ddlArgs(mysqld),
      ...initialiseArgs(mysqld),
    ],
    clock: systemClock,
    withGrantTables: true,
  });
  stack.defer(() => server.kill());
  const query: Query = (sql) => server.query(sql);
  await installComponents(query, trial.server, install.version);
  return (await findUnreadable(query)).filter((each) => each.errno !== ER_TABLESPACE_MISSING && isOfTheVersion(each));
}

/** The scratch server would follow an absolute path in the dictionary, and could write to the real file. */
async function requireRelativePaths(datadir: string): Promise<void> {
  const dictionary = await readFile(join(datadir, 'mysql.ibd'));
  for (const folder of [`${datadir}/`, `${await realpath(datadir)}/`]) {
    for (let at = dictionary.indexOf(folder); at >= 0; at = dictionary.indexOf(folder, at + 1)) {
      const from = at + Buffer.byteLength(folder);
      const [file] = /^[^\0]*?\.ibd/.exec(dictionary.toString('utf8', from, from + 1024)) ?? [];
      if (file === undefined) continue;
      throw new PhxError('MYSQL_UNSUITABLE', `the tablespace ${folder}${file} was created with an absolute path`);
    }
  }
}

async function copySystemFiles(datadir: string, scratch: string): Promise<void> {
  const entries = await readdir(datadir, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(datadir, join(parentPath, name)))
    .filter((file) => SYSTEM_FILE.test(file) || !NEEDLESS_FILE.test(file));
  let bytes = SPARE_BYTES;
  for (const file of files) bytes += (await stat(join(datadir, file))).size;
  await requireFreeDisk(scratch, bytes, "a copy of MySQL's system files");
  for (const file of files) {
    await mkdir(dirname(join(scratch, file)), { recursive: true, mode: 0o700 });
    await copyFile(join(datadir, file), join(scratch, file), constants.COPYFILE_FICLONE);
  }
}
