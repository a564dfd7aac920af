// Tests mysql/binlog/merged-statement.ts.

import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { checkEventCrc, EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';
import { mergeStatements, STATEMENT_TABLES_MAX } from '../../../../mysql/binlog/merged-statement.ts';
import type { RowTransaction } from '../../../../mysql/binlog/row-transaction.ts';
import { fullRowsAt } from '../../../../mysql/binlog/rows-event.ts';

const TYPES = { '+': EVENT_TYPE.WRITE_ROWS, '~': EVENT_TYPE.UPDATE_ROWS, '-': EVENT_TYPE.DELETE_ROWS } as const;
const event = (type: number, body: readonly number[]) => encodeEvent({ type, serverId: 1, body: Buffer.from(body) });
const idOf = (table: string) => [table.charCodeAt(0), 0, 0, 0, 0, 0];

/**
 * Encodes one word. Every table has a single TINYINT column. `A` is table `a` under another id, and `$` is a system table.
 *
 *      a       the table map of a            +a12    inserts rows 1 and 2        ~a12    updates row 1 to 2
 *      a*      another map with that id      -a1     deletes row 1               "       the statement's SQL text
 *
 * After a rows event, `.` ends the statement, `!` turns foreign key checks off, `L` says that the master logs its
 * cascades, `?` leaves the column out of the bitmap, and `p` names a partition.
 */
function encodeWord(word: string): Buffer {
  if (word === '"') return event(EVENT_TYPE.ROWS_QUERY, [...Buffer.from('\x08INSERT 1 1 1')]);
  const [, kind = '', table = '', rows = '', marks = ''] = /^([-+~]?)(\D)(\d*)(.*)$/.exec(word) ?? [];
  const name = table.toLowerCase().charCodeAt(0);
  if (kind === '') {
    const schema = Buffer.from(table === '$' ? '\x05mysql' : '\x01d');
    return event(EVENT_TYPE.TABLE_MAP, [...idOf(table), 1, 0, ...schema, 0, 1, name, 0, 1, 1, 0, marks.length]);
  }
  const flags = (marks.includes('.') ? 1 : 0) | (marks.includes('!') ? 2 : 0) | (marks.includes('L') ? 0x10 : 0);
  const extra = marks.includes('p') ? [5, 0, 1, 7, 0] : [2, 0];
  const bitmaps = [...(kind === '~' ? [0xff] : []), marks.includes('?') ? 0xfe : 0xff];
  const values = [...rows].flatMap((row) => [0, Number(row)]);
  return event(TYPES[kind as '+'], [...idOf(table), flags, 0, ...extra, 1, ...bitmaps, ...values]);
}

const encode = (text: string): Buffer[] => text.split(' ').map(encodeWord);

function member(body: readonly Buffer[], sequence: number): RowTransaction {
  const events = [event(EVENT_TYPE.GTID, []), event(EVENT_TYPE.QUERY, []), ...body, event(EVENT_TYPE.XID, [])];
  return {
    gno: sequence,
    clock: { sequence, lastCommitted: 0 },
    context: { modes: '', timeZone: '' },
    bytes: 0,
    events,
  };
}

/** `|` separates transactions. */
const merge = (text: string): Buffer[] =>
  mergeStatements(text.split(' | ').map((body, i) => member(encode(body), i + 1)));

test.each([
  ['a +a1. | b +b2. | a +a3. | b +b4.', 'a b +a1 +b2 +a3 +b4.'],
  ['a +a1. | a +a2. | a +a3.', 'a +a123.'],
  ['a +a1. | a -a1. | a +a1.', 'a +a1 -a1 +a1.'],
  ['a ~a12. b -b1. | a ~a23.', 'a b ~a12 -b1 ~a23.'],
  ['a -a1. | a -a2.', 'a -a1 -a2.'],
  ['a b c +a1 +b1. | c +c1.', 'a b c +a1 +b1 +c1.'],
  ['a +a1!. | a +a2!.', 'a +a12!.'],
  ['a +a1L!. | a b -b1L! -a1L!.', 'a b +a1L! -b1L! -a1L!.'],
  ['a +a1p. | a +a2. | a +a3p. | a +a4p.', 'a +a1p +a2 +a34p.'],
])('%s becomes the single statement %s', (from, to) => {
  expect(merge(from)).toEqual(encode(to));
});

test.each([
  ['has other flags', 'a +a1. | a +a2!. | a +a3.'],
  ['has events with different flags', 'a +a1. | a b -b1! -a1. | a +a3.'],
  ['has rows that lack a column', 'a +a1. | a ~a12?. | a +a3.'],
  ['carries its SQL text', 'a +a1. | " a +a2. | a +a3.'],
  ['knows a table under another id', 'a +a1. | A +A2. | a +a3.'],
  ['describes a table differently', 'a +a1. | a* +a2. | a +a3.'],
  ['has rows without a table map', 'a +a1. | +b2. | a +a3.'],
  ['has a system table', 'a +a1. | $ +$2. | a +a3.'],
  ['does not end', 'a +a1. | a +a2 | a +a3.'],
])('a statement that %s is not merged with its neighbours', (_, text) => {
  expect(merge(text)).toEqual(encode(text.replaceAll(' | ', ' ')));
});

test('a statement has a bounded number of tables', () => {
  const tables = Array.from({ length: STATEMENT_TABLES_MAX + 1 }, (_, i) => String.fromCharCode(95 + i));
  const events = merge(tables.map((table) => `${table} +${table}1.`).join(' | '));
  const last = tables.at(-1);
  expect(events.findIndex((each) => each[4] !== EVENT_TYPE.TABLE_MAP)).toBe(STATEMENT_TABLES_MAX);
  expect(events.slice(-2)).toEqual(encode(`${last} +${last}1.`));
});

test.each([1, 7, 8, 9, 250, 251, 1017])(
  'the rows of a table with %i columns are found, if they are whole',
  (columns) => {
    const count = columns < 251 ? [columns] : [0xfc, columns & 0xff, columns >> 8];
    const withColumns = (present: number) => {
      const bitmap = Array.from({ length: Math.ceil(columns / 8) }, (_, i) => 2 ** Math.min(8, present - 8 * i) - 1);
      return event(EVENT_TYPE.WRITE_ROWS, [...idOf('a'), 1, 0, 2, 0, ...count, ...bitmap, 0, 0]);
    };
    expect(fullRowsAt(withColumns(columns))).toBe(withColumns(columns).length - 6);
    expect(fullRowsAt(withColumns(columns - 1))).toBeNull();
  },
);

test('for any transactions, each row comes once and in its original order', () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    let rows = 0;
    const members = Array.from({ length: 1 + random.below(40) }, (_, i) => {
      const statements = Array.from({ length: 1 + random.below(3) }, () => {
        const table = random.pick([...'abc']);
        const type = random.chance(4, 5) ? EVENT_TYPE.WRITE_ROWS : EVENT_TYPE.DELETE_ROWS;
        const row = rows++;
        const flags = random.chance(1, 20) ? 3 : 1;
        return [encodeWord(table), event(type, [...idOf(table), flags, 0, 2, 0, 1, 1, 0, row])];
      });
      return member(statements.flat(), i + 1);
    });
    const order = mergeStatements(members).flatMap((each) => {
      checkEventCrc(each);
      const rowsAt = fullRowsAt(each);
      return rowsAt === null ? [] : [...each.subarray(rowsAt, -4)].filter((_, i) => i % 2 === 1);
    });
    expect(order, `seed ${seed}`).toEqual(Array.from({ length: rows }, (_, row) => row));
  }
});
