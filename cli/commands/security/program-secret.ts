import type { Command } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import type { SecretOptions } from './secret.ts';

export function addSecretCommands(program: Command): void {
  program
    .command('secret')
    .description("the cluster's secret, from which the passwords of its own accounts and the token of its calls follow")
    .command('rotate')
    .description('replace it, and with it all those passwords; each node is restarted three times, one after the other')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--timeout <seconds>', 'how long a node may take to come back', integer, 120)
    .option('--json', 'print where the new one is as JSON')
    .addHelpText(
      'after',
      `
Writes go on but for the switchovers. First every node accepts both secrets, then uses the new one, and the master gives the accounts
their new passwords; last the old one is accepted no more. Broken off, it goes on when it is given again. On several hosts do the same by
hand: secret_file has the secret in its first line, and one that is accepted beside it in a second; copy "old, new", then "new, old",
then "new" to all hosts, with phxsql node restart on each after every step. root's password: ALTER USER root@'%' IDENTIFIED BY …

Example:
  phxsql secret rotate
`,
    )
    .action(async (flags: SecretOptions) => (await import('./secret.ts')).rotateSecret(flags));
}
