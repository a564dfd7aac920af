/** Declares the `phxsql account` commands. */
import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';
import type { ReplicaSetOptions } from './account.ts';

export function addAccountCommands(program: Command): void {
  const account = program
    .command('account')
    .description('manage root, wildcard grants, the accounts of binlog clients and the read token');
  const where = (command: Command): Command =>
    command
      .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', 'or the configuration of one of its nodes');
  const admin = account.command('admin').description("manage root@'%', the owner of the data");
  where(admin.command('set').description("change root's password, in the cluster and in the file root.password"))
    .option(
      '--password-file <file>',
      'a file (mode 0600) with the new password, or - for stdin (default: generate one)',
    )
    .option('--json', 'print the path of the password file as JSON')
    .addHelpText(
      'after',
      `
The present password is read from the same file. With several hosts, copy the file to the others afterwards.

Examples:
  phxsql account admin set
  phxsql account admin set --password-file - < new-password
`,
    )
    .action(onCluster(async () => (await import('./account.ts')).setAdmin));
  where(admin.command('restore').description('bring root back after it was locked, dropped or overwritten by a dump'))
    .option('--json', 'print the path of the password file as JSON')
    .addHelpText(
      'after',
      `
Run it on the master's host. Root is unlocked or created, with its privileges and the password in root.password.

Examples:
  phxsql account admin restore
`,
    )
    .action(onCluster(async () => (await import('./account.ts')).restoreAdmin));
  const wildcards = account.command('wildcards').description('manage the meaning of _ and % in a GRANT');
  where(
    wildcards.command('enable').description('make escaped and wildcard grants work, by turning partial_revokes off'),
  )
    .option('--yes', 'make the switch; without it, only show what would change')
    .option('--json', 'print the changes as JSON')
    .addHelpText(
      'after',
      `
New clusters do not need this. Run it on the master's host, once every node runs this release. No node restarts.
The switch cannot be undone, and privileges can no longer be revoked for single schemas.

Examples:
  phxsql account wildcards enable
  phxsql account wildcards enable --yes
`,
    )
    .action(onCluster(async () => (await import('./account-wildcards.ts')).enableWildcards));
  const replica = account
    .command('replica')
    .description('manage the account with which binlog clients read the log at a dump port');
  where(replica.command('set').description('give binlog clients their own password, in the file replica.password'))
    .option(
      '--password-file <file>',
      'a file (mode 0600) with the new password, or - for stdin (default: generate one)',
    )
    .option('--json', 'print the path of the password file as JSON')
    .addHelpText(
      'after',
      `
The password works at once on every node that finds the file beside its root.password. With several hosts, copy the
file to the others. phxsql secret rotate does not change it. The password that is derived from the cluster's secret
stays valid too, because the nodes use it themselves.

Examples:
  phxsql account replica set
  phxsql account replica set --password-file - < new-password
`,
    )
    .action(async (flags: ReplicaSetOptions) => (await import('./account.ts')).setReplica(flags));
  where(replica.command('show').description('show its name, its password and the dump ports'))
    .option('--json', 'print them as JSON')
    .addHelpText(
      'after',
      `
Unless you have run phxsql account replica set, the password is derived from the cluster's secret, and
phxsql secret rotate changes it. The account exists only at the dump ports, not in any mysqld.

Examples:
  phxsql account replica show
  phxsql account replica show --json | jq -r .dump[0]
`,
    )
    .action(onCluster(async () => (await import('./account.ts')).showReplica));
  const http = account.command('http').description('show the credential for the HTTP port');
  where(http.command('show').description('print the token for the status page, /status, /events and /cluster'))
    .option('--json', 'print it as JSON')
    .addHelpText(
      'after',
      `
Unless [http] read_token_file names a file, the token is derived from the cluster's secret, and phxsql secret rotate
changes it. Give it to a browser as the password, with any user name.

Examples:
  phxsql account http show
  phxsql account http show --config /etc/phxsql/node.toml
`,
    )
    .action(async (flags: Where & { json?: true }) => (await import('./account-http.ts')).showReadToken(flags));
  addCdcCommands(account.command('cdc').description('manage the accounts of CDC tools, such as Debezium'), where);
}

function addCdcCommands(cdc: Command, where: (command: Command) => Command): void {
  const command = (usage: string, description: string, help: string): Command =>
    where(cdc.command(usage).description(description))
      .option('--json', 'print the result as JSON')
      .addHelpText('after', `\n${help}\n`);
  command(
    'add <name>',
    'create an account that can read the log at the dump ports, and read tables',
    `Run it on the master's host. The log holds the changes of all databases, so the account sees them all, whatever
--databases says. It cannot write, and it cannot read the binlog of a mysqld.

Examples:
  phxsql account cdc add debezium --password-file debezium.password --hold-log
  phxsql account cdc add cache --password-file - --databases shop billing < cache.password`,
  )
    .requiredOption('--password-file <file>', 'a file (mode 0600) with its password, or - for stdin')
    .option('--databases <names...>', 'the databases whose tables it may read (default: all)')
    .option('--hold-log', 'keep the log that it has not read, up to [log] cap_gib')
    .action(onCluster(async () => (await import('./account-cdc.ts')).addCdc));
  command(
    'list',
    'list the accounts that can read the log',
    `Run it on the master's host. phxsql status shows the position and the lag of each connection.

Examples:
  phxsql account cdc list`,
  ).action(onCluster(async () => (await import('./account-cdc.ts')).listCdc));
  command(
    'remove <name>',
    'drop the account, release its hold and end its dumps',
    `Run it on the master's host. An account that was given the role phxsql_cdc with GRANT only loses that role.

Examples:
  phxsql account cdc remove debezium`,
  ).action(onCluster(async () => (await import('./account-cdc.ts')).removeCdc));
  command(
    'hold <name>',
    'keep the log that the account has not read, up to [log] cap_gib',
    `Run it on the master's host. The hold starts at the present end of the log, and then follows the consumer. Give
each consumer its own account: a hold cannot tell two of them apart.

Examples:
  phxsql account cdc hold debezium`,
  ).action(onCluster(async () => (await import('./account-cdc.ts')).holdCdc));
  command(
    'release <name>',
    'stop keeping the log for the account',
    `The account can still read the log that is kept under [log] keep_hours and keep_gib.

Examples:
  phxsql account cdc release debezium`,
  ).action(onCluster(async () => (await import('./account-cdc.ts')).releaseCdc));
}
