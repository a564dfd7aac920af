import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { dyingWithUs } from '../../base/system/run-command.ts';
import { runToEnd } from '../support/cluster.ts';
import { DATABASE, type Endpoint, type Tables } from './rigs/rig.ts';

export const WORKLOADS = [
  'oltp_point_select',
  'oltp_read_only',
  'oltp_insert',
  'oltp_update_index',
  'oltp_write_only',
  'oltp_read_write',
] as const;
export type Workload = (typeof WORKLOADS)[number];

/** Four tables of 20,000 rows fit into the smallest buffer pool, so that commits are compared and not disk reads. */
export const USUAL_TABLES: Tables = { count: 4, rows: 20_000 };

const MARGIN_MS = 60_000;

export type SysbenchResult = Readonly<{
  transactions: number;
  seconds: number;
  /** Deadlocks and duplicate keys, which sysbench repeats. */
  ignoredErrors: number;
  tps: number;
  latencyMs: Readonly<{ avg: number; p95: number; p99: number; max: number }>;
}>;

export async function prepare(endpoint: Endpoint, tables: Tables = USUAL_TABLES): Promise<void> {
  const args = ['oltp_read_write', ...optionsOf(endpoint, tables), `--threads=${tables.count}`, 'prepare'];
  await runToEnd('sysbench', args, 10 * MARGIN_MS);
}

/** How the clients of a run behave. */
export type Pace = Readonly<{
  /** Transactions a second, which arrive at random. Without it, each client goes on as soon as it is answered. */
  rate?: number;
  /** Every statement commits by itself, so that the statement-aware port can send the reads to replicas. */
  autocommit?: true;
  /** Statements are sent as text, and not prepared. */
  text?: boolean;
}>;

/**
 * With a rate, the latency includes the time that a transaction waited for a free client. `onConnected` is called when
 * all clients have connected, and the measured time begins.
 */
export async function measure(
  endpoint: Endpoint,
  workload: Workload,
  threads: number,
  seconds: number,
  tables: Tables = USUAL_TABLES,
  { rate = 0, autocommit, text }: Pace = {},
  onConnected: () => void = () => {},
): Promise<SysbenchResult> {
  const args = [
    workload,
    ...optionsOf(endpoint, tables),
    `--threads=${threads}`,
    `--time=${seconds}`,
    `--rate=${rate}`,
    '--percentile=99',
    '--histogram=on',
    ...(text ? ['--db-ps-mode=disable'] : []),
    // Without transactions, two threads may insert the same row after they have deleted it.
    ...(autocommit ? ['--skip-trx=on', '--mysql-ignore-errors=1062,1213,1205'] : []),
    'run',
  ];
  let output = '';
  for await (const line of outputOf(args, seconds)) {
    if (line === 'Threads started!') onConnected();
    output += `${line}\n`;
  }
  return parseSysbench(output);
}

/**
 * Runs a fixed number of transactions, on rows that are spread evenly over the tables. A script with tables of its own
 * gets null for `tables`. `more` holds further options of sysbench.
 */
export async function runEvents(
  endpoint: Endpoint,
  workload: string,
  tables: Tables | null,
  threads: number,
  events: number,
  more: readonly string[] = [],
): Promise<SysbenchResult> {
  const load = [`--threads=${threads}`, `--events=${events}`, '--time=0', '--rand-type=uniform', '--percentile=99'];
  const where = tables === null ? loginOptionsOf(endpoint) : optionsOf(endpoint, tables);
  return parseSysbench(await runToEnd('sysbench', [workload, ...where, ...load, ...more, 'run'], 10 * MARGIN_MS));
}

/** Runs for `seconds` and yields the rate of each interval when it ends. Throws if sysbench fails. */
export async function* intervalRates(
  endpoint: Endpoint,
  workload: Workload,
  threads: number,
  seconds: number,
  intervalSeconds: number,
): AsyncGenerator<Readonly<{ second: number; tps: number }>> {
  const load = [`--threads=${threads}`, `--time=${seconds}`, `--report-interval=${intervalSeconds}`];
  for await (const line of outputOf([workload, ...optionsOf(endpoint, USUAL_TABLES), ...load, 'run'], seconds)) {
    const match = /^\[ (\d+)s \] thds: \d+ tps: ([\d.]+)/.exec(line);
    if (match !== null) yield { second: Number(match[1]), tps: Number(match[2]) };
  }
}

/** Yields the lines that sysbench prints during a run of `seconds`. Throws if it fails. */
async function* outputOf(options: readonly string[], seconds: number): AsyncGenerator<string> {
  const [file, ...args] = dyingWithUs(['sysbench', ...options]);
  const child = spawn(file as string, args, {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: seconds * 1000 + MARGIN_MS,
  });
  const closed = once(child, 'close');
  let fatal = '';
  try {
    for await (const line of createInterface(child.stdout)) {
      if (line.startsWith('FATAL')) fatal ||= line;
      yield line;
    }
    const [code] = await closed;
    if (code !== 0) throw new Error(`sysbench exited with ${code}: ${fatal}`);
  } finally {
    child.kill();
  }
}

function optionsOf(endpoint: Endpoint, { count, rows }: Tables): string[] {
  return [...loginOptionsOf(endpoint), `--tables=${count}`, `--table-size=${rows}`];
}

function loginOptionsOf({ host, port, user, password }: Endpoint): string[] {
  return [
    `--mysql-host=${host}`,
    `--mysql-port=${port}`,
    `--mysql-user=${user}`,
    `--mysql-password=${password}`,
    `--mysql-db=${DATABASE}`,
  ];
}

/** Parses the output of sysbench 1.0, with its latency histogram. Throws on anything else. */
export function parseSysbench(text: string): SysbenchResult {
  const number = (what: string, pattern: RegExp): number => {
    const value = Number(pattern.exec(text)?.[1] ?? Number.NaN);
    if (Number.isNaN(value)) throw new Error(`sysbench printed no ${what}: ${text.slice(-2000)}`);
    return value;
  };
  const transactions = number('transactions', /^\s*transactions:\s+(\d+)/m);
  const seconds = number('total time', /^\s*total time:\s+([\d.]+)s/m);
  const histogram = [...text.matchAll(/^\s*([\d.]+) \|\**\s+(\d+)$/gm)].map(
    (match) => [Number(match[1]), Number(match[2])] as const,
  );
  return {
    transactions,
    seconds,
    ignoredErrors: number('errors', /^\s*ignored errors:\s+(\d+)/m),
    tps: transactions / seconds,
    latencyMs: {
      avg: number('average latency', /^\s*avg:\s+([\d.]+)/m),
      p95: percentile(histogram, 0.95),
      p99: number('99th percentile', /^\s*99th percentile:\s+([\d.]+)/m),
      max: number('longest latency', /^\s*max:\s+([\d.]+)/m),
    },
  };
}

/** `histogram` holds each bucket's upper bound and count. */
function percentile(histogram: readonly (readonly [number, number])[], q: number): number {
  const total = histogram.reduce((sum, [, count]) => sum + count, 0);
  let seen = 0;
  for (const [bound, count] of histogram) {
    seen += count;
    if (seen >= total * q) return bound;
  }
  return Number.NaN;
}
