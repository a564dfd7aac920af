import type { Command } from 'commander';
import { DEFAULT_DIR, integer, nodeNumber } from '../../program-flags.ts';
import type { CaOptions, IssueOptions, RotateOptions } from './ca.ts';

export function addCaCommands(program: Command): void {
  const ca = program.command('ca').description("the cluster's own certificate authority");
  ca.command('show')
    .description('whose certificates there are, and when they end')
    .option('--dir <dir>', 'a cluster on this machine, or what phxsql init --hosts made', DEFAULT_DIR)
    .option('--json', 'as JSON, for scripts')
    .addHelpText('after', '\nExample:\n  phxsql ca show --dir ./prod\n')
    .action(async (flags: CaOptions) => (await import('./ca.ts')).showCertificates(flags));
  ca.command('issue')
    .description('issue the certificates of one more node, or of an administrator')
    .option('--dir <dir>', 'a cluster on this machine, or what phxsql init --hosts made', DEFAULT_DIR)
    .option('--node <id>', 'the node, whose id nobody ever had', nodeNumber)
    .option('--host <host>', 'with --node: its name or address')
    .option('--admin', 'an administrator, who may change the cluster')
    .option('--out <dir>', 'where the files go, for that host or person')
    .option('--json', 'print which files were written as JSON')
    .addHelpText(
      'after',
      `
Writes ca.pem, and node.pem and mysql.pem, or admin.pem; each of the latter holds a key: copy them by a safe way, keep mode 0600.

Examples:
  phxsql ca issue --node 4 --host db4.example.com --out ./db4
  phxsql ca issue --admin --out ~/.phxsql-admin
`,
    )
    .action(async (flags: IssueOptions) => (await import('./ca.ts')).issueCertificates(flags));
  ca.command('rotate')
    .description('issue all certificates anew; nodes take them into use without a restart')
    .option('--dir <dir>', 'a cluster on this machine, or what phxsql init --hosts made', DEFAULT_DIR)
    .option('--authority', 'also replace the authority, whose key may have leaked or which ends')
    .option('--finish', 'of another authority, on several hosts: trust it only')
    .option('--timeout <seconds>', 'how long to wait until the nodes use them', integer, 60)
    .option('--json', 'print which files were written as JSON')
    .addHelpText(
      'after',
      `
On one machine it waits for the running nodes. On several hosts copy the files it names to each host: nodes look at theirs every two
seconds. There another authority takes three steps, each copied before the next: ca rotate --authority (everybody trusts both), ca
rotate (certificates of the new one), ca rotate --finish (the old one is trusted no more).

Examples:
  phxsql ca rotate
  phxsql ca rotate --authority
`,
    )
    .action(async (flags: RotateOptions) => (await import('./ca.ts')).rotateCertificates(flags));
}
