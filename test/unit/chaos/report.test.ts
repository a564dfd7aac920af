import { describe, expect, it } from 'vitest';
import { isRead, isWrite } from '../../../chaos/history/effect.ts';
import type { Operation } from '../../../chaos/history/event.ts';
import { reportHtml } from '../../../chaos/report/html.ts';
import { summaryText } from '../../../chaos/report/summary.ts';
import { gapsByKind, median, Timeline } from '../../../chaos/report/timeline.ts';

const S = 1e9;
const operation = (
  f: string,
  invoked: number,
  noticed: number,
  outcome: Operation['outcome'] = 'ok',
  input: unknown = null,
): Operation => ({
  process: 1,
  workload: 'x',
  f,
  port: 'rw:1',
  outcome,
  input,
  output: input,

  invoked: invoked * S,
  noticed: noticed * S,
  completed: outcome === 'info' ? Number.POSITIVE_INFINITY : noticed * S,
});

function someTimeline(): Timeline {
  const timeline = new Timeline();
  timeline.event({ type: 'master', time: 0, node: 1, epoch: 2 });
  for (const at of [1, 2, 3, 8, 9]) timeline.operation(operation('insert', at - 0.2, at));
  timeline.operation(operation('read', 4, 4.5));
  timeline.operation(operation('insert', 4, 5, 'info'));
  timeline.operation(operation('insert', 4, Number.POSITIVE_INFINITY, 'info'));
  timeline.event({ type: 'fault', time: 3.5 * S, id: 1, kind: 'kill-<node>', phase: 'begin', detail: 'node 1' });
  timeline.event({ type: 'fault', time: 4 * S, id: 1, kind: 'kill-<node>', phase: 'end', detail: 'node 1' });
  timeline.event({ type: 'master', time: 5 * S, node: 2, epoch: 3 });
  timeline.event({ type: 'note', time: 10 * S, text: 'the end' });
  return timeline;
}

describe('the time line', () => {
  it('counts, and finds when no write was acknowledged', () => {
    const summary = someTimeline().summary();
    expect(summary).toMatchObject({ durationMs: 10_000, bucketMs: 1000, acknowledgedWrites: 5, unknownWrites: 2 });
    expect(summary.gaps.map(({ fromMs, toMs }) => toMs - fromMs)).toContain(5000);
    expect(summary.gapsByKind).toEqual([
      { kind: 'kill-<node>', times: 1, medianMs: 4500, worstMs: 4500, gapsMs: [4500] },
    ]);
    expect(summary.masters.map(({ node, toMs }) => [node, toMs])).toEqual([
      [1, 5000],
      [2, 10_000],
    ]);
    expect(summary.buckets.reduce((sum, { ok }) => sum + ok, 0)).toBe(6);
  });

  it('attributes outages to a fault until the next one begins', () => {
    const band = (id: number, beginMs: number, endMs: number) => ({ id, kind: `k${id}`, detail: '', beginMs, endMs });
    const silences = [
      { fromMs: 1000, toMs: 1500 },
      { fromMs: 9000, toMs: 12_000 },
    ];
    const gaps = gapsByKind([band(1, 1000, 1000), band(2, 8000, 8500)], silences);
    expect(gaps.map(({ kind, worstMs }) => [kind, worstMs])).toEqual([
      ['k2', 3000],
      ['k1', 500],
    ]);
  });

  it('attributes an outage to the fault that began it, not to one that began meanwhile', () => {
    const band = (id: number, beginMs: number, endMs: number) => ({ id, kind: `k${id}`, detail: '', beginMs, endMs });
    const silences = [
      { fromMs: 990, toMs: 9000 },
      { fromMs: 9000, toMs: 9020 },
      { fromMs: 30_000, toMs: 30_500 },
    ];
    const gaps = gapsByKind([band(1, 1000, 6000), band(2, 4000, 5000), band(3, 6500, 12_000)], silences);
    expect(gaps.map(({ kind, worstMs }) => [kind, worstMs])).toEqual([
      ['k1', 8000],
      ['k3', 500],
      ['k2', 0],
    ]);
  });

  it('counts an outage that lasted until the load ended', () => {
    const timeline = new Timeline();
    timeline.operation(operation('insert', 0.9, 1));
    timeline.event({ type: 'fault', time: 2 * S, id: 1, kind: 'kill-node', phase: 'begin', detail: 'node 1' });
    timeline.event({ type: 'fault', time: 2 * S, id: 1, kind: 'kill-node', phase: 'end', detail: 'node 1' });
    timeline.event({ type: 'end', time: 40 * S, interrupted: false });
    timeline.event({ type: 'note', time: 90 * S, text: 'judged' });
    const { gaps, gapsByKind: byKind } = timeline.summary();
    expect(gaps).toEqual([{ fromMs: 1000, toMs: 40_000 }]);
    expect(byKind).toMatchObject([{ kind: 'kill-node', worstMs: 38_000 }]);
  });

  it.each([
    [[], 0],
    [[7], 7],
    [[1, 4], 3],
    [[1, 2, 9], 2],
    [[1, 2, 4, 9], 3],
  ])('the median of %j is %d', (sorted, expected) => {
    expect(median(sorted)).toBe(expected);
  });

  it('knows what a write is', () => {
    const is = (f: string, input: unknown = null): boolean => isWrite({ f, input });
    expect([
      is('insert'),
      is('cas'),
      is('read'),
      is('final'),
      is('txn', [['r', 1, null]]),
      is('txn', [['append', 1, 2]]),
    ]).toEqual([true, true, false, false, false, true]);
    const mixed = {
      f: 'txn',
      input: [
        ['append', 1, 2],
        ['r', 1, null],
      ],
    };
    expect([isWrite(mixed), isRead(mixed), isRead({ f: 'cas', input: [] }), isRead({ f: 'open', input: [] })]).toEqual([
      true,
      true,
      false,
      false,
    ]);
  });
});

