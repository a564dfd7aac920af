/** Declares `phxsql chaos`. */

import { type Command, Option } from 'commander';
import { DEFAULT_DIR, integer } from '../../program-flags.ts';
import { SetOption } from '../../set-option.ts';
import type { ChaosOptions } from './chaos.ts';

const SEEDS = 1_000_000;

export function addChaosCommand(program: Command): void {
  program
    .command('chaos')
    .description('inject faults into a test cluster under load, and check what its clients saw')
    .option('--minutes <n>', 'how long to run', integer, 5)
    .addOption(
      new Option('--seed <n>', 'the same seed gives the same schedule of faults')
        .argParser(integer)
        .default(Date.now() % SEEDS, 'from the clock'),
    )
    .addOption(
      new SetOption('--faults <list>', 'kinds and groups of faults, separated by commas; -KIND excludes one').default(
        ['all'],
        'all',
      ),
    )
    .option('--out <dir>', 'where to write history.jsonl, report.html and verdict.json (default: a new directory here)')
    .option('--check <history>', 'only check a recorded history')
    .option('--json', 'print the verdict as JSON')
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes')
    .addHelpText(
      'after',
      `
The cluster's configuration must have allow = true in [chaos]. The command kills, freezes and starts processes, changes the
master, adds and removes nodes, and drops and recreates the database phxsql_chaos. It signals only nodes on this machine,
and relies on phxsql cluster start or systemd to restart them. If no node is on this machine, it only switches over.
The groups are all, none, kill, term and stop. The exit status is 0 if nothing was found, and 1 if something was found or
could not be checked. The report has the details.

Examples:
  printf '[chaos]\\nallow = true\\n' > test.toml; phxsql cluster start --settings test.toml --detach
  phxsql chaos --minutes 10 --seed 7
  phxsql chaos --faults kill,switchover,-kill-node
  phxsql chaos --check phxsql-chaos-7-…/history.jsonl
`,
    )
    .action(async (flags: ChaosOptions) => (await import('./chaos.ts')).chaos(flags));
}
