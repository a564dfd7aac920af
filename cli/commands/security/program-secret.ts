import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';

/** Declares the `phxsql secret` command and its help. */
export function addSecretCommands(program: Command): void {
  program
    .command('secret')
    .description("manage the cluster's secret, from which its internal passwords and tokens are derived")
    .command('rotate')
    .description('replace the secret and the internal passwords, with three rolling restarts')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--timeout <seconds>', 'how long a node may take to come back', integer, 120)
    .option('--json', 'print the path of the new secret as JSON')
    .addHelpText(
      'after',
      `
Writes continue, except during the switchovers. First every node accepts both secrets. Then every node uses the new
one, and the master changes the passwords of the internal accounts. Finally the nodes refuse the old secret. If the
command is interrupted, run it again to resume.

On several hosts, do the same by hand. The first line of secret_file is the secret in use, and a second line is
accepted too. Copy "old, new", then "new, old", then "new" to all hosts, and restart each node after every step.

This does not change root's password. Use ALTER USER for that.

Example:
  phxsql secret rotate
`,
    )
    .action(onCluster(async () => (await import('./secret.ts')).rotateSecret));
}
