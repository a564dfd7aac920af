import { expect, test } from 'vitest';
import { instanceId, monoMs } from '../../../../base/brands.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { DEFAULT_LEASE } from '../../../../base/timing.ts';
import { LogContact } from '../../../../binlogsvr/core/log-contact.ts';

const CURRENT = { cutOff: false, ms: 0, unbounded: false };

/** The node has had a majority for a minute, and the log ends at 10. */
function node() {
  const world = { now: 0, quorum: true, end: 10 };
  const contact = new LogContact({
    clock: { ...systemClock, now: () => monoMs(world.now) },
    lease: DEFAULT_LEASE,
    quorum: () => world.quorum,
    hasPeers: () => true,
    logEnd: () => instanceId(world.end),
  });
  const pass = (ms: number, each = (): void => {}): void => {
    for (const until = world.now + ms; world.now < until; world.now += 250) {
      each();
      contact.tick();
    }
  };
  pass(60_000);
  return { world, contact, pass, at: (index: number) => contact.stalenessAt(instanceId(index)) };
}

test('a majority is enough without a master, but the log from before the start has no known age', () => {
  const { at } = node();
  expect(at(10)).toEqual(CURRENT);
  expect(at(9).unbounded).toBe(true);
});

test('renewals are enough without a majority, unless they are old', () => {
  const { world, contact, pass, at } = node();
  contact.renewed(0);
  world.quorum = false;
  pass(20_000, () => contact.renewed(400));
  expect(at(10)).toEqual(CURRENT);
  pass(1000, () => contact.renewed(30_000));
  expect(at(10).cutOff).toBe(true);
});

test('a store that hangs lags from when its peers had more', () => {
  const { world, contact, pass, at } = node();
  pass(20_000, () => void world.end++);
  expect(at(10)).toEqual({ ...CURRENT, ms: 20_000 });
  expect([10, world.end - 2].map((index) => contact.isCurrentAt(instanceId(index)))).toEqual([false, true]);
});

test('a process that was frozen believes neither its old connections nor the renewals that waited in them', () => {
  const { world, contact, pass, at } = node();
  world.now += 30_000;
  contact.renewed(0);
  expect(at(10)).toMatchObject({ cutOff: true, ms: 30_250 });
  world.quorum = false;
  pass(1000);
  expect(at(10).cutOff).toBe(true);
  Object.assign(world, { quorum: true, end: 70 });
  expect([at(69), at(70)]).toEqual([{ ...CURRENT, ms: 31_250 }, CURRENT]);
});

test('a loss of contact counts from before it could be noticed, and so does what was missed meanwhile', () => {
  const { world, contact, pass, at } = node();
  world.quorum = false;
  expect([at(10), contact.isCurrentAt(instanceId(10))]).toEqual([{ ...CURRENT, cutOff: true, ms: 2750 }, false]);
  world.end = 20;
  pass(5000);
  world.quorum = true;
  expect([at(19), at(20)]).toEqual([{ ...CURRENT, ms: 7750 }, CURRENT]);
});

test('a node is not current before its first contact, or before it has the log that it found then', () => {
  const world = { now: 5000, quorum: false };
  const contact = new LogContact({
    clock: { ...systemClock, now: () => monoMs(world.now) },
    lease: DEFAULT_LEASE,
    quorum: () => world.quorum,
    hasPeers: () => true,
    logEnd: () => instanceId(10),
  });
  world.now += 100;
  expect(contact.stalenessAt(instanceId(10))).toEqual({ cutOff: true, ms: 100, unbounded: true });
  world.quorum = true;
  expect([9, 10].map((index) => contact.isCurrentAt(instanceId(index)))).toEqual([false, true]);
  world.quorum = false;
  expect(contact.isCurrentAt(instanceId(10))).toBe(false);
});

test('a renewal keeps a node without a majority in contact only for as long as a loss can go unnoticed', () => {
  const { world, contact, pass, at } = node();
  contact.renewed(500);
  world.quorum = false;
  pass(1750);
  expect(at(10).cutOff).toBe(false);
  pass(250);
  expect(at(10).cutOff).toBe(true);
});
