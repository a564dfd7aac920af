/** Declares the `phxsql account` commands. */
import type { Command } from 'commander';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { AdminRestoreOptions, AdminSetOptions, ReplicaSetOptions, ReplicaShowOptions } from './account.ts';
import type { WildcardsOptions } from './account-wildcards.ts';

export function addAccountCommands(program: Command): void {
  const account = program
    .command('account')
    .description('manage root, wildcard grants and the account of binlog clients');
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
    .action(async (flags: AdminSetOptions) => (await import('./account.ts')).setAdmin(flags));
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
    .action(async (flags: AdminRestoreOptions) => (await import('./account.ts')).restoreAdmin(flags));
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
    .action(async (flags: WildcardsOptions) => (await import('./account-wildcards.ts')).enableWildcards(flags));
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
phxsql secret rotate changes it. The account exists at the dump ports only, and in no mysqld.

Examples:
  phxsql account replica show
  phxsql account replica show --json | jq -r .dump[0]
`,
    )
    .action(async (flags: ReplicaShowOptions) => (await import('./account.ts')).showReplica(flags));
}
