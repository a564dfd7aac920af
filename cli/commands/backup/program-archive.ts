// Declares `phxsql backup archive` and `phxsql log search`.

import { type Command, InvalidArgumentError } from 'commander';
import type { ChangeKind } from '../../../backup/archive/search.ts';
import { atLeastOne, withWhere } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { ArchiveFlags } from './backup-archive.ts';
import type { SearchFlags } from './log-search.ts';

const KINDS: readonly ChangeKind[] = ['ddl', 'insert', 'update', 'delete'];

function kinds(text: string): readonly ChangeKind[] {
  const given = text.toLowerCase().split(/\s*,\s*/);
  const known = KINDS.filter((kind) => given.includes(kind));
  if (known.length < new Set(given).size) throw new InvalidArgumentError(`Give some of ${KINDS.join(', ')}.`);
  return known;
}

function rowCount(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError('Give a whole number.');
  return Number(text);
}

export function addArchiveCommand(backup: Command): void {
  withWhere(backup.command('archive').description('bring the archive in a target up to date with the log, once'))
    .option('--to <target>', 'a directory or s3://BUCKET/PREFIX (default: target in [backup])')
    .option('--key-file <file>', 'encrypt the archive with this key (default: key_file in [backup])')
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
A new archive begins with the oldest transaction that the log still has. With [backup] target in the configuration, the
nodes archive continuously, and keep the log until it is archived. Exit status: 1 if the archive now has a gap.

Example:
  phxsql backup archive --to ./backups
`,
    )
    .action(async (flags: ArchiveFlags) => (await import('./backup-archive.ts')).archiveOnce(flags));
}

/** `phxsql log level` has already created the group. */
export function addLogCommand(program: Command): void {
  const log = program.commands.find((command) => command.name() === 'log') ?? program.command('log');
  log.description('search the transactions in the log, or control how much the nodes log');
  withWhere(log.command('search').description('find transactions, such as the one before which a restore should stop'))
    .option('--since <time>', "such as 30m, '14:00', 'yesterday 14:00' or '2026-01-31 14:00 Europe/Berlin'")
    .option('--until <time>', 'the end of the period, in the same forms as --since')
    .addOption(new SetOption('--table <name>', "shop.orders, orders in any schema, or 'shop.*'"))
    .addOption(new SetOption('--kind <kinds>', `only these, separated by commas: ${KINDS.join(', ')}`, kinds))
    .option('--match <text>', 'only statements that contain this text, such as DROP')
    .option('--min-rows <n>', 'only transactions that change at least this many rows', rowCount)
    .option('--max <n>', 'show at most this many of the newest transactions', atLeastOne, 50)
    .option('--from <target>', "search the archive in this target instead of the running cluster's log")
    .option('--key-file <file>', 'with --from: the key of the archive')
    .option('--allow-unencrypted', 'with a key: also accept the files that were stored before the target had it')
    .option('--json', 'print JSON, for scripts')
    .addHelpText(
      'after',
      `
A time without a zone is UTC. The kind ddl stands for every statement that is logged as text, such as DROP, TRUNCATE and
GRANT. For INSERT, UPDATE and DELETE the log has only rows, which are counted.

Examples:
  phxsql log search --since 2h --table shop.orders --kind ddl
  phxsql log search --from ./backups --since 'yesterday 14:00' --kind delete --min-rows 1000
`,
    )
    .action(async (flags: SearchFlags) => (await import('./log-search.ts')).searchTransactions(flags));
}
