/** Declares the commands that make a cluster a standby, change its source, or promote it. */
import { type Command, Option } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, drainOption, withWhere } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';

const HARMLESS = 'say that these transactions, which only the standby has, changed no data';

const ignoreAccount = (): Option =>
  new SetOption('--ignore-account <name>', 'leave USER@HOST, or USER at any host, out of the comparison of accounts');

const CLUSTER_CA = "the path on the old server of a copy of the cluster's ca.pem, or none to check no certificate";

export function addStandbyCommands(program: Command): void {
  withWhere(program.command('promote'))
    .description('make a standby cluster stop following its source and accept writes')
    .option('--stop-source-writes', 'set super_read_only on a MySQL source once the standby is close behind')
    .option('--when-read-only', 'wait until you have set read_only on a MySQL source, however quiet it is')
    .addOption(
      new Option(
        '--force',
        'promote even if the source is gone or still takes writes, and say what may be missing',
      ).conflicts(['stopSourceWrites', 'whenReadOnly', 'keepSource']),
    )
    .option('--keep-source', 'make a MySQL source a replica of the cluster, so that you can go back to it')
    .option('--cluster-ca <file>', `with --keep-source, ${CLUSTER_CA}`)
    .option('--print-sql', "with --keep-source, print the statements for a hosted source's owner, and run none")
    .addOption(new SetOption('--harmless <gtids>', `with --keep-source, ${HARMLESS}`))
    .addOption(ignoreAccount())
    .option('--timeout <seconds>', 'how long to wait until the standby has everything', atLeastOne, 60)
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      `
Without --force, it first compares the accounts, the definitions and the rows of the risky tables with the source's, and
refuses if something differs or an account could not log in here (docs/MIGRATE.md#the-proof).

The command finishes as soon as the source has read_only = ON and the standby has all of its transactions. A source that
still replicates from another server does not count as read-only. read_only does not stop accounts with SUPER or
CONNECTION_ADMIN, so set super_read_only if an application or a scheduled event uses one.

Without --when-read-only, a writable source counts as finished once it has committed nothing for 10 s, and whatever it
commits later is lost. Those 10 s must begin within the timeout.

A source that is a replica must be connected to its primary, have applied all that it has received, and be quiet for its
replica_net_timeout. A member of Group Replication or a PhxSQL node must be in contact with its majority.

If the time runs out, nothing is changed. The exit code is 3 if the cluster was promoted without --force, but the source
committed more in the last moment, could no longer be asked, or was to be kept and does not follow.

A cluster that was demoted in favour of this one counts as read-only. Once either cluster has been demoted, a quiet
source no longer counts as finished.

Examples:
  phxsql promote --stop-source-writes --keep-source --cluster-ca /etc/mysql/phxsql-ca.pem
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
  phxsql follow "mysql://mover@old?ssl-ca=old-ca.pem" --password-file mover.password
`,
    )
    .action(onCluster(async () => (await import('./follow.ts')).follow));
  addDemotions(program);
  addWayBackCommands(program);
}

function addDemotions(program: Command): void {
  const declare = (name: string, description: string, help: string): Command =>
    withWhere(program.command(name))
      .description(description)
      .argument('[url]', 'the standby, as phxsql://HOST1,HOST2,HOST3 (default: the server of promote --keep-source)')
      .option('--password-file <file>', "a file with the standby's secret")
      .addOption(new SetOption('--harmless <gtids>', HARMLESS))
      .addOption(ignoreAccount())
      .addOption(drainOption())
      .option('--timeout <seconds>', 'how long to wait for each step', atLeastOne, 60)
      .option('--json', 'print the result as JSON')
      .addHelpText('after', help);
  const load = async () => (await import('./demote.ts')).demote;
  declare(
    'swap',
    'give the writes to a standby or to the old server, and follow it without a copy',
    `
Run it at the site that takes the writes. It stops no write unless the other site follows this one, is close behind, and
has no transaction that this one lacks. It also compares the accounts, the definitions and the rows of the risky tables
(docs/MIGRATE.md#the-proof). A standby cluster then promotes itself, even if this command is interrupted.

Pause DDL, changes of accounts and XA transactions meanwhile. Otherwise the cluster may only change its master.

The exit code is 3 if this cluster has become a standby, but does not follow the other site yet.

Examples:
  phxsql swap "phxsql://far1,far2,far3?ssl-ca=far-ca.pem" --password-file far.secret
  phxsql swap
`,
  ).action(onCluster(load, true));
  declare(
    'demote',
    'make the cluster a standby of its own standby, which you then promote',
    `
This is the first half of phxsql swap, with the same checks. No site takes writes until you run phxsql promote at the
other one. For the old server, it prints the statements that open it for writes.

Example:
  phxsql demote "phxsql://far1,far2,far3?ssl-ca=far-ca.pem" --password-file far.secret
`,
  ).action(onCluster(load, false));
}

function addWayBackCommands(program: Command): void {
  const wayBack = program.command('way-back').description('manage the old server that promote --keep-source has kept');
  withWhere(wayBack.command('resume'))
    .description('make the old server follow the cluster again, with its present nodes and secret')
    .argument('[url]', "the old server's new address or account, as mysql://USER@HOST[:PORT]")
    .option('--password-file <file>', "a file with that account's password")
    .option('--cluster-ca <file>', `${CLUSTER_CA} (default: as before)`)
    .option('--print-sql', "print the statements for a hosted server's owner, and run none")
    .option('--json', 'print the result as JSON')
    .addHelpText('after', '\nExample:\n  phxsql way-back resume\n')
    .action(onCluster(async () => (await import('./way-back.ts')).resumeWayBack));
  withWhere(wayBack.command('end'))
    .description('stop the replication to the old server, and stop keeping the log for it')
    .option('--json', 'print the result as JSON')
    .addHelpText('after', '\nExample:\n  phxsql way-back end\n')
    .action(onCluster(async () => (await import('./way-back.ts')).endWayBack));
}
