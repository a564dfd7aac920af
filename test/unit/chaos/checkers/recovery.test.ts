import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { recoveryMsMax } from '../../../../base/recovery-time.ts';
import { type Exception, RecoveryChecker, type RecoveryVerdict } from '../../../../chaos/checkers/recovery/checker.ts';
import type { Harm, HistoryEvent, HistoryHeader, NodeFacts } from '../../../../chaos/history/event.ts';
import { parseLine } from '../../../../chaos/history/parse.ts';
import { type Summary, summarize, summaryText } from '../../../../chaos/report/summary.ts';

type Timed = Exclude<HistoryEvent, HistoryHeader>;

const TERMS = { leaseMs: 3000, roundTripMs: 50, backlogMs: 0 };
const LIMIT = recoveryMsMax(TERMS) / 1000;
const OLD_HEADER = { type: 'history', version: 1, seed: 1, target: 'fake', startedAt: '' } as const;
const cut = (...links: readonly string[]): Harm => ({ cuts: links.map((link) => [Number(link[0]), Number(link[2])]) });
const MASTER_CUT_OFF = cut('1>2', '2>1', '1>3', '3>1');
const ns = (seconds: number): number => Math.round(seconds * 1e9);

function fault(from: number, to: number, harm: Harm, made = from): readonly Timed[] {
  const event = { type: 'fault', id: from, kind: 'planted', detail: '' } as const;
  return [
    { ...event, phase: 'begin', time: ns(from), made: ns(made), harm },
    { ...event, phase: 'end', time: ns(to) },
  ];
}

type Plan = Readonly<{
  /** Writes stop at second 10, for this many seconds. The run ends at second 100. */
  pause: number;
  faults: readonly Timed[];
  voters?: number;
  paused?: boolean;
  leaseMs?: number;
  /** How a node differs from a healthy one. Node 1 is the master. */
  facts?: (id: number, second: number) => Partial<NodeFacts>;
}>;

function historyOf({ pause, faults, voters = 3, paused = false, leaseMs = 3000, facts }: Plan): HistoryEvent[] {
  const events: Timed[] = [...faults, { type: 'end', time: ns(100), interrupted: false }];
  const healthy = { votes: true, serves: true, executedIndex: 0, lagMs: 0 };
  const ids = Array.from({ length: voters }, (_, i) => i + 1);
  for (let second = 0; second < 100; second += 0.5) {
    const time = ns(second);
    events.push({
      type: 'voters',
      time,
      paused,
      voters: ids.map((id) => ({ ...healthy, id, elected: id === 1, ...facts?.(id, second) })),
    });
    if (second <= 10 || second >= 10 + pause) events.push({ type: 'heartbeat', time, port: 'rw:2', took: 50e6 });
  }
  return [{ ...OLD_HEADER, leaseMs }, ...events.sort((a, b) => a.time - b.time)];
}

function checkerAt(second: number, plan: Plan): RecoveryChecker {
  const checker = new RecoveryChecker();
  for (const event of historyOf(plan)) if (!('time' in event) || event.time <= ns(second)) checker.event(event);
  return checker;
}

const verdictOf = (plan: Plan): RecoveryVerdict => checkerAt(100, plan).finish()!;
const FAILOVER: Plan = { pause: 30, faults: fault(10, 60, MASTER_CUT_OFF) };