describe('the report', () => {
  const verdict = {
    workload: 'register',
    checks: 'linearizable',
    valid: false,
    unchecked: [],
    operations: { ok: 1, fail: 0, info: 0 },
    counts: { 'not-linearizable': 1 },
    anomalies: [{ kind: 'not-linearizable', violation: true, message: 'no <place>' }],
    notes: {},
  };
  const summary = {
    header: null,
    verdicts: [verdict],
    recovery: null,
    timeline: someTimeline().summary(),
    injected: { x: 1 },
    ok: false,
    interrupted: false,
    found: ['not <well>'],
    notMade: { 'clock-back': 'not possible <here>', 'clock-forward': 'not possible <here>' },
    help: ['node 1 was <helped>'],
    notes: ['a <note>'],
  };

  it('loads no external resources, and escapes all text', () => {
    const html = reportHtml(summary);
    expect(html).not.toMatch(/(src|href)=|@import|url\(|<script/);
    for (const text of ['<node>', '<place>', '<note>', '<well>', '<here>', '<helped>'])
      expect(html).not.toContain(text);
    expect(html).toContain('something was found');
    expect(html).toContain('prefers-color-scheme: dark');
    expect(html).not.toMatch(/NaN|Infinity|undefined/);
  });

  it('is also written for a run in which nothing happened', () => {
    const empty = {
      header: null,
      ok: false,
      interrupted: false,
      found: [],
      verdicts: [],
      recovery: null,
      timeline: new Timeline().summary(),
      injected: {},
      notMade: {},
      help: [],
      notes: [],
    };
    expect(reportHtml(empty)).not.toMatch(/NaN|Infinity|undefined/);
  });

  it('has its short form for the terminal', () => {
    const text = summaryText(summary);
    expect(text).toContain('INVALID');
    expect(text).toContain('not-linearizable: no <place>');
    expect(text).toContain('clock-back, clock-forward: not possible <here>');
  });
});
