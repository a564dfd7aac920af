import type { Command } from 'commander';
import { withWhere } from '../../program-flags.ts';
import type { ImportFlags } from './import.ts';

// Declares `phxsql import`.

export function addImportCommand(program: Command): void {
  withWhere(program.command('import').description('load a file that mysqldump wrote'))
    .argument('<file>', 'the dump, plain or compressed with gzip, zstd, xz or bzip2; - reads standard input')
    .option('--database <name>', 'the database for a dump that names none; it is created if it is missing')
    .option('--replace', 'let the dump replace tables that exist')
    .option('--dry-run', 'only read the dump, and report what an import into a new cluster would change in it')
    .option('--password-file <file>', "read root's password from this file")
    .option('--json', 'print the report as JSON')
    .addHelpText(
      'after',
      `
It leaves out the statements that would bypass the log, and converts tables to InnoDB. From a dump of schema mysql it
creates the accounts that the cluster lacks. It reports all of this, and never changes a row.
A file is checked to its end before anything is loaded. Standard input is loaded as it arrives.

Example:
  phxsql import all.sql.gz
`,
    )
    .action(async (file: string, flags: ImportFlags) => (await import('./import.ts')).runImport(file, flags));
}
