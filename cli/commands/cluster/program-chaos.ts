/** Declares `phxsql chaos`. */
import { type Command, Option } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import type { ChaosOptions } from './chaos.ts';

const SEEDS = 1_000_000;

export function addChaosCommand(program: Command): void {
  program
    .command('chaos')
    .description('make faults in a test cluster under load, and judge what its clients saw')
    .option('--minutes <n>', 'how long', integer, 5)
    .addOption(
      new Option('--seed <n>', 'of the schedule: the same seed is the same schedule')
        .argParser(integer)
        .default(Date.now() % SEEDS, 'by the clock'),
    )
    .option('--faults <list>', 'kinds and groups, with commas between; -KIND takes away', 'all')
    .option('--out <dir>', 'for history.jsonl, report.html and verdict.json (default: a new directory here)')
    .option('--check <history>', 'instead: judge a recorded history')
    .option('--json', 'print the verdict as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
Refused unless the configuration of the cluster says [chaos] allow = true: processes are killed, stopped and started, masters change, nodes
join and leave, and the database phxsql_chaos is dropped and made anew. Signals go to nodes of this machine only; whoever runs them
(phxsql cluster start, systemd) has to start again what ends. Where no node's directory is on this machine, it switches over only.
Groups: all, none, kill, term, stop. Exit status: 0 nothing found, 1 something was (or not
everything could be checked), with what in the report.

Examples:
  printf '[chaos]\\nallow = true\\n' > test.toml; phxsql cluster start --settings test.toml --detach
  phxsql chaos --minutes 10 --seed 7
  phxsql chaos --faults kill,switchover,-kill-node
  phxsql chaos --check phxsql-chaos-7-…/history.jsonl
`,
    )
    .action(async (flags: ChaosOptions) => (await import('./chaos.ts')).chaos(flags));
}
