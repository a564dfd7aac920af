import type { Command } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import type { VerifyFlags } from './verify.ts';

export function addVerifyCommand(program: Command): void {
  program
    .command('verify')
    .description(
      'compares the data of all nodes, chunk by chunk, each at one GTID set; who differs is taken out of service',
    )
    .option('--table <name>', 'only SCHEMA.TABLE, or all tables of SCHEMA')
    .option('--load <percent>', 'share of the time in which it reads', integer, 50)
    .option('--restart', 'from the beginning, where an earlier one was broken off')
    .option('--report-only', 'takes nobody out of service')
    .option('--json', 'print what it found as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
Clients go on; every ten seconds their commits wait some milliseconds for a snapshot. What most nodes have is right, without a majority
what the master has. Who has something else goes into maintenance: it keeps its vote, is not elected, takes no readers. Where that is the
master nobody does: most may have gone wrong alike, so a person has to look. Broken off, it goes on when it is given again.
Users' tables only, not schema mysql.
Exit status: 0 nothing differs, 1 something does, 3 nothing does, but not all nodes could be compared.

Examples:
  phxsql verify
  phxsql verify --table shop.orders --load 20
  phxsql verify --json --report-only
`,
    )
    .action(async (flags: VerifyFlags) => (await import('./verify.ts')).verify(flags));
}
