import { expect, test } from 'vitest';
import { StallDetector, type StallFacts } from '../../../../agent/stalls/stall-detector.ts';
import type { BusyWriter } from '../../../../mysqld/stalls/busy-writers.ts';

type Scene = Partial<StallFacts> & Readonly<{ acked?: number; waiting?: number; list?: readonly BusyWriter[] }>;

/** Looks every 100 ms for three seconds, and returns each change as `TIME KIND since TIME` or `TIME over`. */
function changes(scene: (now: number) => Scene): string[] {
  const detector = new StallDetector();
  const seen: string[] = [];
  let before = null;
  for (let now = 0; now <= 3000; now += 100) {
    const { acked = 0, waiting = 0, list = [], ...rest } = scene(now);
    const sampled = { askedAt: now, answeredAt: now };
    const stall = detector.update({
      ...{ now, awakeMs: 60_000, mysqldSilentMs: 0, binlogsvrSilentMs: 0, appends: 0, shipped: 0, syncFault: null },
      ...{ delayMs: 0, diskMs: 0, diskError: '', diskWritesMs: Number.POSITIVE_INFINITY },
      probe: { ...sampled, acked, waiting },
      writers: { ...sampled, list },
      ...rest,
    });
    if (stall !== before) seen.push(stall === null ? `${now} over` : `${now} ${stall.kind} since ${stall.since}`);
    before = stall;
  }
  return seen;
}

const inPhase = (phase: BusyWriter['phase'], ...statements: string[]): BusyWriter[] =>
  statements.map((statement) => ({ statement, phase }));

const OLD_PROBE = { askedAt: 0, answeredAt: 0, acked: 0, waiting: 0 };

test('a mysqld that somebody has closed is stalled for as long as that lasts, although no commit waits', () => {
  expect(changes((now) => (now < 2000 ? { closedBy: 'offline_mode' } : {}))).toEqual([
    '500 closed since 0',
    '2000 over',
  ]);
});

test.each<[string, (now: number) => Scene]>([
  ['an idle master', () => ({})],
  ['a read_only that only one old probe shows', () => ({ closedBy: 'read_only', probe: OLD_PROBE })],
  ['a slow disk while nobody writes', (now) => ({ diskMs: now })],
  ['a stream of commits of which some always wait', (now) => ({ waiting: 1, acked: now })],
  ['reads that pass through the commit phase', (now) => ({ list: inPhase('commit', `a${now}`, `b${now}`) })],
  ['a long UPDATE on a busy disk', (now) => ({ list: inPhase('write', 'a', 'b'), diskMs: now, diskWritesMs: 0 })],
  ['a large transaction alone', (now) => ({ waiting: 1, appends: now, list: inPhase('commit', 'a') })],
  ['a slow commit alone', () => ({ list: inPhase('commit', 'a') })],
  ['the delay of flow control', (now) => ({ waiting: 1, delayMs: 1000, acked: Math.floor(now / 1100) })],
  ['an overloaded mysqld that commits', (now) => ({ mysqldSilentMs: now, shipped: now })],
  ['silence while the agent itself did not run', (now) => ({ mysqldSilentMs: 5000, awakeMs: now % 500 })],
])('%s is no stall', (_, scene) => {
  expect(changes(scene)).toEqual([]);
});

test.each<[string, (now: number) => Scene]>([
  ['500 log since 0', () => ({ waiting: 1 })],
  ['500 binlogsvr since 0', () => ({ waiting: 1, binlogsvrSilentMs: 600 })],
  ['500 sync since 0', () => ({ waiting: 1, syncFault: 'connecting to mysqld' })],
  [
    '800 large since 300',
    (now) => ({ waiting: 1, appends: now, list: inPhase('commit', 'a', ...(now < 300 ? [] : 'b')) }),
  ],
  ['500 commit since 0', () => ({ list: inPhase('commit', 'a', 'b') })],
  ['500 lock since 0', () => ({ list: inPhase('lock', 'a') })],
  ['500 disk since 0', () => ({ list: inPhase('commit', 'a'), diskError: 'no space left on device' })],
  ['1100 disk since 0', (now) => ({ list: inPhase('write', 'a'), diskMs: now })],
  ['1100 disk since 0', (now) => ({ mysqldSilentMs: now, diskMs: now })],
  ['1100 mysqld since 0', (now) => ({ mysqldSilentMs: now })],
])('reports "%s" once, and its end', (start, fault) => {
  expect(changes((now) => (now < 2000 ? fault(now) : {}))).toEqual([start, '2000 over']);
});

test('a completed transaction ends a stall although the next one waits already', () => {
  expect(changes((now) => ({ waiting: 1, acked: now < 1000 ? 0 : now }))).toEqual(['500 log since 0', '1000 over']);
});
