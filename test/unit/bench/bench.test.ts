import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { latencyChart } from '../../bench/chart.ts';
import { between, histogramIn, quantile } from '../../bench/histogram-text.ts';
import type { Machine } from '../../bench/machine.ts';
import { cpuMsOf, median, type Plan, type Results, type Run, roundsOf, type Sample } from '../../bench/matrix.ts';
import { parseOptions } from '../../bench/options.ts';
import { planOf, ROWS } from '../../bench/plans.ts';
import { cpuBetween, cpuSeconds, watchCpu } from '../../bench/proc-usage.ts';
import { publish, writeChart, writeIntoPage } from '../../bench/publish.ts';
import { report } from '../../bench/report.ts';
import { SlowFsync } from '../../bench/slow-fsync.ts';
import { watchStolenTime } from '../../bench/stolen-time.ts';
import { parseSysbench } from '../../bench/sysbench.ts';
import { Repeats, tasksLeft, turnsLeft } from '../../bench/turns.ts';

/** The part of PERFORMANCE.md that `npm run bench` writes. */
const WRITTEN_PART = /bench -- --report writes from here -->.*?<!-- to here/s;

/** As sysbench 1.0.20 prints it. */
const OUTPUT = `
Latency histogram (values are in milliseconds)
       value  ------------- distribution ------------- count
       0.500 |****************************************  60
       1.000 |**************************                35
       9.000 |***                                       5

SQL statistics:
    queries performed:
        read:                            0
        write:                           100
    transactions:                        100    (49.95 per sec.)
    queries:                             100    (49.95 per sec.)
    ignored errors:                      3      (0.00 per sec.)
    reconnects:                          0      (0.00 per sec.)

General statistics:
    total time:                          2.0000s
    total number of events:              100

Latency (ms):
         min:                                    0.27
         avg:                                    0.87
         max:                                   12.58
         99th percentile:                        9.22
         sum:                                  100.00
`;

describe('sysbench', () => {
  test('its output is read', () => {
    expect(parseSysbench(OUTPUT)).toEqual({
      transactions: 100,
      seconds: 2,
      ignoredErrors: 3,
      tps: 50,
      latencyMs: { avg: 0.87, p95: 1, p99: 9.22, max: 12.58 },
    });
  });

  test('output that is something else is an error, not a zero', () => {
    expect(() => parseSysbench('FATAL: unable to connect')).toThrow(/printed no transactions/);
  });
});

const planFor = (line: string, network: Plan['network'] = 'netem'): Plan =>
  planOf({ ...parseOptions(line.split(' ').filter((word) => word !== '')).choice, network });

const [STEADY, ALONE, CROWD] = [ROWS[0]!, ROWS[2]!, ROWS[3]!];

