import type { Command } from 'commander';
import { DEFAULT_DIR, integer, nodeNumber } from '../../program-flags.ts';
import type { CaOptions, IssueOptions, RotateOptions } from './ca.ts';

/** Declares the `phxsql ca` commands and their help. */
export function addCaCommands(program: Command): void {
  const ca = program.command('ca').description("manage the cluster's own certificate authority");
  ca.command('show')
    .description('list the certificates and when they expire')
    .option('--dir <dir>', 'a cluster on this machine, or the output of phxsql init --hosts', DEFAULT_DIR)
    .option('--json', 'print JSON, for scripts')
    .addHelpText('after', '\nExample:\n  phxsql ca show --dir ./prod\n')
    .action(async (flags: CaOptions) => (await import('./ca.ts')).showCertificates(flags));
  ca.command('issue')
    .description('issue certificates for a new node or an administrator')
    .option('--dir <dir>', 'a cluster on this machine, or the output of phxsql init --hosts', DEFAULT_DIR)
    .option('--node <id>', 'the id of the new node; it must never have been used', nodeNumber)
    .option('--host <host>', 'with --node: its host name or address')
    .option('--admin', 'issue a certificate for an administrator, who may change the cluster')
    .option('--out <dir>', 'the directory to write the files to')
    .option('--json', 'print which files were written as JSON')
    .addHelpText(
      'after',
      `
For a node this writes ca.pem, node.pem and mysql.pem. For an administrator it writes ca.pem and admin.pem.
All files but ca.pem hold a private key, so copy them securely and keep their mode 0600.

Examples:
  phxsql ca issue --node 4 --host db4.example.com --out ./db4
  phxsql ca issue --admin --out ~/.phxsql-admin
`,
    )
    .action(async (flags: IssueOptions) => (await import('./ca.ts')).issueCertificates(flags));
  ca.command('rotate')
    .description('reissue all certificates; nodes load them without a restart')
    .option('--dir <dir>', 'a cluster on this machine, or the output of phxsql init --hosts', DEFAULT_DIR)
    .option('--authority', 'also replace the authority, because it expires or its key may have leaked')
    .option('--finish', 'on several hosts: stop trusting the old authority')
    .option('--timeout <seconds>', 'how long to wait until the nodes use them', integer, 60)
    .option('--json', 'print which files were written as JSON')
    .addHelpText(
      'after',
      `
On one machine, the command waits until the running nodes use the new certificates. On several hosts, copy the files
that it lists to each host. Nodes check their files every two seconds.

On several hosts, replacing the authority takes three steps. Copy the files after each one:
1. With --authority, the nodes trust both the old and the new authority.
2. Without a flag, the nodes get certificates from the new authority.
3. With --finish, the nodes stop trusting the old authority.

Examples:
  phxsql ca rotate
  phxsql ca rotate --dir ./prod
  phxsql ca rotate --authority
`,
    )
    .action(async (flags: RotateOptions) => (await import('./ca.ts')).rotateCertificates(flags));
}
