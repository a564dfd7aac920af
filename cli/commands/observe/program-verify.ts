/** Declares the `phxsql verify` command. */

import type { Command } from 'commander';
import { onCluster } from '../../on-cluster.ts';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { SourceVerifyFlags } from './source-verify.ts';

export function addVerifyCommand(program: Command): void {
  program
    .command('verify')
    .description(
      'compare the tables, stored code and accounts of all nodes now, and take a node that differs out of service',
    )
    .addOption(new SetOption('--table <name>', 'only SCHEMA.TABLE, or all tables of SCHEMA'))
    .option('--load <percent>', 'the share of the time that is spent reading', integer, 50)
    .option('--restart', 'start over, and do not resume an interrupted run')
    .option('--report-only', 'take no node out of service')
    .option(
      '--source [url]',
      'compare a standby with its source instead, or a cluster with its old server or with the standby at a phxsql:// URL',
    )
    .option(
      '--password-file <file>',
      "with --source URL: a file with that account's password, or that cluster's secret",
    )
    .option('--json', 'print the result as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
The cluster also makes this comparison by itself, slowly; phxsql status shows the result.
The cluster keeps serving. Every ten seconds, commits wait a few milliseconds for a snapshot at one GTID set.
The majority's data counts as right, or the master's if there is no majority. A replica that differs goes into
maintenance: it keeps its vote, but serves no reads and cannot become master. If the master differs, no node is taken
out, because all replicas may have gone wrong in the same way. An interrupted run resumes when you start it again.
A table that only some nodes can read counts like a difference. A node that knows of its damage does not read it again.
With --table, only tables are compared.
Exit status: 0 if nothing differs, 1 if something does, 3 if nothing differs but a node, a table or a kind of
stored object could not be compared in full, as during an upgrade of MySQL. Searches in indexes, and histograms that the master
lacks, only give warnings.

--source compares the rows, definitions and stored code of a standby's master with the source, while both keep running, and
warns of the accounts that would stop a promotion. It takes no node out of service, and does not resume. After a difference,
phxsql promote and swap refuse until it has passed for all tables. A mysql:// URL names another account on the source.
The account needs SELECT and LOCK TABLES on *.*, and for stored code and accounts also SHOW VIEW, TRIGGER and EVENT.
A table that is being written is locked on the source until the standby has reached the same point, for about one second at
most, and about every ten seconds while it is read. So the standby must be less than 0.7 s behind. A lock can give a
transaction a deadlock error. If the command is killed or hangs, the source releases the lock within about three seconds.

At a cluster that takes writes, --source compares the old server of promote --keep-source, or the standby cluster whose URL
and secret you give. In place of a table lock, all commits then wait. The result for a standby cluster is not remembered.

Examples:
  phxsql verify
  phxsql verify --table shop.orders --load 20
  phxsql verify --json --report-only
  phxsql verify --source
`,
    )
    .action(async (flags: Partial<SourceVerifyFlags>, command: Command) => {
      const { source, passwordFile } = flags;
      if ((typeof source === 'string') !== (passwordFile !== undefined))
        command.error('error: a URL after --source and --password-file go together');
      const load = async () =>
        source === undefined ? (await import('./verify.ts')).verify : (await import('./source-verify.ts')).verifySource;
      await onCluster(load)(command);
    });
}
