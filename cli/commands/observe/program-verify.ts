/** Declares the `phxsql verify` command. */
import type { Command } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import type { VerifyFlags } from './verify.ts';

export function addVerifyCommand(program: Command): void {
  program
    .command('verify')
    .description(
      'compare the tables, stored code and accounts of all nodes now, and take a node that differs out of service',
    )
    .option('--table <name>', 'only SCHEMA.TABLE, or all tables of SCHEMA')
    .option('--load <percent>', 'the share of the time that is spent reading', integer, 50)
    .option('--restart', 'start over, and do not resume an interrupted run')
    .option('--report-only', 'take no node out of service')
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
stored object could not be compared in full, as during an upgrade of MySQL. FULLTEXT searches only give warnings.

Examples:
  phxsql verify
  phxsql verify --table shop.orders --load 20
  phxsql verify --json --report-only
`,
    )
    .action(async (flags: VerifyFlags) => (await import('./verify.ts')).verify(flags));
}
