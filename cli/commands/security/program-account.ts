import type { Command } from 'commander';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { AdminRestoreOptions, AdminSetOptions, ReplicaSetOptions, ReplicaShowOptions } from './account.ts';
import type { WildcardsOptions } from './account-wildcards.ts';

export function addAccountCommands(program: Command): void {
  const account = program.command('account').description('accounts people and programs come with');
  const where = (command: Command): Command =>
    command
      .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
      .option('--config <file>', 'or the configuration of one of its nodes');
  const admin = account.command('admin').description("manage root@'%', the owner of the data");
  where(admin.command('set').description("change root's password, in the cluster and in the file root.password"))
    .option('--password-file <file>', 'the new one (mode 0600), - for stdin (default: a generated one)')
    .option('--json', 'print where the new one is as JSON')
    .addHelpText(
      'after',
      `
The password that counts now is read from that file, too. On several hosts copy it to the others.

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
  const replica = account.command('replica').description('with which followers and CDC read the log at a dump port');
  where(replica.command('set').description('a password of their own for followers, in the file replica.password'))
    .option('--password-file <file>', 'it (mode 0600), - for stdin (default: a generated one)')
    .option('--json', 'print where it is as JSON')
    .addHelpText(
      'after',
      `
It is good at once at the nodes that find it beside their root.password: all of a cluster on one machine; on several hosts copy it to the
others. It outlives phxsql secret rotate. The one that follows from the secret stays good, too: nodes use it themselves.

Examples:
  phxsql account replica set
  phxsql account replica set --password-file - < new-password
`,
    )
    .action(async (flags: ReplicaSetOptions) => (await import('./account.ts')).setReplica(flags));
  where(replica.command('show').description('its name, its password, and where it is good'))
    .option('--json', 'as JSON')
    .addHelpText(
      'after',
      `
Without one of their own (account replica set) the password follows from the cluster's secret; phxsql secret rotate gives it another one.
No mysqld knows the account.

Examples:
  phxsql account replica show
  phxsql account replica show --json | jq -r .dump[0]
`,
    )
    .action(async (flags: ReplicaShowOptions) => (await import('./account.ts')).showReplica(flags));
}
