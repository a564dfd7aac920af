import { describe, expect, test } from 'vitest';
import { barChart } from '../../../bench/chart.ts';
import { between, histogramIn, quantile } from '../../../bench/histogram-text.ts';
import type { Machine } from '../../../bench/machine.ts';
import { type Cell, cellsOf, median, type Pass, type Plan, passesLeft, summarise } from '../../../bench/matrix.ts';
import { cpuBetween, cpuSeconds } from '../../../bench/proc-usage.ts';
import { report } from '../../../bench/report.ts';
import { parseSysbench } from '../../../bench/sysbench.ts';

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
    const summary = summarise({ plan: PLAN, machine: {} as Machine, passes }, 'a', 'oltp_insert', 16);
    expect(summary).toMatchObject({ tps: 20, tpsMin: 10, tpsMax: 30, cpuMs: { mysqld: 2 }, runs: 3 });
    expect(summarise({ plan: PLAN, machine: {} as Machine, passes }, 'b', 'oltp_insert', 16)).toBeNull();
  });

  test('what is sustained counts the time in which the replicas catch up', () => {
    const late = { ...cell(100), catchUpMs: 9_000 };
    const passes = [pass('a', 1, [{ ...late, result: { ...late.result, transactions: 100, seconds: 1 } }])];
    const summary = summarise({ plan: PLAN, machine: {} as Machine, passes }, 'a', 'oltp_insert', 16);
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

  test('throughput meets its target from the bound upwards; what was not run meets none', () => {
    expect(beside(cell(300), cell(100))).toContain('semi-sync trio | ≥ 3.0× | 3.00× | met |');
    expect(beside(cell(299), cell(100))).toContain('semi-sync trio | ≥ 3.0× | 2.99× | **missed** |');
    expect(beside(cell(300), cell(100))).toContain('Group Replication trio | ≥ 3.5× |  | not run |');
  });

  test('a target that is missed stands beside what the machine can do', () => {
    const cpu = { 'mysqld master': 0.3, 'mysqld replicas': 0.5, 'binlogsvr master': 9 };
    const others = [pass('semi-sync', 1, [cell(100)]), pass('single', 1, [cell(280)])];
    expect(of(pass('phxsql', 1, [{ ...cell(90), cpu }]), ...others)).toContain(
      '| insert 16 over semi-sync trio | 300 | 90 | 250 | 280 |',
    );
    expect(of(pass('phxsql', 1, [{ ...cell(300), cpu }]), ...others)).not.toContain('missed; transactions/s');
  });

  test('latency from the bound downwards', () => {
    const alone = (avg: number): Cell => {
      const { result, ...rest } = cell(1);
      return { ...rest, threads: 1, result: { ...result, latencyMs: { ...result.latencyMs, avg } } };
    };
    expect(beside(alone(13), alone(10))).toContain('≤ 1.3× | 1.30× | met |');
    expect(beside(alone(14), alone(10))).toContain('≤ 1.3× | 1.40× | **missed** |');
  });

  test('memory is that of our processes of one node', () => {
    const pss = { 'mysqld master': 900, 'agent master': 400, 'proxy master': 350, 'agent replicas': 80 };
    expect(of(pass('phxsql', 1, [cell(1), { ...cell(1), pss }]))).toContain('< 700 | 750 | **missed** |');
  });

  test('write gaps are medians of the rounds', () => {
    const passes = [90, 70, 300].map((ms, i) => ({ ...pass('phxsql', i + 1, []), gapsMs: { switchover: ms } }));
    expect(of(...passes, pass('semi-sync', 1, []))).toContain('| a planned switchover | 90 (70–300) |\n');
  });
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
