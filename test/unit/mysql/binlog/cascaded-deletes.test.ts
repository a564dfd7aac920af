import { expect, test } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { Prng } from '../../../../base/prng.ts';
import { checkEventCrc, EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { qualifiedName, repairCascadedDeletes } from '../../../../mysql/binlog/cascaded-deletes.ts';

/** Deletes cascade from p to c and from c to g. Table a has no foreign key. Each table has one TINYINT column. */
const name = (table: string): string => qualifiedName('d', table);
const CHILDREN = [
  { table: name('c'), ancestors: [name('p')] },
  { table: name('g'), ancestors: [name('c'), name('p')] },
];
const TYPES: Readonly<Record<string, number>> = {
  '+': EVENT_TYPE.WRITE_ROWS,
  '~': EVENT_TYPE.UPDATE_ROWS,
  '-': EVENT_TYPE.DELETE_ROWS,
  // A deletion that is marked as part of a cascade.
  '!': EVENT_TYPE.DELETE_ROWS,
};
const LOGGED = 0x10;

const event = (type: number, table: string, flags: number, rest: readonly number[]): Buffer =>
  encodeEvent({ type, serverId: 1, body: Buffer.from([table.charCodeAt(0), 0, 0, 0, 0, 0, flags, 0, ...rest]) });

/** `-p1 -c12; +a3` stands for two statements: delete row 1 of p and rows 1 and 2 of c; then insert row 3 of a. */
function encode(text: string, flags: number): Buffer[] {
  return text.split('; ').flatMap((statement) => [
    ...[...'pcga'].map((table) =>
      event(EVENT_TYPE.TABLE_MAP, table, 0, [1, 100, 0, 1, table.charCodeAt(0), 0, 1, 1, 0, 0]),
    ),
    ...statement.split(' ').map(([kind = '', table = '', ...rows], i, all) => {
      const body = [2, 0, 1, ...(kind === '~' ? [1, 1] : [1]), ...rows.flatMap((row) => [0, Number(row)])];
      return event(TYPES[kind] ?? 0, table, flags | (kind === '!' ? 2 : 0) | (i === all.length - 1 ? 1 : 0), body);
    }),
  ]);
}

test.each([
  ['-p1 -c1', '-c1 -p1'],
  ['-p1 -c1 -g1', '-g1 -c1 -p1'],
  ['-g1 -p1 -c1', '-g1 -c1 -p1'],
  ['-p1 +a1 -c1', '-c1 -p1 +a1'],
  ['-p1 -c1 -p2 -c2', '-c1 -c2 -p1 -p2'],
  ['-c1 -p1', '-c1 -p1'],
  ['-a1 -c1', '-a1 -c1'],
  ['-p1; -c1', '-p1; -c1'],
  ['-p1 +c1 -c1', '-p1 +c1 -c1'],
  ['-p1 ~a12 -c1', '-p1 ~a12 -c1'],
])('where the replica runs the cascades, %s becomes %s', (from, to) => {
  expect(repairCascadedDeletes(encode(from, 0), CHILDREN)).toEqual(encode(to, 0));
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
])('where the cascades are logged, %s becomes %s', (from, to) => {
  expect(repairCascadedDeletes(encode(from, LOGGED), CHILDREN)).toEqual(encode(to, LOGGED));
});

test('a statement that would take too long to reorder stays as it is', () => {
  const withTrigger = (rows: number): Buffer[] => encode(`-p1${' -c1 +a1'.repeat(rows)}`, 0);
  const isUnchanged = (events: Buffer[]): boolean =>
    Buffer.concat(repairCascadedDeletes(events, CHILDREN)).equals(Buffer.concat(events));
  expect([isUnchanged(withTrigger(100)), isUnchanged(withTrigger(3000))]).toEqual([false, true]);
});

test('events with random contents are refused as corrupt, or come out with sound checksums', () => {
  const random = new Prng(1);
  for (let round = 0; round < 2000; round += 1) {
    const events = encode('-c12 -g1 -p1 -c13 -g1', random.pick([0, LOGGED])).map((each) => {
      const body = Buffer.from(each.subarray(19, random.chance(1, 20) ? 19 + random.below(12) : -4));
      if (body.length > 0 && random.chance(1, 4)) body[random.below(body.length)] = random.below(256);
      return encodeEvent({ type: each[4] ?? 0, serverId: 1, body });
    });
    let repaired: Buffer[] = [];
    try {
      repaired = repairCascadedDeletes(events, CHILDREN);
    } catch (error) {
      expect(error).toBeInstanceOf(PhxError);
    }
    for (const each of repaired) checkEventCrc(each);
  }
});
