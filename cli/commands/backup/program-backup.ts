/** Declares `phxsql backup` and `phxsql restore`. */

import { type Command, InvalidArgumentError } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, nodeNumber, portOffset, withWhere } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { CreateFlags } from './backup-create.ts';
import type { ListFlags, PruneFlags } from './backup-list.ts';
import type { BackupVerifyFlags } from './backup-verify.ts';
import { addArchiveCommand, addLogCommand } from './program-archive.ts';
import type { RestoreFlags } from './restore.ts';
import type { RestoreTablesFlags } from './restore-tables.ts';

const KEY_FILE = 'the key that the target is encrypted with';
const ACCEPT_WRONG_DATA = 'go on although the result may be wrong in tables in which the nodes have differed';

/** Adds the flags that name a target. Without --from, the cluster's [backup] settings name it. */
const withTarget = (command: Command): Command =>
  withWhere(command.option('--from <target>', 'a directory or s3://BUCKET/PREFIX (default: target in [backup])'));

function mibPerSecond(text: string): number {
  const [, number, unit = 'm'] = /^(\d{1,6}(?:\.\d+)?) ?(?:([kmg])(?:i?b)?(?:\/s)?)?$/i.exec(text) ?? [];
  const mib = Number(number) * 1024 ** ('kmg'.indexOf(unit.toLowerCase()) - 1);
  if (!(mib > 0)) throw new InvalidArgumentError('Give MiB per second, such as 50, or a rate such as 500KiB/s.');
  return mib;
}

export function addBackupCommands(program: Command): void {
  const backup = program.command('backup').description('take, list, check and remove backups');
  addCreateCommand(backup);
  withTarget(backup.command('list').description('list the backups in a target'))
    .option('--key-file <file>', 'with it, the list also knows of differences that were found since the last backup')
    .option('--json', 'print JSON, for scripts')
    .addHelpText('after', '\nExample:\n  phxsql backup list --from ./backups\n')
    .action(async (flags: ListFlags) => (await import('./backup-list.ts')).backupList(flags));
  addVerifyCommand(backup);
  addPruneCommand(backup);
  addArchiveCommand(backup);
  addRestoreCommand(program);
  addSchedulerCommand(program);
  addLogCommand(program);
}

function addSchedulerCommand(program: Command): void {
  const scheduler = program
    .command('scheduler')
    .description("control MySQL's scheduled events after a restore or in a copy");
  withWhere(
    scheduler.command('resume').description('enable the events that a restore to a stop point, or init, has paused'),
  )
    .addOption(new SetOption('--except <event>', 'leave SCHEMA.EVENT disabled'))
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
Run it on the master's host. phxsql status names the paused events.

Example:
  phxsql scheduler resume --dir ./before-drop
`,
    )
    .action(onCluster(async () => (await import('./scheduler.ts')).resumeEvents));
}

function addCreateCommand(backup: Command): void {
  const create = backup
    .command('create')
    .description("copy a replica's data to a target while the cluster serves")
    .option('--to <target>', 'a directory or s3://BUCKET/PREFIX (default: target in [backup])')
    .option('--key-file <file>', 'encrypt with the key in this file (default: key_file in [backup])')
    .option('--max-bandwidth <rate>', 'copy and store at most this many MiB per second', mibPerSecond)
    .option('--scratch <dir>', "where to keep the copy until it is stored (default: the node's data directory)")
    .option('--node <id>', 'with --dir: the node to run on (default: a replica)', nodeNumber);
  withWhere(create)
    .option('--json', 'print the manifest as JSON')
    .addHelpText(
      'after',
      `
Run it on a node. A replica copies its own data, and the master fetches a replica's. The scratch directory needs room for
one uncompressed copy. A backup is complete only when its manifest is written, which happens last.
For an S3 server other than AWS, add ?endpoint=URL to the target. Credentials come from the usual AWS variables and files.

Example:
  phxsql backup create --to ./backups
`,
    )
    .action(async (flags: CreateFlags) => (await import('./backup-create.ts')).backupCreate(flags));
}

function addVerifyCommand(backup: Command): void {
  withTarget(backup.command('verify').description('restore a backup into a scratch directory and check its tables'))
    .option('--backup <id>', 'the backup to check (default: the newest)')
    .option('--key-file <file>', KEY_FILE)
    .option('--allow-unencrypted', 'with a key: also accept the files that were stored before the target had it')
    .option('--scratch <dir>', 'where to restore it (default: TMPDIR, or /var/tmp)')
    .option('--accept-wrong-data', ACCEPT_WRONG_DATA)
    .option('--no-compare', 'do not restore the previous backup too, which takes as long again')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
It compares every checksum, replays the archive to its end, runs CHECK TABLE on every table, and removes the copy. Then it
replays the archive from the previous backup up to this one, and compares the definition and the rows of every table. It needs
no cluster, so it can run on any machine. Exit status: 0 if all is well, 1 if it is not. Tables that MySQL has
encrypted get a warning, because they can be read only on a machine that has their keyring.

Example:
  phxsql backup verify --from ./backups
`,
    )
    .action(async (flags: BackupVerifyFlags) => (await import('./backup-verify.ts')).backupVerify(flags));
}

