import { type Command, InvalidArgumentError, Option } from 'commander';
import { EVENT_KINDS } from '../../../base/journal.ts';
import { isLevel, LOG_LEVELS, type LogLevel } from '../../../observe/log-level.ts';
import { onCluster } from '../../on-cluster.ts';
import { atLeastOne, integer, nodeNumber, pastTime, withWhere } from '../../program-flags.ts';
import type { ReportOptions } from './report.ts';

function processOf(text: string): string {
  if (/^(mysqld|binlogsvr|agent|proxy(-\d+)?|monitor|archiver|supervisor)$/.test(text)) return text;
  throw new InvalidArgumentError('Give one of mysqld, binlogsvr, agent, proxy, monitor, archiver, supervisor.');
}

function levelOf(text: string): LogLevel {
  if (isLevel(text)) return text;
  throw new InvalidArgumentError(`Give one of ${LOG_LEVELS.join(', ')}.`);
}

/** Declares the commands that inspect a cluster. */
export function addObserveCommands(program: Command): void {
  withWhere(
    program.command('events').description('list outages, failovers and recoveries of all nodes, with their causes'),
  )
    .option('--follow', 'keep printing new events until Ctrl-C')
    .option(
      '--since <time>',
      'a duration (30m, 12h, 7d) or a date and time, in UTC unless it names a zone (default: 24h)',
      (text) => pastTime(text, Date.now()),
    )
    .option('--max <n>', 'show at most this many of the newest events', atLeastOne, 200)
    .option('--node <id>', 'show only what this node recorded', nodeNumber)
    .addOption(new Option('--kind <kind...>', 'show only these kinds').choices([...EVENT_KINDS]))
    .option('--json', 'print JSON; with --follow, one object per line')
    .addHelpText(
      'after',
      `
Each node keeps its events in DATA_DIR/journal, up to 1 MiB per process. An event that several nodes recorded is shown
once. Times come from each node's own clock. If a node is down and its directory is on this machine, its journal is
read from there. The kind "writes" gives the start, the end and the cause of each period without writes.

Examples:
  phxsql events
  phxsql events --since 12h --kind election failover
  phxsql events --since '2026-01-31 14:00' --kind writes
  phxsql events --follow --json | jq --unbuffered -c '{at, kind, what}'
`,
    )
    .action(onCluster(async () => (await import('./events.ts')).showEvents));
  withWhere(program.command('logs').description("print the logs of the nodes' processes, mysqld included"))
    .option('--node <id>', 'show only this node', nodeNumber)
    .option('--process <name>', 'show only mysqld, binlogsvr, agent, proxy, monitor, archiver or supervisor', processOf)
    .option('-n, --lines <n>', 'how many of the newest lines to show', integer, 100)
    .option('-f, --follow', 'keep printing new lines until Ctrl-C')
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      `
It merges the files in DATA_DIR/log by time, and reads up to 1 MiB of each node's newest lines. A node on this machine
need not be running. Under systemd or in a container, the supervisor logs to the service manager instead.
Exit status: 0, or 1 if the logs of a node could not be read.

Examples:
  phxsql logs
  phxsql logs --node 2 --process mysqld --lines 20
  phxsql logs --follow
`,
    )
    .action(onCluster(async () => (await import('./logs.ts')).showLogs));
  withWhere(program.command('watch').description('show the status continuously, until Ctrl-C'))
    .option('--interval <ms>', 'how often to ask the nodes', atLeastOne, 500)
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      '\nOn a terminal it redraws a table. Otherwise it prints a line for each change.\n\nExamples:\n  phxsql watch\n  phxsql watch --json | jq --unbuffered -c .master\n',
    )
    .action(onCluster(async () => (await import('./watch.ts')).watch));
  withWhere(program.command('master').description('ask a majority of the voters which node is the master'))
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      `
Unlike status, which combines what each node believes, this answer is current at the time of the call.
Exit status: 0 if there is a master, 1 if there is none or no majority answers.

Examples:
  phxsql master
  phxsql master --json | jq -r '"\\(.host):\\(.mysql)"'
`,
    )
    .action(onCluster(async () => (await import('./quorum-read.ts')).showMaster));
  withWhere(
    program
      .command('gtid')
      .description('show the committed GTIDs, and those that each MySQL server has not executed yet'),
  )
    .option('--json', 'print JSON')
    .addHelpText('after', "\nExamples:\n  phxsql gtid\n  phxsql gtid --json | jq '.nodes[] | {node, transactions}'\n")
    .action(onCluster(async () => (await import('./quorum-read.ts')).showGtid));
  withWhere(program.command('sessions').description("list the sessions on all nodes, with each client's real address"))
    .option('--active', 'leave out the sessions that are idle outside a transaction')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      `
The oldest transactions come first. "node" and "id" name the MySQL server and the connection there. "via" is where the
client came in: rw, ro, split (the statement-aware port), dump, or mysql for a direct connection. A client of the
statement-aware port may have a session on the master and one on a replica. The cluster's own accounts are left out.
Statements are shortened, and shown without their strings and comments, which may hold passwords.

The column "tied to the master" appears if a client of the statement-aware port sends no reads to replicas, or would be
closed at a change of master. It says why.

The JSON has "sessions" (node, id, client, via, user, host, database, transactionMs, command, seconds, state, statement,
readsOnMaster, endsWithMaster) and "missing" (node, part, reason). What is unknown is null there, and ? in the table.
Exit status: 0, or 1 if the list is incomplete, because a node does not answer.

Examples:
  phxsql sessions --active
  phxsql sessions --json | jq '.sessions[] | select(.transactionMs > 5000)'
`,
    )
    .action(onCluster(async () => (await import('./sessions.ts')).showSessions));
  withWhere(program.command('doctor').description('find problems and risks, and say what to do about them'))
    .option('--all', 'also list the checks that passed')
    .option('--json', 'print every finding as JSON')
    .addHelpText(
      'after',
      `
It reports everything that status warns of, and also checks ports, clocks, versions and the number of voters. For nodes
on this machine it checks disk space, table engines, encrypted tables and privileges too, so run it on each host.
Exit status: 0 if there are at most warnings, 1 if there is an error, such as a node that cannot serve.

Examples:
  phxsql doctor --all
  phxsql doctor --json | jq '.[] | select(.level != "ok")'
`,
    )
    .action(onCluster(async () => (await import('./doctor.ts')).doctor));
  withWhere(program.command('report').description('write an archive for a bug report, without secrets or row values'))
    .option('--out <file>', 'the file to create, or - for stdout (default: phxsql-report-TIME.tar.gz)')
    .addHelpText(
      'after',
      `
The archive holds versions, status, doctor, recent events, settings and the logs of this host. The cluster may be down.
The command lists what it has put in and what it has left out, and uploads nothing. See docs/REPORT.md.
Exit status: 0 if the archive was written, even if parts of it are missing.

Examples:
  phxsql report
`,
    )
    .action(async (flags: ReportOptions) => (await import('./report.ts')).writeReport(flags));
  const log = program.command('log').description('control how much the nodes log');
  withWhere(
    log
      .command('level')
      .description('change the log level of running nodes')
      .argument('<level>', LOG_LEVELS.join(', '), levelOf),
  )
    .option('--node <id>', 'change only this node', nodeNumber)
    .option('--process <name>', 'change only binlogsvr, agent, proxy, monitor, archiver or supervisor')
    .option('--json', "print each node's answer as JSON")
    .addHelpText(
      'after',
      `
The level lasts until the node restarts. PHXSQL_LOG_LEVEL sets the level at start. \`phxsql logs\` prints the logs.

Examples:
  phxsql log level debug --node 2 --process agent
  phxsql log level info
`,
    )
    .action(onCluster(async () => (await import('../node/log-level.ts')).setLogLevel));
}
