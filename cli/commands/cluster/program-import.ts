import { type Command, InvalidArgumentError } from 'commander';
import { withWhere } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { ImportFlags } from './import.ts';

// Declares `phxsql import`.

function collation(text: string): readonly [readonly [string, string]] {
  const [, from, to] = /^(\w+)=(\w+)$/.exec(text.toLowerCase()) ?? [];
  if (from === undefined || to === undefined) throw new InvalidArgumentError('Give two collations as OLD=NEW.');
  return [[from, to]];
}

export function addImportCommand(program: Command): void {
  withWhere(program.command('import').description('load a dump of MySQL or MariaDB, from mysqldump or phpMyAdmin'))
    .argument('<file>', 'the dump, plain or compressed with gzip, zstd, xz or bzip2; - reads standard input')
    .option('--database <name>', 'the database for a dump that names none; it is created if it is missing')
    .option('--replace', 'let the dump replace tables that exist')
    .option('--dry-run', 'change nothing, and report what an import would change in the dump, or what would stop it')
    .addOption(new SetOption('--collation <old=new>', 'use another collation in place of one in the dump', collation))
    .option('--force', 'try nothing beforehand, and load a dump that may have lost characters or its end')
    .option('--password-file <file>', "read root's password from this file")
    .option('--json', 'print the report as JSON')
    .addHelpText(
      'after',
      `
It leaves out the statements that would bypass the log, and converts tables to InnoDB. From a dump of schema mysql it
creates the accounts that the cluster lacks. It reports all of this, and never changes a row.
Before anything is loaded, a file is read to its end and its DDL is tried on a scratch server, and all faults are listed.
Standard input is loaded as it arrives. Without a running cluster, --dry-run assumes a new one.

Example:
  phxsql import all.sql.gz
`,
    )
    .action(async (file: string, flags: ImportFlags) => (await import('./import.ts')).runImport(file, flags));
}
