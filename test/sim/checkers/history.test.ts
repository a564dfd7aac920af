import { expect, it } from 'vitest';
import { History } from './history.ts';
import type { LogChecker } from './log.ts';

const WRITES = ['v1', 'v2'];
const log = {
  transactions: WRITES.map((value, i) => ({ gtid: `a:${i + 1}`, crc: 0, instance: i + 1, writes: { k0: value } })),
  placeOf: (value: string) => (WRITES.includes(value) ? WRITES.indexOf(value) : undefined),
} as unknown as LogChecker;

it.each([
  ['v1', /stale read/],
  ['v3', /not in the log/],
])('%s, read after v2 was acknowledged, is noticed', (value, fault) => {
  const history = new History(log);
  for (const [i, written] of WRITES.entries()) {
    history.invoke({ key: 'k0', value: written, by: 'a' }, 10 * i);
    history.ack(written, 10 * i + 5);
  }
  history.read({ key: 'k0', value: 'v2', invokedAt: 20, returnedAt: 21, by: 'b' });
  history.verify();
  history.read({ key: 'k0', value, invokedAt: 30, returnedAt: 31, by: 'b' });
  expect(() => history.verify()).toThrow(fault);
});

it('a transaction in the log that no client wrote is noticed', () => {
  const history = new History(log);
  history.invoke({ key: 'k0', value: 'v1', by: 'a' }, 0);
  expect(() => history.verify()).toThrow(/k0 = v2, which no client wrote/);
});

it('the checker notices an acknowledged write that no log holds', () => {
  const history = new History(log);
  history.invoke({ key: 'k0', value: 'v3', by: 'a' }, 0);
  expect(() => history.ack('v3', 5)).toThrow(/no node has it in its log/);
});

it('the checker notices a write that the log orders behind one that began after its acknowledgement', () => {
  const history = new History(log);
  for (const [i, value] of WRITES.toReversed().entries()) {
    history.invoke({ key: 'k0', value, by: 'a' }, 10 * i);
    history.ack(value, 10 * i + 5);
  }
  expect(() => history.verify()).toThrow(/v2 of k0 is in the log behind a later one/);
});

it('a state may lack later writes and unacknowledged ones, but nothing else', () => {
  const history = new History(log);
  for (const value of WRITES) history.invoke({ key: 'k0', value, by: 'a' }, 0);
  const first = { contains: (gtid: string) => gtid === 'a:1' };
  history.ack('v1', 5);
  history.heldBy('node 1', 2, first);
  history.ack('v2', 5);
  history.heldBy('node 1', 1, first);
  expect(() => history.heldBy('node 1', 2, first)).toThrow(/v2 of a is lost: node 1 lacks a:2/);
});
