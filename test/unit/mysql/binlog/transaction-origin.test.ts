// Tests mysql/binlog/transaction-origin.ts with binlogs that a real server wrote.

import { expect, test } from 'vitest';
import { EVENT_TYPE, isGtidEvent, parseQuery } from '../../../../mysql/binlog/binlog-event.ts';
import { unpackTransaction } from '../../../../mysql/binlog/compressed-transaction.ts';
import { eventsOf } from '../../../../mysql/binlog/event-splitter.ts';
import { originOf } from '../../../../mysql/binlog/transaction-origin.ts';
import { BINLOGS, fixture } from '../fixtures.ts';

/** The first two events of each recorded transaction. */
const heads = BINLOGS.flatMap((name) => {
  const events = eventsOf(Buffer.from(fixture(name).subarray(4)));
  return events.flatMap((event, i) => (isGtidEvent(event[4]!) ? [[event, events[i + 1]!] as const] : []));
});
const isCompressed = (event: Buffer): boolean => event[4] === EVENT_TYPE.TRANSACTION_PAYLOAD;

test('every transaction names its connection, also if it is compressed or has a tagged GTID', () => {
  expect(heads.some(([, next]) => isCompressed(next))).toBe(true);
  expect(heads.some(([gtid]) => gtid[4] === EVENT_TYPE.GTID_TAGGED)).toBe(true);
  for (const [gtid, next] of heads) {
    const { threadId } = parseQuery(isCompressed(next) ? unpackTransaction(next, 2 ** 24)![0]! : next);
    expect(threadId).toBeGreaterThan(0);
    expect(originOf(Buffer.concat([gtid, next]))).toBe(threadId);
  }
});

test('a beginning that is cut off gives the same connection or none', () => {
  for (const events of heads) {
    const head = Buffer.concat(events).subarray(0, 400);
    const whole = originOf(Buffer.concat(events));
    const found = new Set(Array.from(head, (_, length) => originOf(head.subarray(0, length))));
    expect([...found].filter((origin) => origin !== whole)).toEqual(['unreadable']);
  }
});

test("a transaction that a standby's master has replicated belongs to none of its connections", () => {
  const [gtid, next] = heads.find(([event]) => event[4] === EVENT_TYPE.GTID)!;
  // The top bit of the commit time says that the original commit time follows.
  const timeEnd = 19 + 42 + 7;
  const replicated = Buffer.concat([gtid.subarray(0, timeEnd), Buffer.alloc(7, 1), gtid.subarray(timeEnd)]);
  replicated[timeEnd - 1]! |= 0x80;
  replicated.writeUInt32LE(replicated.length, 9);
  expect(originOf(Buffer.concat([replicated, next]))).toBe('another server');
});
