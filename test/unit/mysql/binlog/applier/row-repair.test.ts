// Tests mysql/binlog/applier/row-repair.ts.

import { expect, test } from 'vitest';
import { PhxError } from '../../../../../base/errors.ts';
import { Prng } from '../../../../../base/prng.ts';
import { ApplierInput } from '../../../../../mysql/binlog/applier/applier-input.ts';
import { REPAIR_BYTES_MAX } from '../../../../../mysql/binlog/applier/row-repair.ts';
import { checkEventCrc, EVENT_TYPE, encodeEvent } from '../../../../../mysql/binlog/binlog-event.ts';
import { qualifiedName } from '../../../../../mysql/binlog/rows-event.ts';
import { encode, LOGGED } from './rows-text.ts';

/** Deletes cascade from p to c and from c to g. The tables k and u have no primary key, and u has a unique key. */
const name = (table: string): string => qualifiedName('d', table);
const repair = (table: string, ancestors: string, more = {}) => ({
  table: name(table),
  ancestors: [...ancestors].map(name),
  hasPrimaryKey: true,
  uniqueColumns: [],
  ...more,
});
const REPAIRS = [
  repair('c', 'p'),
  repair('g', 'cp'),
  repair('k', 'p', { hasPrimaryKey: false }),
  repair('u', '', { hasPrimaryKey: false, uniqueColumns: [0] }),
];

/** A large transaction arrives in pieces, so each event is passed on its own. */
function repaired(events: readonly Buffer[]): Buffer[] {
  const input = new ApplierInput(REPAIRS);
  return events.flatMap((event) => input.push([event]));
}

test.each([
  ['~k2312', '~k23 ~k12'],
  ['-k12 +k34', '-k1 -k2 +k34'],
  ['~c2312 -a12', '~c2312 -a12'],
])('only a table without a primary key gets an event for each changed row: %s becomes %s', (from, to) => {
  expect(repaired(encode(from, 0))).toEqual(encode(to, 0));
});

test.each([
  ['-p1 -c1', '-c1 -p1'],
  ['-p1 -c1 -g1', '-g1 -c1 -p1'],
  ['-g1 -p1 -c1', '-g1 -c1 -p1'],
  ['-p1 +a1 -c1', '-c1 -p1 +a1'],
  ['-p1 -c1 -p2 -c2', '-c1 -c2 -p1 -p2'],
  ['-c1 -p1', '-c1 -p1'],
  ['-p1 -k11', '-k1 -k1 -p1'],
  ['-a1 -c1', '-a1 -c1'],
  ['-p1; -c1', '-p1; -c1'],
  ['-p1 +c1 -c1', '-p1 +c1 -c1'],
  ['-p1 ~a12 -c1', '-p1 ~a12 -c1'],
])('where the replica runs the cascades, %s becomes %s', (from, to) => {
  expect(repaired(encode(from, 0))).toEqual(encode(to, 0));
});

test.each([
  ['-c12 -p1 -c1', '-c12 -p1'],
  ['!c1 -p1 -c12 !g2 -p2 -c2', '!c1 -p1 -c2 !g2 -p2'],
  ['-c31 !g1 -p1', '-c31 !g1 -p1'],
  ['-c12 -p1 -c134', '-c12 -p1 -c34'],
  ['-c1 -g1 -p1 -c1 -g1', '-c1 -g1 -p1'],
  ['-c1 -p1 +c1 -c1', '-c1 -p1 +c1 -c1'],
  ['-c1 -p1 ~c21 -c1', '-c1 -p1 ~c21 -c1'],
  ['-c1 -p1; -c1', '-c1 -p1; -c1'],
  ['-a1 -p1 -a1', '-a1 -p1 -a1'],
  ['~u1212', '~u12'],
  ['~u122112', '~u12 ~u21 ~u12'],
  // Equal rows of a table without a unique key are only known to be gone after a cascade.
  ['~k1212', '~k12 ~k12'],
  ['-k1 -p1 -k1', '-k1 -p1 -k1'],
  ['!k11 -p1 -k1', '!k1 !k1 -p1'],
  ['^k12 -p1 -k1', '^k12 -p1 -k2'],
  // The master has brought this row back, so the replica must stop.
  ['!c1 -p1 ~c12', '!c1 -p1 ~c12'],
])('where the cascades are logged, %s becomes %s', (from, to) => {
  expect(repaired(encode(from, LOGGED))).toEqual(encode(to, LOGGED | 2));
});

test('a statement that would take too long to reorder stays as it is', () => {
  const withTrigger = (rows: number): Buffer[] => encode(`-p1${' -c1 +a1'.repeat(rows)}`, 0);
  const isUnchanged = (events: Buffer[]): boolean => Buffer.concat(repaired(events)).equals(Buffer.concat(events));
  expect([isUnchanged(withTrigger(100)), isUnchanged(withTrigger(3000))]).toEqual([false, true]);
});

test('a statement is held back until it is whole, unless it is too large', () => {
  const input = new ApplierInput(REPAIRS);
  const events = encode('+c1 +c2', 0);
  const [first, last] = events.splice(-2) as [Buffer, Buffer];
  expect([input.push(events), input.push([first]), input.push([last])]).toEqual([events, [], [first, last]]);
  const megabyte = encodeEvent({
    type: EVENT_TYPE.WRITE_ROWS,
    serverId: 1,
    body: Buffer.concat([first.subarray(19)], 1024 ** 2),
  });
  const count = REPAIR_BYTES_MAX / 1024 ** 2 + 1;
  const early = input.push([...events, ...Array.from({ length: count }, () => megabyte)]);
  expect([early.length - events.length, input.push([last]).length]).toEqual([count - 2, 3]);
});

test('events with random contents are refused as corrupt, or come out with sound checksums', () => {
  const random = new Prng(1);
  for (let round = 0; round < 2000; round += 1) {
    const events = encode('-c12 -g1 ~k1212 -p1 -c13 ~u1212 ~s1223 -g1', random.pick([0, LOGGED])).map((each) => {
      const body = Buffer.from(each.subarray(19, random.chance(1, 20) ? 19 + random.below(12) : -4));
      if (body.length > 0 && random.chance(1, 4)) body[random.below(body.length)] = random.below(256);
      return encodeEvent({ type: each[4] ?? 0, serverId: 1, body });
    });
    let output: Buffer[] = [];
    try {
      output = repaired(events);
    } catch (error) {
      expect(error).toBeInstanceOf(PhxError);
    }
    for (const each of output) checkEventCrc(each);
  }
});
