import { beforeEach, expect, test } from 'vitest';
import { noDurations, Timeline, TURNS_MAX } from '../../../../agent/shared/timeline.ts';
import { monoMs } from '../../../../base/brands.ts';
import { type Clock, silentLogger } from '../../../../base/ports.ts';

let now = 0;
const clock: Clock = { now: () => monoMs(now), wall: () => 1e12 + now, after: () => () => {}, soon: () => {} };
let timeline: Timeline;
beforeEach(() => {
  now = 500;
  timeline = new Timeline(clock, silentLogger);
});
const step = (ms: number, work: () => void): void => {
  now += ms;
  work();
};

test('the next master records the steps of a failover up to its first write', () => {
  timeline.closed();
  step(12, () => timeline.next.mark('caught up'));
  step(8, () => timeline.next.mark('elected'));
  step(1, () => timeline.next.mark('elected'));
  step(59, () => timeline.next.mark('promoted'));
  timeline.next.finish(7, 'open for writes');
  timeline.promoted(100);
  step(5, () => timeline.appended(100));
  const marks = [
    { name: 'released', ms: 0 },
    { name: 'caught up', ms: 12 },
    { name: 'elected', ms: 20 },
    { name: 'promoted', ms: 80 },
  ];
  const account = { kind: 'failover', side: 'next', after: 0, epoch: 7, atWall: 1e12 + 500, end: 'open for writes' };
  expect(timeline.accounts).toEqual([{ ...account, marks }]);
  step(15, () => timeline.appended(101));
  step(15, () => timeline.appended(102));
  expect(timeline.accounts).toEqual([{ ...account, marks: [...marks, { name: 'first write', ms: 100 }] }]);
});

test("a failover counts from the lost master's last renewal, although it was noticed only when the lease ended", () => {
  now = 10_000;
  timeline.open(false, 3400);
  step(7000, () => timeline.open(true, 3400));
  step(10, () => timeline.open(true, 3400)); // something else of the view changed
  step(10, () => timeline.closed());
  step(80, () => timeline.next.mark('promoted'));
  timeline.next.finish(3, '');
  expect(timeline.accounts[0]).toMatchObject({
    atWall: 1e12 + 17_000 - 3400,
    marks: [
      { name: 'last renewal', ms: 0 },
      { name: 'expired', ms: 3400 },
      { name: 'fenced', ms: 3420 },
      { name: 'promoted', ms: 3500 },
    ],
  });
});

test('the next master knows who was master before', () => {
  for (const [epoch, master] of [
    [4, 1],
    [5, 3],
    [5, 3],
    [6, 2],
  ] as const)
    timeline.saw({ epoch, master, appendSeq: 0 });
  timeline.closed();
  timeline.next.finish(6, 'open for writes');
  expect(timeline.accounts[0]?.after).toBe(3);
});

test('a lease that is renewed after all is no failover', () => {
  timeline.open(true, 3400);
  step(100, () => timeline.open(false, 3400));
  step(100, () => timeline.closed());
  timeline.next.finish(3, '');
  expect(timeline.accounts[0]?.marks).toEqual([{ name: 'released', ms: 0 }]);
});

test('a node that was asked to take over records a switchover, and forgets one that did not happen', () => {
  timeline.agreed(true, false);
  step(500, () => timeline.agreed(false, false));
  step(500, () => timeline.closed());
  timeline.next.finish(3, '');
  expect(timeline.accounts[0]).toMatchObject({ kind: 'failover', marks: [{ name: 'released', ms: 0 }] });
  timeline.agreed(true, false);
  step(90, () => timeline.agreed(false, true)); // the log gave it the epoch
  timeline.next.mark('elected');
  timeline.next.finish(4, '');
  expect(timeline.accounts[1]).toMatchObject({ kind: 'switchover', marks: [{ ms: 0 }, { name: 'elected', ms: 90 }] });
});

test('each promotion is counted by its cause, with its duration', () => {
  const durations = noDurations();
  timeline = new Timeline(clock, silentLogger, durations);
  const promoted = (ms: number): void => {
    step(ms, () => timeline.next.mark('promoted'));
    timeline.next.finish(3, '');
  };
  const seconds = (): Record<string, number> =>
    Object.fromEntries(Object.entries(durations).map(([cause, { sum }]) => [cause, sum]));
  timeline.closed();
  promoted(250);
  expect(seconds()).toEqual({ released: 0.25, lease_expired: 0, switchover: 0 });
  timeline.open(true, 3500);
  timeline.closed();
  promoted(500);
  expect(seconds()).toEqual({ released: 0.25, lease_expired: 4, switchover: 0 });
  timeline.agreed(true, false);
  promoted(125);
  const all = { released: 0.25, lease_expired: 4, switchover: 0.125 };
  expect(seconds()).toEqual(all);
  // The other side of one counts at the node that takes over.
  timeline.former.mark('asked');
  step(70, () => timeline.former.finish(4, 'transferred'));
  expect(seconds()).toEqual(all);
});

test("a node's records as former and as next master are separate, and only the newest are kept", () => {
  timeline.former.mark('mysqld gone');
  timeline.closed();
  timeline.former.finish(5, 'released epoch 4');
  timeline.next.finish(5, 'open for writes');
  expect(timeline.accounts.map(({ side }) => side)).toEqual(['former', 'next']);
  for (let epoch = 6; epoch < 6 + TURNS_MAX; epoch += 1) {
    timeline.former.mark('reaped');
    timeline.former.finish(epoch, '');
  }
  expect(timeline.accounts.map(({ epoch }) => epoch)).toEqual(Array.from({ length: TURNS_MAX }, (_, i) => 6 + i));
});
