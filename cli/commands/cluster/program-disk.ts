/** Declares `phxsql disk`. */
import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { withWhere } from '../../program-flags.ts';

export function addDiskCommands(program: Command): void {
  const disk = program.command('disk').description('see what uses the disks, and free space');
  withWhere(disk.command('show').description("measure each node's disks, and list the largest tables"))
    .option('--json', 'print the result as JSON')
    .addHelpText('after', '\nIt exits with 1 if a node does not answer.\n\nExample:\n  phxsql disk show\n')
    .action(onCluster(async () => (await import('./disk.ts')).showDisks, false));
  withWhere(disk.command('free').description('delete now what the nodes can do without, like PURGE BINARY LOGS'))
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
Every node deletes its binlogs, its rotated log files, and the part of the log that it would purge soon anyway. No table
is changed. The log stays as long as keep_gib and keep_hours say, because a standby cluster or a CDC client may need it.
To give that up, lower log.keep_gib with \`phxsql config set\` first.

Example:
  phxsql disk free
`,
    )
    .action(onCluster(async () => (await import('./disk.ts')).showDisks, true));
  for (const verb of ['drop', 'truncate'] as const) {
    withWhere(disk.command(verb).description(`${verb} tables, even while full disks make the master refuse writes`))
      .argument('<tables...>', 'each as SCHEMA.TABLE')
      .option('--yes', 'do not ask for confirmation')
      .addHelpText(
        'after',
        `
It runs ${verb.toUpperCase()} TABLE on the master, so all nodes lose those rows.
It changes nothing if a table is missing or in use, or if a table that you have not named refers to it by a foreign key.

Example:
  phxsql disk ${verb} shop.old_visits --yes
`,
      )
      .action(onCluster(async () => (await import('./disk.ts')).dropTables, verb));
  }
}
