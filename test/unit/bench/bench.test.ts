import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { barChart } from '../../bench/chart.ts';
import { between, histogramIn, quantile } from '../../bench/histogram-text.ts';
import type { Machine } from '../../bench/machine.ts';
import { type Cell, cellsOf, median, type Pass, type Plan, passesLeft, summarise } from '../../bench/matrix.ts';
import { cpuBetween, cpuSeconds } from '../../bench/proc-usage.ts';
import { report, writeIntoPage } from '../../bench/report.ts';
import { SlowFsync } from '../../bench/slow-fsync.ts';
import { watchStolenTime } from '../../bench/stolen-time.ts';
import { parseSysbench } from '../../bench/sysbench.ts';
import { targetPlan } from '../../bench/target-plan.ts';
import { judge, TARGET_NAMES, TARGETS } from '../../bench/targets.ts';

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

const PLAN: Plan = {
  rigs: ['a', 'b'],
  workloads: ['oltp_insert', 'oltp_write_only'],
  threads: [1, 16],
  rounds: 2,
  seconds: 1,
  failover: true,
};

const INSERTS = { workload: 'oltp_insert', threads: 16 } as const;

function scratch(): string {
  const dir = mkdtempSync(join(tmpdir(), 'phx-bench-test-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

function cell(tps: number): Cell {
  return {
    workload: 'oltp_insert',
    threads: 16,
    result: { ...parseSysbench(OUTPUT), tps },
    cpu: { mysqld: 0.2 },
    rss: { mysqld: 100 },
    pss: { mysqld: 90 },
    catchUpMs: 5,
  };
}

const pass = (rig: string, round: number, cells: readonly Cell[]): Pass => ({
  rig,
  round,
  commit: 'c',
  at: '',
  fsyncsPerSecond: 1,
  load: 0,
  cells,
});

describe('the matrix', () => {
  test('rounds are interleaved, and what is done is not done again', () => {
    expect(passesLeft(PLAN, []).map(({ rig, round }) => `${rig}${round}`)).toEqual(['a1', 'b1', 'a2', 'b2']);
    expect(passesLeft(PLAN, [pass('b', 1, [])]).map(({ rig, round }) => `${rig}${round}`)).toEqual(['a1', 'a2', 'b2']);
    expect(cellsOf(PLAN)).toHaveLength(4);
  });

  test('a summary is the median of the rounds, with their spread and the CPU time of a transaction', () => {
    const passes = [10, 30, 20].map((tps, i) => pass('a', i + 1, [cell(tps)]));
    const summary = summarise({ plan: PLAN, machine: {} as Machine, passes }, 'a', INSERTS);
    expect(summary).toMatchObject({ tps: 20, tpsMin: 10, tpsMax: 30, cpuMs: { mysqld: 2 }, runs: 3 });
    expect(summarise({ plan: PLAN, machine: {} as Machine, passes }, 'b', INSERTS)).toBeNull();
  });

  test('what is sustained counts the time in which the replicas catch up', () => {
    const late = { ...cell(100), catchUpMs: 9_000 };
    const passes = [pass('a', 1, [{ ...late, result: { ...late.result, transactions: 100, seconds: 1 } }])];
    const summary = summarise({ plan: PLAN, machine: {} as Machine, passes }, 'a', INSERTS);
    expect(summary).toMatchObject({ tps: 100, sustained: 10 });
  });

  test('the median of an even number is one of them', () => {
    expect(median([4, 1, 3, 2])).toBe(2);
    expect(median([])).toBeNaN();
  });
});

describe('the report', () => {
  const of = (...passes: readonly Pass[]): string => report({ plan: PLAN, machine: { cores: 2 } as Machine, passes });
  const beside = (ours: Cell, theirs: Cell): string => of(pass('phxsql', 1, [ours]), pass('semi-sync', 1, [theirs]));

  test('throughput meets a bound from there upwards, and what was not run is not judged', () => {
    expect(beside(cell(149), cell(100))).toContain('| 149/s | 100/s | 1.49× | ≥ 1.5× **missed** | ≥ 2.2× **missed** |');
    expect(beside(cell(150), cell(100))).toContain('| 1.50× | ≥ 1.5× met | ≥ 2.2× **missed** |');
    expect(beside(cell(220), cell(100))).toContain('| 2.20× | ≥ 1.5× met | ≥ 2.2× met |');
    expect(beside(cell(220), cell(100))).not.toContain('to Group Replication');
  });

  test('latency meets a bound from there downwards, and runs with slow syncs are judged apart', () => {
    const alone = (avg: number): Cell => {
      const { result, ...rest } = cell(1);
      return { ...rest, threads: 1, result: { ...result, latencyMs: { ...result.latencyMs, avg } } };
    };
    const slow = (avg: number): Cell => ({ ...alone(avg), slowFsync: true });
    expect(beside(alone(13), alone(10))).toContain('1.30× | ≤ 1.25× **missed** |');
    const both = of(pass('phxsql', 1, [alone(5), slow(7)]), pass('semi-sync', 1, [alone(4), slow(10)]));
    expect(both).toContain("semi-sync's | 5.00 ms | 4.00 ms | 1.25× | ≤ 1.25× met | ≤ 1× **missed** |");
    expect(both).toContain('every fsync | 7.00 ms | 10.00 ms | 0.70× | ≤ 0.8× met | ≤ 0.6× **missed** |');
  });

  test('a backlog is judged by the median of its rates', () => {
    const worked = (rig: string, ms: number): Pass => ({
      ...pass(rig, 1, []),
      backlogs: { inserts: { transactions: 1000, ms } },
    });
    const passes = [worked('phxsql', 100), worked('phxsql', 900), worked('phxsql', 200), worked('semi-sync', 1000)];
    expect(of(...passes)).toContain('16 workers | 5,000/s | 1,000/s | 5.00× | ≥ 4× met | ≥ 8× **missed** |');
  });

  test('memory is that of our processes of one node, and may not exceed that of the release', () => {
    const pss = { 'mysqld master': 900, 'agent master': 400, 'proxy master': 350, 'agent replicas': 80 };
    const ours = pass('phxsql', 1, [cell(1), { ...cell(1), pss }]);
    const released = (mib: number): Pass => pass('release', 1, [{ ...cell(1), pss: { 'agent master': mib } }]);
    expect(of(ours)).toContain('| 750 | 419 **missed** |');
    expect(of(ours, released(749))).toContain('| 750 | 419 **missed** | 749 **missed** |');
    expect(of(ours, released(750))).toContain('| 750 | 419 **missed** | 750 met |');
  });

  test('our median write gap may not exceed the longest of the release', () => {
    const gaps = (rig: string, all: readonly number[]): Pass[] =>
      all.map((ms, i) => ({ ...pass(rig, i + 1, []), gapsMs: { switchover: ms } }));
    const released = gaps('release', [80, 90, 70]);
    expect(of(...gaps('phxsql', [90, 70, 300]), ...released)).toContain('| 90 (70–300) | 278 met | 80 (70–90) met |');
    expect(of(...gaps('phxsql', [91, 70, 300]), ...released)).toContain(
      '| 91 (70–300) | 278 met | 80 (70–90) **missed** |',
    );
  });

  test('writing into the page replaces the earlier tables and nothing else', () => {
    const docs = scratch();
    const file = join(docs, 'PERFORMANCE.md');
    const page = readFileSync(new URL('../../../docs/PERFORMANCE.md', import.meta.url), 'utf8');
    writeFileSync(file, page);
    for (const tps of [123_456, 654_321]) {
      const passes = [pass('phxsql', 1, [cell(tps)]), pass('semi-sync', 1, [cell(100)])];
      writeIntoPage({ plan: PLAN, machine: {} as Machine, passes }, docs, docs);
    }
    const written = readFileSync(file, 'utf8');
    expect(written).toContain('654,321/s');
    expect(written).not.toContain('123,456/s');
    const around = (text: string): string => text.replace(/from here -->.*<!-- to here/s, '');
    expect(around(written)).toBe(around(page));
  });

  test('it names the set-ups whose runs lost time to the hypervisor, and those runs still count', () => {
    const withStolen = (ours: readonly number[], theirs: readonly number[]): string => {
      const passes = [
        ...ours.map((stolen, i) => pass('phxsql', i + 1, [{ ...cell(stolen > 0.05 ? 50 : 200), stolen }])),
        ...theirs.map((stolen, i) => pass('semi-sync', i + 1, [{ ...cell(100), stolen }])),
      ];
      return report({ plan: { ...PLAN, rigs: ['phxsql', 'semi-sync'] }, machine: {} as Machine, passes });
    };
    const disturbed = withStolen([0.27, 0, 0.06], [0, 0.05, 0.01]);
    expect(disturbed).toContain('up to 27 %');
    expect(disturbed).toContain('more than 5 % in some runs:** 2 of 3 for PhxSQL.\n');
    expect(disturbed).toContain('| 50/s | 100/s | 0.50× |');
    expect(withStolen([0.01], [0.05])).toContain("up to 5 % of the processors' time during a run.\n");
    expect(beside(cell(150), cell(100))).not.toContain('hypervisor');
  });

  test('write gaps are medians of the rounds', () => {
    const passes = [90, 70, 300].map((ms, i) => ({ ...pass('phxsql', i + 1, []), gapsMs: { switchover: ms } }));
    expect(of(...passes, pass('semi-sync', 1, []))).toContain('| a planned switchover | 90 (70–300) |\n');
  });
});

describe('the plan of targets', () => {
  const plan = targetPlan({ names: TARGET_NAMES, rounds: 2, seconds: 1 });

  test('it measures both sides of every target, and each figure once', () => {
    const passes = Object.entries(plan.work!).map(([rig, { runs, backlogs }]) => ({
      ...pass(
        rig,
        1,
        runs.map((run) => ({ ...cell(1), ...run })),
      ),
      backlogs: Object.fromEntries(backlogs.map((kind) => [kind, { transactions: 1, ms: 1 }])),
    }));
    expect(TARGETS.filter((target) => judge({ plan, machine: {} as Machine, passes }, target) === null)).toEqual([]);
    expect(plan.work!['phxsql']!.runs).toHaveLength(14);
  });

  test('the set-ups that stay up have their rounds after all others', () => {
    const order = passesLeft(plan, []).map(({ rig, round }) => `${rig} ${round}`);
    expect(order.slice(-4)).toEqual([
      'small-pool 1',
      'small-pool-unbatched 1',
      'small-pool 2',
      'small-pool-unbatched 2',
    ]);
  });

  test('one target needs only its own two set-ups', () => {
    const work = { runs: [INSERTS], backlogs: [], gaps: false };
    const one = targetPlan({ names: ['insert-tuned'], threads: [16], rounds: 1, seconds: 1 });
    expect(one.work).toEqual({ phxsql: work, 'semi-sync-tuned': work });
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

test('a chart has a bar for each value and escapes its words', () => {
  const svg = barChart({
    title: 'a < b',
    groups: ['1', '2'],
    series: [{ name: 'x & y', strong: true, values: [1, null] }],
  });
  expect(svg).toContain('a &lt; b');
  expect(svg.match(/<title>/g)).toHaveLength(1);
  expect(svg).toContain('x &amp; y, 1: 1');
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