describe('a pause of the writes', () => {
  it('may last as long as the recovery time, and no longer', () => {
    expect(verdictOf({ ...FAILOVER, pause: Math.floor(LIMIT) })).toMatchObject({
      violations: [],
      longest: { terms: TERMS },
    });
    expect(verdictOf({ ...FAILOVER, pause: LIMIT + 0.5 }).violations).toMatchObject([{ limitMs: LIMIT * 1000 }]);
  });

  it.each<readonly [string, Partial<Plan>]>([
    ['only the healing ends it', { faults: fault(10, 39, MASTER_CUT_OFF) }],
    ['it never ends', { pause: 1000, faults: fault(10, 1000, MASTER_CUT_OFF) }],
    ['there is no fault', { faults: [] }],
    ['the fault was over at once', { faults: fault(10, 10, { down: [1] }) }],
    ['one node connects the others', { faults: fault(10, 60, cut('1>2', '2>1')) }],
    ['two of five are down', { voters: 5, faults: fault(10, 60, { down: [1, 2] }) }],
    ['one survivor can only vote', { faults: [...FAILOVER.faults, ...fault(5, 60, { unusable: [2] })] }],
    ['the survivors stop serving by themselves', { facts: (_, second) => ({ serves: second < 12 }) }],
    ['the appliers stand still', { facts: () => ({ lagMs: 60_000 }) }],
    [
      'only the worse candidate has a backlog',
      { facts: (id, second) => (id === 2 ? { lagMs: 5000, executedIndex: 2 * second } : { executedIndex: 500 }) },
    ],
    ['only the lost node is far away', { faults: fault(10, 60, { down: [1], slow: [1], roundTripMs: 2000 }) }],
  ])('is a violation if %s', (_, plan) => {
    expect(verdictOf({ ...FAILOVER, ...plan }).violations).toMatchObject([{ fromMs: 10_000, terms: TERMS }]);
  });

  it.each<readonly [string, Partial<Plan>, Exception]>([
    ['in a one-way ring', { faults: fault(10, 60, cut('1>2', '2>3', '3>1')) }, 'no majority could talk'],
    ['under two faults', { faults: [...FAILOVER.faults, ...fault(5, 60, { down: [2] })] }, 'no majority could talk'],
    ['with two of four voters', { voters: 4, faults: fault(10, 60, { down: [1, 2] }) }, 'no majority could talk'],
    ['while a survivor still restarts', { facts: (id) => ({ votes: id !== 2 }) }, 'no majority could talk'],
    [
      'while both survivors recover',
      { facts: (id) => ({ serves: id === 1 }) },
      'no node of the majority had usable data',
    ],
    ['while links flap', { faults: fault(10, 60, { ...MASTER_CUT_OFF, flaps: true }) }, 'a link was flapping'],
    ['after phxsql pause', { paused: true }, 'automatic failover was paused'],
  ])('is not judged %s', (_, plan, exception) => {
    expect(verdictOf({ ...FAILOVER, ...plan })).toEqual({
      longest: null,
      violations: [],
      exceptedMs: { [exception]: 30_000 },
    });
  });

  it.each<readonly [string, Partial<Plan>, object]>([
    ['a longer lease', { leaseMs: 20_000 }, { leaseMs: 20_000 }],
    [
      'a distant survivor',
      { faults: fault(10, 60, { down: [1], slow: [2], roundTripMs: 2000 }) },
      { roundTripMs: 2050 },
    ],
    [
      'a backlog',
      { facts: (_, second) => ({ lagMs: second < 35 ? 1000 : 0, executedIndex: 2 * second }) },
      { backlogMs: 25_000 },
    ],
  ])('may be longer with %s', (_, plan, terms) => {
    expect(verdictOf({ ...FAILOVER, ...plan })).toMatchObject({ violations: [], longest: { terms } });
  });

  it('is timed from when a restarted node serves, although the status was slow to show the restart', () => {
    const facts: Plan['facts'] = (_, second) => ({ serves: second < 11 || second >= 35 });
    const { longest } = verdictOf({ pause: 30, faults: fault(10, 10, { down: [1, 2, 3] }), facts });
    expect(longest).toMatchObject({ fromMs: 35_000, toMs: 40_000 });
  });

  it('is timed anew once another fault has been made', () => {
    const faults = [...FAILOVER.faults, ...fault(14, 60, { unusable: [2] }, 17)];
    expect(verdictOf({ pause: 15, faults })).toMatchObject({ violations: [], longest: { fromMs: 17_000 } });
  });

  it('is undecided until writes resume or the limit has clearly passed, unless an exception applies', () => {
    const isUndecided = (second: number, plan: Partial<Plan> = {}): boolean =>
      checkerAt(second, { ...FAILOVER, ...plan }).isUndecided(ns(second));
    expect([9, 15, 11 + LIMIT, 39].map((second) => isUndecided(second))).toEqual([false, true, true, false]);
    expect([isUndecided(15, { pause: 4 }), isUndecided(15, { paused: true })]).toEqual([false, false]);
  });
});

describe('a recorded history', () => {
  /** Adds the operations that a run needs in order to pass. */
  function summaryOf(events: readonly HistoryEvent[]): Promise<Summary> {
    const dir = mkdtempSync(join(tmpdir(), 'phx-recovery-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const operation = { process: 0, time: ns(100), workload: 'register', value: [1, 7], port: 'rw:1' };
    const operations = ['write', 'read'].flatMap((f) => ['invoke', 'ok'].map((type) => ({ ...operation, type, f })));
    const file = join(dir, 'history.jsonl');
    writeFileSync(file, [...events, ...operations].map((event) => JSON.stringify(event)).join('\n'));
    return summarize(file);
  }

  it('fails for a violation', async () => {
    const found = [expect.stringContaining('writes stopped for 30.0 s from 10.0 s on (planted)')];
    expect(await summaryOf(historyOf(FAILOVER))).toMatchObject({ ok: false, found });
  });

  it('shows the longest pause beside its limit', async () => {
    const summary = await summaryOf(historyOf({ ...FAILOVER, pause: 4 }));
    expect(summary.ok).toBe(true);
    expect(summaryText(summary)).toContain(`4.0 s from 10.0 s on (planted), and the limit was ${LIMIT.toFixed(1)} s`);
  });

  it('of an earlier release passes, and says that its recovery time was not judged', async () => {
    const summary = await summaryOf([
      OLD_HEADER,
      { type: 'fault', time: 0, id: 1, kind: 'x', phase: 'begin', detail: '' },
    ]);
    expect(summary).toMatchObject({ ok: true, recovery: null });
    expect(summaryText(summary)).toContain('recovery time: not judged');
  });

  it.each<readonly [string, object]>([
    ['leaseMs', { ...OLD_HEADER, leaseMs: '3s' }],
    ['harm', { ...FAILOVER.faults[0], harm: { cuts: [1, 2] } }],
    ['took', { type: 'heartbeat', time: 0, port: 'rw:1' }],
    ['voters', { type: 'voters', time: 0, paused: false, voters: [null] }],
  ])('is refused if its %s is damaged', (field, event) => {
    expect(() => parseLine(JSON.stringify(event), 1)).toThrow(`${field} is not`);
  });
});
