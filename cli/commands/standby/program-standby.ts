/** Declares `phxsql promote` and `phxsql follow`, the commands for a standby cluster. */
import { type Command, Option } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, withWhere } from '../../program-flags.ts';

export function addStandbyCommands(program: Command): void {
  withWhere(program.command('promote'))
    .description('make a standby cluster stop following its source and accept writes')
    .option('--stop-source-writes', 'set super_read_only on a MySQL source once the standby is close behind')
    .option('--when-read-only', 'wait until you have set read_only on a MySQL source, however quiet it is')
    .addOption(
      new Option(
        '--force',
        'promote even if the source is gone or still takes writes, and say what may be missing',
      ).conflicts(['stopSourceWrites', 'whenReadOnly']),
    )
    .option('--timeout <seconds>', 'how long to wait until the standby has everything', atLeastOne, 60)
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
The command finishes as soon as the source has read_only = ON and the standby has all of its transactions. A source that
still replicates from another server does not count as read-only. read_only does not stop accounts with SUPER or
CONNECTION_ADMIN, so set super_read_only if an application or a scheduled event uses one.

Without --when-read-only, a writable source counts as finished once it has committed nothing for 10 s, and whatever it
commits later is lost. Those 10 s must begin within the timeout.

A source that is a replica must be connected to its primary, have applied all that it has received, and be quiet for its
replica_net_timeout. A member of Group Replication or a PhxSQL node must be in contact with its majority.

If the time runs out, nothing is changed. A promotion cannot be undone. The exit code is 3 if the cluster was promoted
without --force, but the source committed more in the last moment or could no longer be asked.

Examples:
  phxsql promote --stop-source-writes
  phxsql promote --when-read-only --timeout 600
  phxsql promote --force
`,
    )
    .action(onCluster(async () => (await import('./promote.ts')).promote));
  withWhere(program.command('follow'))
    .description("give a standby cluster its source's new address or password")
    .argument('<url>', 'the source, as for init --follow')
    .requiredOption('--password-file <file>', "a file with the account's password, or with a PhxSQL source's secret")
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
Nothing is copied, so the server must have the history of the former source. phxsql init --follow makes a standby.

Example:
  phxsql follow mysql://mover@old --password-file mover.password
`,
    )
    .action(onCluster(async () => (await import('./follow.ts')).follow));
}