function scratch(): string {
  const dir = mkdtempSync(join(tmpdir(), 'phx-bench-test-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

type Measured = Omit<Sample, 'rig' | 'round'>;

function cell(task: Run, tps: number, avg = 1, more: Partial<Sample['cell']> = {}): Measured {
  const read = parseSysbench(OUTPUT);
  const result = { ...read, tps, latencyMs: { ...read.latencyMs, avg } };
  return {
    task,
    stolen: 0,
    cell: { result, cpu: { 'mysqld master': 0.2 }, pss: { 'mysqld master': 90 }, catchUpMs: 5, ...more },
  };
}

const gap = (ms: number): Measured => ({ task: 'gaps', stolen: 0, gapsMs: { 'kill-mysqld': ms } });
const idle = (cores: number): Measured => ({
  task: 'idle',
  stolen: 0,
  idleCores: { 'mysqld master': 0.05, 'agent master': cores },
});

const inRound = (rig: string, round: number, measured: readonly Measured[]): readonly Sample[] =>
  measured.map((each) => ({ ...each, rig, round }));

const resultsOf = (samples: readonly (readonly Sample[])[], plan: Plan = planFor('')): Results => ({
  plan,
  machine: {} as Machine,
  roundTrips: [[4, 4.1]],
  samples: samples.flat(),
});

describe('the plan', () => {
  const runsOf = (plan: Plan): readonly string[] =>
    plan.runs.map(({ rttMs, workload, threads, rate }) => `${rttMs} ${workload} ${threads} ${rate ?? 'loop'}`);

  test('by default it has all rows and the chart, and begins with the targets, which the release runs too', () => {
    const plan = planFor('');
    const rigs = ['release', 'phxsql', 'semi-sync', 'group-replication'];
    const gaps = ['release', 'phxsql'];
    expect(plan).toMatchObject({ rigs, idle: rigs, backlog: ['phxsql'], gaps, rounds: 3, warmUpSeconds: 60 });
    expect(runsOf(plan).slice(0, 4)).toEqual([
      '4 oltp_write_only 64 150',
      '4 oltp_insert 64 50',
      '4 oltp_insert 64 200',
      '4 oltp_insert 200 loop',
    ]);
    expect(tasksLeft(resultsOf([]), { rig: 'release', round: 1 })).toEqual(['idle', ...plan.runs.slice(0, 4), 'gaps']);
    expect(new Set(plan.runs)).toEqual(new Set([...ROWS, ...planFor('--curve').runs]));
  });

  test('each round begins with another set-up, and only what is missing is measured', () => {
    const plan = planFor('--only phxsql,single --rounds 2 --rows idle,4');
    const begun = resultsOf([inRound('phxsql', 1, [idle(1), cell(CROWD, 1)]), inRound('single', 1, [idle(1)])], plan);
    expect(turnsLeft(begun).map(({ round, rig }) => `${round} ${rig}`)).toEqual(['1 single', '2 single', '2 phxsql']);
    expect(tasksLeft(begun, { rig: 'single', round: 1 })).toEqual([CROWD]);
  });

  test('a set-up is spared the higher rates of a round once two points have left the chart', () => {
    const plan = planFor('--curve --rates 100,200,300');
    const left = (round: number, ...means: number[]) => {
      const points = means.map((ms, i) => cell(plan.runs[i]!, 1, ms));
      return tasksLeft(resultsOf([inRound('phxsql', 1, points)], plan), { rig: 'phxsql', round });
    };
    expect(left(1, 900, 900)).toEqual([]);
    expect(left(1, 900, 5)).toEqual([plan.runs[2]]);
    expect(left(2, 900, 900)).toEqual(plan.runs);
  });

  test.each([
    ['--rows 1', ['4 oltp_insert 64 600']],
    ['--rtt 20', ['20 oltp_write_only 16 loop', '20 oltp_insert 64 300']],
    ['--rows 1,6 --rtt 0.3,9', ['0.3 oltp_insert 64 600', '9 oltp_insert 64 600']],
    ['--workloads oltp_read_only --threads 1,2', ['4 oltp_read_only 1 loop', '4 oltp_read_only 2 loop']],
    ['--curve --rates 10,20 --rtt 1', ['1 oltp_insert 200 10', '1 oltp_insert 200 20']],
  ])('%s measures only what it names', (line, runs) => {
    expect(runsOf(planFor(line))).toEqual(runs);
    expect(planFor(line)).toMatchObject({ backlog: [], gaps: [] });
  });

  test('faults that are named are done to every set-up', () => {
    const rigs = ['phxsql', 'semi-sync'];
    expect(planFor('--rows backlog --only phxsql,semi-sync')).toMatchObject({ runs: [], backlog: rigs, gaps: [] });
    expect(planFor('--no-failover').gaps).toEqual([]);
  });

  test('on loopback, rows that differ only in their round trip are run once', () => {
    expect(runsOf(planFor('--rows 1,6', 'loopback'))).toEqual(['0 oltp_insert 64 600']);
  });

  test('another checkout is an additional build of ours', () => {
    const root = join(import.meta.dirname, '../../..');
    const plan = planOf({ ...parseOptions(['--only', 'phxsql', '--checkout', root]).choice, network: 'netem' });
    expect(plan).toMatchObject({ rigs: [root, 'phxsql'], gaps: [root, 'phxsql'] });
  });
});

test.each([
  ['a quiet measurement is made once', 60, [0.05], 0.05],
  ['a disturbed measurement is repeated', 60, [0.2, 0.01], 0.01],
  ['the least disturbed of three attempts counts', 60, [0.2, 0.1, 0.3], 0.1],
  ['a failed repeat does not lose the measurement', 60, [0.2, null, null], 0.2],
  ['without time for repeats, only a failure is repeated', 0, [null, 0.2], 0.2],
  ['three failures give no result', 60, [null, null, null], undefined],
])('%s', async (_, seconds, shares, expected) => {
  let made = 0;
  const best = await new Repeats(seconds).best(async () => {
    const stolen = shares[made++];
    return typeof stolen === 'number' ? { stolen } : null;
  });
  expect([best?.stolen, made]).toEqual([expected, shares.length]);
});

describe('the figures of the rounds', () => {
  test('runs that differ in their round trip or their rate are kept apart', () => {
    const others = [cell({ ...STEADY, rttMs: 20 }, 1), cell({ ...STEADY, rate: 1 }, 1)];
    const results = resultsOf([10, 30].map((tps, i) => inRound('phxsql', i + 1, [...others, cell(STEADY, tps)])));
    expect(roundsOf(results, 'phxsql', STEADY)?.tps).toEqual([10, 30]);
    expect(cpuMsOf(results, 'phxsql', STEADY, /mysqld/)).toEqual([2, 2]);
    expect(roundsOf(results, 'semi-sync', STEADY)).toBeNull();
  });

  test('what is sustained counts the time in which the replicas catch up', () => {
    const results = resultsOf([inRound('phxsql', 1, [cell(CROWD, 50, 1, { catchUpMs: 8000 })])]);
    expect(roundsOf(results, 'phxsql', CROWD)?.sustained).toEqual([10]);
  });

  test('the median of an even number is one of them', () => {
    expect(median([4, 1, 3, 2])).toBe(2);
    expect(median([])).toBeNaN();
  });
});

describe('the report', () => {
  const of = (...samples: readonly (readonly Sample[])[]): string => report(resultsOf(samples));
  const beside = (run: Run): string =>
    of(
      ...[12, 15, 90].map((ms, i) => inRound('phxsql', i + 1, [cell(run, ms * 100, ms)])),
      inRound('semi-sync', 1, [cell(run, 500, 10)]),
    );

  test('a fixed rate and a lone client are compared by latency, and many clients by throughput', () => {
    expect(beside(STEADY)).toContain(
      '| 4 ms | insert, 600 a second, 64 clients |  | 15.0 ms | 10.0 ms |  |  | 1.50× |  |',
    );
    expect(beside(ALONE)).toContain('| 4 ms | insert, one client |  | 15.0 ms | 10.0 ms |  |  | 1.50× |  |');
    expect(beside(CROWD)).toContain('| 4 ms | insert, 200 clients |  | 1,500/s | 500/s |  |  | 3.00× |  |');
  });

  test('every run has its mean and p99 latency, its throughput and the lag of its replicas', () => {
    expect(beside(CROWD)).toContain('| PhxSQL | 15.0 (12.0–90.0) | 9.22 | 1,500 (1,200–9,000) | 50 | 5 (5–5) |');
  });

  test('it says what lay between the nodes', () => {
    expect(beside(CROWD)).toContain('linked by netem. At rest, a round trip took 4.1 ms for 4.');
    const text = report(resultsOf([inRound('phxsql', 1, [])], planFor('', 'loopback')));
    expect(text).toContain('Everything ran on loopback');
    expect(text).not.toContain('| 4 ms |');
  });

  test('write gaps, the backlog and memory stand beside those of the release', () => {
    const pss = { 'mysqld master': 900, 'agent master': 400, 'proxy master': 350, 'agent replicas': 80 };
    const text = of(
      ...[90, 70, 300].map((ms, i) => inRound('phxsql', i + 1, [gap(ms)])),
      inRound('release', 1, [cell(CROWD, 1, 1, { pss }), gap(80), { task: 'backlog', stolen: 0, backlogTps: 5000 }]),
    );
    expect(text).toContain("kill -9 of the master's mysqld | 80 | 90 (70–300) |\n");
    expect(text).toContain('works off a backlog | 5,000 |  |\n');
    expect(text).toContain('without mysqld | 750 |  |\n');
  });

  test('it names the set-ups whose runs lost time to the hypervisor, and those runs still count', () => {
    const withStolen = (...shares: readonly number[]): string =>
      of(
        ...shares.map((stolen, i) => inRound('phxsql', i + 1, [{ ...cell(CROWD, stolen > 0.05 ? 50 : 200), stolen }])),
      );
    const disturbed = withStolen(0.27, 0, 0.06);
    expect(disturbed).toContain('up to 27 %');
    expect(disturbed).toContain('still above 5 %:** 2 of 3 for PhxSQL.\n');
    expect(disturbed).toContain('| 50/s |');
    expect(withStolen(0.01, 0.05)).toContain("up to 5 % of the processors' time during a run.\n");
  });

  const lastPoint = cell(planFor('').runs.at(-1)!, 1, 7, { catchUpMs: 999 });
  const wholeRun = resultsOf([
    inRound('release', 1, [idle(0.2), cell(CROWD, 1000), gap(400)]),
    inRound('phxsql', 1, [idle(0.04), cell(CROWD, 1200), gap(420), lastPoint]),
  ]);

  test('it ends with the ratios to the release, from the runs that both builds have made', () => {
    const last = report(wholeRun).split('\n\n').at(-1);
    expect(last).toContain('the most of any workload | 5.00 | 5.00 | 1.00× |');
    expect(last).toContain('without mysqld: one idle second | 200 | 40.0 | 0.20× |');
    expect(last).toContain('a second: 4 ms, insert, 200 clients | 1,000 | 1,200 | 1.20× |');
    expect(last).toContain('| 400 | 420 | 1.05× |');
  });

  test('the page gets processor time and write gaps, but neither the release nor the points of the chart', () => {
    const root = scratch();
    const file = join(root, 'docs/PERFORMANCE.md');
    cpSync(new URL('../../../docs/PERFORMANCE.md', import.meta.url), file);
    publish(wholeRun, 'rows', root);
    const tables = WRITTEN_PART.exec(readFileSync(file, 'utf8'))?.[0];
    expect(tables).toContain('| one idle second | 90.0 |  |  | 40.0 |');
    expect(tables).toContain('| insert, 200 clients | 1,200/s |  |  |  |  |');
    expect(tables).toContain('| insert, 200 clients | 2.00 |  |  |  |');
    expect(tables).toMatch(/p99 latency.*\| insert, 200 clients \| 9.22 ms \|/s);
    expect(tables).toMatch(/\| insert, one client \|.*\n\| 4 ms \| insert, one client, slow fsync \|/);
    expect(tables).toContain("master's mysqld | 420 |");
    expect(tables).not.toMatch(/release|switchover|999|3000 a second/);
    expect(readFileSync(join(root, 'docs/latency.svg'), 'utf8')).toContain('PhxSQL, 3000 a second: 7 ms');
  });

  test('writing into the page replaces the earlier tables and nothing else', () => {
    const docs = scratch();
    const file = join(docs, 'PERFORMANCE.md');
    const page = readFileSync(new URL('../../../docs/PERFORMANCE.md', import.meta.url), 'utf8');
    writeFileSync(file, page);
    for (const tps of [123_456, 654_321]) writeIntoPage(resultsOf([inRound('phxsql', 1, [cell(CROWD, tps)])]), docs);
    const written = readFileSync(file, 'utf8');
    expect(written).toContain('654,321/s');
    expect(written).not.toContain('123,456/s');
    const around = (text: string): string => text.replace(WRITTEN_PART, '');
    expect(around(written)).toBe(around(page));
  });
});

describe('the chart', () => {
  test('it has a dot for each rate that a set-up was measured at', () => {
    const plan = planFor('--curve --rates 100,200');
    const cells = plan.runs.map((run) => cell(run, 1, run.rate! / 50));
    const dir = scratch();
    writeChart(resultsOf([inRound('phxsql', 1, cells), inRound('semi-sync', 1, cells.slice(1))], plan), dir);
    expect(readFileSync(join(dir, 'latency.svg'), 'utf8').match(/(?<=<title>)[^<]+/g)).toEqual([
      'PhxSQL, 100 a second: 2 ms',
      'PhxSQL, 200 a second: 4 ms',
      'semi-sync trio, 200 a second: 4 ms',
    ]);
  });

  test('an overloaded point lies outside it, and its words are escaped', () => {
    const points = [2, 4000].map((ms, i) => ({ rate: 100 + i, meanMs: ms, p99Ms: ms }));
    const svg = latencyChart('a < b', [{ name: 'x & y', points }]);
    expect(svg).toContain('a &lt; b');
    expect(svg.match(/(?<=<title>)[^<]+/g)).toEqual(['x &amp; y, 100 a second: 2 ms']);
    expect(svg).not.toMatch(/NaN|Infinity/);
  });
});

test('the fsync delay hits syncs and writes to synced files, only while it is on', async () => {
  using disk = new SlowFsync();
  const script = `
    const fs = require('node:fs');
    const { O_CREAT, O_WRONLY, O_DSYNC, O_SYNC } = fs.constants;
    const [plain, ...synced] = [0, O_DSYNC, O_SYNC].map((flag) => fs.openSync('f' + flag, O_CREAT | O_WRONLY | flag));
    const two = [Buffer.from('a'), Buffer.from('b')];
    process.on('message', async () => {
      for (const fd of [plain, ...synced]) {
        fs.writeSync(fd, 'x');
        fs.writeSync(fd, 'x', 0);
        fs.writevSync(fd, two);
        await new Promise((done) => fs.writev(fd, two, 0, done));
      }
      fs.fsyncSync(plain);
      await new Promise((done) => fs.fdatasync(plain, done));
      process.send('done');
    });`;
  const child = spawn(process.execPath, ['-e', script], {
    cwd: scratch(),
    env: { ...process.env, ...disk.env },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  onTestFinished(() => void child.kill());
  const delayedAfterWriting = async (): Promise<Record<string, number>> => {
    child.send('write');
    await once(child, 'message');
    return disk.delayed([{ role: 'child', pid: child.pid! }]);
  };
  expect(await delayedAfterWriting()).toEqual({ child: 0 });
  disk.setDelay(1);
  // Four kinds of write to each of the two synced files, and two syncs.
  expect(await delayedAfterWriting()).toEqual({ child: 10 });
  expect(() => disk.delayed([{ role: 'this test', pid: process.pid }])).toThrow(/does not reach this test/);
});

test('CPU time of a role that was not there before counts in full, that of one which was replaced as nothing', () => {
  const before = { cpu: new Map([['x', 5]]), rss: new Map(), pss: new Map() };
  const after = {
    cpu: new Map([
      ['x', 3],
      ['y', 2],
    ]),
    rss: new Map(),
    pss: new Map(),
  };
  expect(Object.fromEntries(cpuBetween(before, after))).toEqual({ x: 0, y: 2 });
  expect(cpuSeconds(process.pid)).toBeGreaterThan(0);
});

test('processor time is counted from the start of the watch, and summed by role', () => {
  const before = process.cpuUsage();
  const usedSeconds = (): number => Object.values(process.cpuUsage(before)).reduce((a, b) => a + b) / 1e6;
  const cpu = watchCpu([1, 2].map(() => ({ role: 'twice', pid: process.pid })));
  const end = usedSeconds() + 0.05;
  while (usedSeconds() < end);
  const counted = cpu()['twice']! / 2;
  // Where the count falls back on ticks, it may be off by two of them.
  expect(counted).toBeGreaterThan(0.02);
  expect(counted).toBeLessThan(usedSeconds() + 0.03);
});

test('stolen time is a share of all processor time since the previous look', () => {
  const stats = [
    'cpu  100 0 100 100 0 0 0 500 0 0',
    'cpu  140 0 120 110 5 0 0 525 40 0',
    'cpu  240 0 120 110 5 0 0 525 40 0',
    'cpu  240 0 120 110 5 0 0 525 40 0',
  ];
  const stolenShare = watchStolenTime(() => stats.shift()!);
  expect([stolenShare(), stolenShare(), stolenShare()]).toEqual([0.25, 0, 0]);
});

test('what two looks at /metrics say of the time between them', () => {
  const said = (...counts: readonly number[]): string =>
    [
      ...['0.001', '0.002', '+Inf'].map((le, i) => `x_seconds_bucket{le="${le}",node="1"} ${counts[i]}`),
      `x_seconds_sum{node="1"} ${counts[3]}`,
      `x_seconds_count{node="1"} ${counts[2]}`,
    ].join('\n');
  const counted = between(
    histogramIn(said(5, 5, 5, 0.001), 'x_seconds'),
    histogramIn(said(5, 15, 15, 0.016), 'x_seconds'),
  );
  expect(counted).toMatchObject({ count: 10, sum: 0.015 });
  expect(quantile(counted, 0.5)).toBeCloseTo(0.0015, 6);
  expect(quantile(counted, 0.99)).toBeCloseTo(0.00199, 6);
  expect(() => histogramIn('', 'x_seconds')).toThrow(/no x_seconds/);
});
