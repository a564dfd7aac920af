import { type Command, InvalidArgumentError, Option } from 'commander';
import { EVENT_KINDS } from '../../../base/journal.ts';
import { isLevel, LOG_LEVELS, type LogLevel } from '../../../node/log-level.ts';
import { atLeastOne, DEFAULT_DIR, integer, seconds } from '../../program-flags.ts';
import type { LogLevelOptions } from '../node/log-level.ts';
import type { DoctorOptions } from './doctor.ts';
import type { EventsOptions } from './events.ts';
import type { QuorumOptions } from './quorum-read.ts';
import type { WatchOptions } from './watch.ts';

const where = (command: Command): Command =>
  command
    .option('--dir <dir>', 'a cluster on this machine', DEFAULT_DIR)
    .option('--config <file>', 'or the configuration of one of its nodes');

function levelOf(text: string): LogLevel {
  if (isLevel(text)) return text;
  throw new InvalidArgumentError(`one of ${LOG_LEVELS.join(', ')} is wanted`);
}

/** Commands that only look. */
export function addObserveCommands(program: Command): void {
  where(
    program
      .command('events')
      .description('what happened: elections, failovers, recoveries, with reasons, of all nodes'),
  )
    .option('--follow', 'go on showing what happens, until Ctrl-C')
    .addOption(
      new Option('--since <time>', 'how far back: 30m, 12h, 7d').argParser(seconds).default(seconds('24h'), '24h'),
    )
    .option('--max <n>', 'the newest so many', atLeastOne, 200)
    .option('--node <id>', 'only what this node saw', integer)
    .addOption(new Option('--kind <kind...>', 'only these kinds').choices([...EVENT_KINDS]))
    .option('--json', 'as JSON; with --follow one object a line')
    .addHelpText(
      'after',
      `
Every node keeps what it did in DATA_DIR/journal (at most 1 MiB a process); what the log decided is told once, by whoever saw it first.
Times are those of each node's own clock. The journal of a node that does not answer is read from its directory, if that is here.

Examples:
  phxsql events
  phxsql events --since 12h --kind election failover
  phxsql events --follow --json | jq --unbuffered -c '{at, kind, what}'
`,
    )
    .action(async (flags: EventsOptions) => (await import('./events.ts')).showEvents(flags));
  where(program.command('watch').description('the status, live, until Ctrl-C'))
    .option('--interval <ms>', 'how often the nodes are asked', atLeastOne, 500)
    .option('--json', 'one status a line')
    .addHelpText(
      'after',
      '\nOn a terminal a table that is redrawn, else a line for each change.\n\nExamples:\n  phxsql watch\n  phxsql watch --json | jq --unbuffered -c .master\n',
    )
    .action(async (flags: WatchOptions) => (await import('./watch.ts')).watch(flags));
  where(program.command('master').description('who is master, as a majority of the nodes has it'))
    .option('--json', 'as JSON')
    .addHelpText(
      'after',
      `
Unlike status, which puts together what each node believes, this asks a majority: what it says was so after the question came.
Exit status: 0 there is one, 1 there is none, or no majority answers.

Examples:
  phxsql master
  phxsql master --json | jq -r '"\\(.host):\\(.mysql)"'
`,
    )
    .action(async (flags: QuorumOptions) => (await import('./quorum-read.ts')).showMaster(flags));
  where(
    program
      .command('gtid')
      .description('the GTIDs in the log, as a majority has it, and what each MySQL lacks of them'),
  )
    .option('--json', 'as JSON')
    .addHelpText('after', "\nExamples:\n  phxsql gtid\n  phxsql gtid --json | jq '.nodes[] | {node, transactions}'\n")
    .action(async (flags: QuorumOptions) => (await import('./quorum-read.ts')).showGtid(flags));
  where(program.command('doctor').description('looks for what is wrong or will be, and says what to do'))
    .option('--all', 'also what is well')
    .option('--json', 'every finding as JSON')
    .addHelpText(
      'after',
      `
Reachability of every port, time, versions, voters, and of nodes on this machine disk, table engines and privileges. Run it on each host.
Exit status: 0 no error (there may be warnings), 1 errors.

Examples:
  phxsql doctor --all
  phxsql doctor --json | jq '.[] | select(.level != "ok")'
`,
    )
    .action(async (flags: DoctorOptions) => (await import('./doctor.ts')).doctor(flags));
  const log = program.command('log').description('what the processes of the nodes log');
  where(
    log.command('level').description('change it while they run').argument('<level>', LOG_LEVELS.join(', '), levelOf),
  )
    .option('--node <id>', 'only of this node', integer)
    .option('--process <name>', 'only of this process: binlogsvr, agent, proxy, monitor, supervisor')
    .option('--json', 'print what each node said as JSON')
    .addHelpText(
      'after',
      `
It lasts until the node is started again; PHXSQL_LOG_LEVEL is what all begin with. The logs are DATA_DIR/log/*.log, JSON lines.

Examples:
  phxsql log level debug --node 2 --process agent
  phxsql log level info
`,
    )
    .action(async (level: LogLevel, flags: LogLevelOptions) =>
      (await import('../node/log-level.ts')).setLogLevel(level, flags),
    );
}