function addPruneCommand(backup: Command): void {
  withTarget(backup.command('prune').description('remove old backups, and the part of the archive that only they need'))
    .option('--keep <count>', 'keep this many backups', atLeastOne)
    .option('--keep-days <days>', 'keep what is needed to restore to any time in this many days', atLeastOne)
    .option('--key-file <file>', KEY_FILE)
    .option('--dry-run', 'only say what would be removed')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
A backup stays if either rule keeps it, and the newest complete one always stays. So does the newest that holds no wrong
data. What an interrupted backup has left is removed after a day.

Example:
  phxsql backup prune --from ./backups --keep 3
`,
    )
    .action(async (flags: PruneFlags, command: Command) => {
      if (flags.keep === undefined && flags.keepDays === undefined) command.error('error: give --keep or --keep-days');
      await (await import('./backup-list.ts')).backupPrune(flags);
    });
}

function addRestoreCommand(program: Command): void {
  program
    .command('restore')
    .description('make a new cluster from a backup and the archived log, or bring tables back into a running one')
    .option('--from <target>', 'a directory or s3://BUCKET/PREFIX (with --table, default: target in [backup])')
    .addOption(new SetOption('--table <name>', 'restore only SCHEMA.TABLE or a whole SCHEMA, into the running cluster'))
    .option('--into <name>', 'with --table: the new SCHEMA.TABLE, or the SCHEMA in which the tables keep their names')
    .option(
      '--dir <dir>',
      "a new or empty directory, for a cluster on this machine; with --table, the running cluster's",
    )
    .option('--config <file>', "or the configuration of the new cluster's first node; with --table, that of any node")
    .option('--to-time <time>', "stop at this time, such as '2026-01-31 14:05' (UTC unless it has a zone) or 10m")
    .option('--to-gtid <gtid>', 'stop after this transaction')
    .option('--before-gtid <gtid>', 'stop before this transaction')
    .addOption(
      new SetOption('--skip-gtid <gtids>', 'leave out the changes of these transactions, if mysqld cannot apply them'),
    )
    .option('--backup <id>', 'the backup to start from (default: the newest before the stop point)')
    .option('--key-file <file>', KEY_FILE)
    .option('--allow-unencrypted', 'with a key: also accept the files that were stored before the target had it')
    .option('--accept-wrong-data', ACCEPT_WRONG_DATA)
    .option('--port-offset <n>', 'with --dir: add this number to every port', portOffset)
    .option('--settings <file>', 'with --dir: settings for every node (TOML, or a my.cnf)')
    .option('--scratch <dir>', 'with --table: where to restore the tables first (default: TMPDIR, or /var/tmp)')
    .option('--accept-differences', 'with --table: finish even if the new tables differ from those in the backup')
    .option('--password-file <file>', "with --table: read root's password from this file")
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
It needs only the target and its key, not the old cluster or its secret. Without a stop point it restores to the end of the
archive. It never overwrites data, and leaves nothing behind if it fails. The result is one stopped node: start it, and add
the others with phxsql member add. Root gets the new cluster's password, and all other accounts keep theirs. After a
stop point, scheduled events are paused until phxsql scheduler resume.

With --table it restores into a scratch directory, and copies the tables from there into the running cluster. They must not
exist there. Triggers, other stored code and foreign keys to live tables are left out.
The new tables are compared with the backup's before they get their names. If one differs, the command fails, keeps them
under temporary names, and prints the statements that accept or remove them.

It fetches only MySQL's own files, the archive since the backup, and the tablespaces of the tables and of their ancestors by
foreign keys. It restores the whole backup, and says why, if DDL between the backup and the stop point names one of those
tables, if mysqld is of another version than the backup, or if the replay meets an error.

Examples:
  phxsql restore --from ./backups --dir ./restored --port-offset 100
  phxsql restore --from ./backups --table shop.orders --before-gtid "$gtid" --into shop.orders_restored
`,
    )
    .action(async (flags: RestoreFlags & Partial<RestoreTablesFlags>, command: Command) => {
      const { dir, config, settings, table, into } = flags;
      if (table !== undefined && into !== undefined) {
        if (flags.portOffset !== undefined || settings !== undefined)
          command.error('error: --port-offset and --settings are for a new cluster');
        return await (await import('./restore-tables.ts')).restoreTables({ ...flags, table, into });
      }
      if (table !== undefined || into !== undefined) command.error('error: give both --table and --into');
      if (flags.from === undefined) command.error("error: required option '--from <target>' not specified");
      if ((dir === undefined) === (config === undefined)) command.error('error: give either --dir or --config');
      if (config !== undefined && (flags.portOffset !== undefined || settings !== undefined)) {
        command.error('error: --port-offset and --settings need --dir; with --config, put them into that file');
      }
      await (await import('./restore.ts')).restore(flags);
    });
}
