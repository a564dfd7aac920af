// Reads the command line of `npm run bench`.

import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { known, milliseconds, positive, positives, refuse } from './flags.ts';
import { titleOfRun } from './matrix.ts';
import { type Choice, ROW_NAMES, ROWS, TARGET_ROWS, USUAL_RTT_MS } from './plans.ts';
import { RIGS } from './rigs/all.ts';
import { programIn } from './rigs/other-builds.ts';
import { WORKLOADS } from './sysbench.ts';

const RIG_NAMES = RIGS.map(({ name }) => name);

export const USAGE = `usage: npm run bench -- [options]

Without options it measures these rows and the chart on PhxSQL, semi-sync and Group Replication, and the targets on
the release too. Everything has three interleaved rounds.

${ROWS.map((run, i) => `  ${String(i + 1).padEnd(9)}${`${run.rttMs} ms`.padEnd(8)}${titleOfRun(run)}`).join('\n')}
  idle     the processor time without clients
  backlog  how fast a replica works off a backlog (only builds of PhxSQL, unless --rows names it)
  gaps     how long writes pause at three faults (the same)
  targets  stands for ${TARGET_ROWS.join(',')}

Each set-up runs on three hosts in network namespaces. Without root it runs on loopback, with no delay.
Only one set-up runs at a time. After a stop or a failure, the same command measures what is missing.

  --rows R,…         only these rows
  --rtt MS,…         only the rows with these round trips; with --rows or a matrix, runs those at these round trips
  --only A,…         only these set-ups: ${RIG_NAMES.join(', ')}
  --checkout DIR     adds the PhxSQL of another checkout as a set-up; may be repeated
  --rounds N  --seconds N (of a run)
  --warm-up N        the seconds for which builds of PhxSQL are warmed up (default 60)
  --no-failover      leaves out the write gaps
  --settings FILE    TOML tables for every node of ours, except those of the release
  --split            uses our statement-aware port, and every statement commits by itself
  --slow-fsync       adds 1 ms to every fsync of every set-up
  --loopback         uses no namespaces, even as root
  --minutes M        begins no round that is expected to end later than that
  --state FILE       where results are kept after each run (default .bench/rows.json, curve.json, full.json, quick.json or chosen.json)
  --report           measures nothing, and writes the results of the same command into test/bench/results/ or into --out DIR;
                     the tables of the default run and the chart also go into docs/

A matrix runs every workload with every number of clients at every rate, by default at ${USUAL_RTT_MS} ms. These options choose one:

  --curve            inserts at rising rates on PhxSQL, semi-sync and Group Replication, for the chart of latency against load
  --full             all workloads on all peers, with write gaps, which takes an hour and a half
  --quick            a short form of that, without write gaps
  --workloads W,…    these of ${WORKLOADS.join(', ')}
  --threads N,…      these numbers of clients
  --rates N,…        these transactions a second; without a rate, each client goes on as soon as it is answered

  --soak             runs oltp_insert on ours for --minutes (10) with --threads (64) at --rtt (${USUAL_RTT_MS}), and prints throughput,
                     lag and memory after each minute, or after each --seconds`;

export type Options = Readonly<{
  action: 'help' | 'soak' | 'report' | 'measure';
  choice: Omit<Choice, 'network'>;
  /** The name of the file for the results. Only the whole default plan is called 'rows'. */
  name: string;
  loopback: boolean;
  minutes: number | undefined;
  state: string | undefined;
  out: string | undefined;
}>;

const TEXT = { type: 'string' } as const;
const SWITCH = { type: 'boolean', default: false } as const;
const FLAGS = {
  rows: TEXT,
  rtt: TEXT,
  only: TEXT,
  checkout: { type: 'string', multiple: true },
  rounds: TEXT,
  seconds: TEXT,
  'warm-up': TEXT,
  'no-failover': SWITCH,
  settings: TEXT,
  split: SWITCH,
  'slow-fsync': SWITCH,
  loopback: SWITCH,
  minutes: TEXT,
  state: TEXT,
  report: SWITCH,
  out: TEXT,
  curve: SWITCH,
  full: SWITCH,
  quick: SWITCH,
  workloads: TEXT,
  threads: TEXT,
  rates: TEXT,
  soak: SWITCH,
  help: SWITCH,
} as const;

/** If a value is wrong, the process says so and exits with status 2. */
export function parseOptions(args: readonly string[]): Options {
  const { values: flags } = parseArgs({ args: [...args], options: FLAGS });
  const given = <T>(flag: keyof typeof FLAGS, parse: (flag: string, text: string) => T): T | undefined =>
    typeof flags[flag] === 'string' ? parse(flag, flags[flag]) : undefined;
  const names = <T extends string>(flag: keyof typeof FLAGS, all: readonly T[]): readonly T[] | undefined =>
    given(flag, (_, text) => known(flag, text.split(','), all));
  const preset = (['curve', 'quick', 'full'] as const).find((each) => flags[each]);
  const hasOwnMatrix = (flags.workloads ?? flags.threads ?? flags.rates) !== undefined;
  const choice: Options['choice'] = {
    matrix: preset ?? (hasOwnMatrix ? 'chosen' : undefined),
    rigs: names('only', RIG_NAMES),
    checkouts: flags.checkout?.map(checkoutAt),
    rows: names('rows', ROW_NAMES),
    rttsMs: given('rtt', milliseconds),
    workloads: names('workloads', WORKLOADS),
    threads: given('threads', positives),
    rates: given('rates', positives),
    rounds: given('rounds', positive),
    seconds: given('seconds', positive),
    warmUpSeconds: given('warm-up', positive),
    split: flags.split,
    slowFsync: flags['slow-fsync'],
    noFailover: flags['no-failover'],
    settings: given('settings', (_, file) => readFileSync(file, 'utf8')) ?? '',
  };
  if (choice.matrix !== undefined && choice.rows !== undefined) refuse('--rows cannot be combined with a matrix');
  const changes = [flags.rows, flags.rtt, flags.only, flags.checkout, flags.settings, flags.split, flags['slow-fsync']];
  const isChanged = hasOwnMatrix || flags.loopback || changes.some(Boolean);
  return {
    action: (['help', 'soak', 'report'] as const).find((each) => flags[each]) ?? 'measure',
    choice,
    name: preset ?? (isChanged ? 'chosen' : 'rows'),
    loopback: flags.loopback,
    minutes: given('minutes', (flag, text) =>
      Number(text) > 0 ? Number(text) : refuse(`--${flag}: ${text} is not a positive number`),
    ),
    state: flags.state,
    out: flags.out,
  };
}

function checkoutAt(path: string): string {
  // npm runs its scripts in the root of the project, and says where it was called.
  const dir = resolve(process.env['INIT_CWD'] ?? '.', path);
  return existsSync(programIn(dir)) ? dir : refuse(`--checkout: ${programIn(dir)} does not exist`);
}
