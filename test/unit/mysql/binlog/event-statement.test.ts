// Tests mysql/binlog/event-statement.ts.

import { describe, expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import {
  eventChangesBeforeVersion3,
  eventChangesOf as eventChangesNow,
} from '../../../../mysql/binlog/event-statement.ts';
import type { QueryWithStatus } from '../../../../mysql/binlog/query-status.ts';

const query = (sql: string | Buffer, more: Partial<QueryWithStatus> = {}): QueryWithStatus => ({
  statement: Buffer.from(sql),
  schema: 'd',
  sqlMode: 0n,
  clientCollation: 255,
  updatedSchemas: [],
  endOfEarlyVariables: 0,
  hasDdlXid: true,
  ...more,
});

const set = (name: string, enabled: boolean | null, schema = 'd') => ({ kind: 'set', schema, name, enabled });

describe.each([
  ['from', eventChangesNow],
  ['before', eventChangesBeforeVersion3],
])('statements about events, %s log version 3', (_, read) => {
  const eventChangesOf = (sql: string, schema: string) => read(query(sql, { schema }));

  test('many comments before something else cost nothing: each node reads them, and again after a restart', () => {
    expect(eventChangesOf(`${'/**/'.repeat(5_000)}ANALYZE TABLE t`, 'd')).toEqual([]);
    // Misread: a comment that is none here, and quotes without an end.
    expect(
      eventChangesOf(`ALTER EVENT e ENABLE --\x01>${"'\\".repeat(5_000)} ${'a'.repeat(900_000)}`, 'd'),
    ).toHaveLength(1);
    expect(eventChangesOf(`${'/* a * b **/ '.repeat(1_000)}DROP EVENT e`, 'd')).toEqual([
      { kind: 'drop', schema: 'd', name: 'e' },
    ]);
  });

  test.each([
    ['CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1', [set('e', true)]],
    ['CREATE DEFINER=`root`@`%` EVENT `e` ON SCHEDULE EVERY 1 DAY ENABLE DO SELECT 1', [set('e', true)]],
    ["create definer = 'a'@'b' event x.e on schedule at now() disable do begin end", [set('e', false, 'x')]],
    ['CREATE DEFINER=CURRENT_USER() EVENT e ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO SELECT 1', [set('e', false)]],
    ['CREATE EVENT IF NOT EXISTS e ON SCHEDULE EVERY 1 DAY DO SELECT 1', [set('e', true)]],
    ['CREATE EVENT IF NOT EXISTS e ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT 1', [set('e', false)]],
    // Words that mean nothing where they stand.
    ["CREATE EVENT e ON SCHEDULE EVERY 1 DAY COMMENT 'DISABLE' DO UPDATE t SET a = 'DISABLE'", [set('e', true)]],
    ['CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO ALTER EVENT e DISABLE', [set('e', true)]],
    ['CREATE EVENT e ON SCHEDULE EVERY (SELECT disable FROM t) DAY DO SELECT 1', [set('e', true)]],
    ['CREATE EVENT e /* DISABLE */ ON SCHEDULE EVERY 1 DAY # DISABLE\n -- DISABLE\n DO SELECT 1', [set('e', true)]],
    ['CREATE EVENT `DISABLE` ON SCHEDULE EVERY 1 DAY DO SELECT 1', [set('DISABLE', true)]],
    // As mysqldump writes it.
    [
      '/*!50106 CREATE*/ /*!50117 DEFINER=`a`@`b`*/ /*!50106 EVENT `e` ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT 1 */',
      [set('e', false)],
    ],
    ['ALTER EVENT e DISABLE', [set('e', false)]],
    ['ALTER EVENT `a``b`.`c.d` ENABLE', [set('c.d', true, 'a`b')]],
    ["ALTER DEFINER = 'u'@'%' EVENT `d`.`e` DISABLE", [set('e', false)]],
    ['ALTER EVENT e ON SCHEDULE EVERY 2 DAY', [set('e', null)]],
    [
      'ALTER EVENT e RENAME TO x.f',
      [{ kind: 'rename', from: { schema: 'd', name: 'e' }, to: { schema: 'x', name: 'f' } }, set('f', null, 'x')],
    ],
    [
      'ALTER EVENT e RENAME TO f DISABLE',
      [{ kind: 'rename', from: { schema: 'd', name: 'e' }, to: { schema: 'd', name: 'f' } }, set('f', false)],
    ],
    ['DROP EVENT IF EXISTS x.e', [{ kind: 'drop', schema: 'x', name: 'e' }]],
    ['DROP DATABASE IF EXISTS `x`', [{ kind: 'dropSchema', schema: 'x' }]],
    ['drop schema x', [{ kind: 'dropSchema', schema: 'x' }]],
  ])('%s', (statement, changes) => {
    expect(eventChangesOf(statement, 'd')).toEqual(changes);
  });

  test.each([
    'CREATE TABLE event (id INT)',
    'CREATE DEFINER=`root`@`%` PROCEDURE event() SELECT 1',
    'ALTER TABLE t DISABLE KEYS',
    'DROP TABLE event',
    'INSERT INTO event VALUES (1)',
    'CREATE',
    'CREATE EVENT',
    'DROP EVENT x.',
    '',
  ])('nothing is about an event in: %s', (statement) => {
    expect(eventChangesOf(statement, 'd')).toEqual([]);
  });
});

const AT = 'CREATE EVENT e ON SCHEDULE AT';
describe('a statement that a log before version 3 misreads, and must go on misreading', () => {
  test.each([
    [query('-- why\nALTER EVENT e DISABLE'), [set('e', false)], []],
    [query(`${AT} @do DISABLE DO DO 1`), [set('e', false)], [set('e', true)]],
    [query('ALTER EVENT e ON SCHEDULE AT @enable'), [set('e', null)], [set('e', true)]],
    [query('ALTER DEFINER = root@127.0.0.1 EVENT e DISABLE'), [set('e', false)], []],
    [query(`${AT} 20370101000000.0DISABLE DO DO 1`), [set('e', false)], [set('e', true)]],
    [query(`${AT} f('\\') DISABLE DO DO 1`, { sqlMode: 1n << 20n }), [set('e', false)], [set('e', true)]],
    [query('ALTER EVENT "a""b" DISABLE', { sqlMode: 4n }), [set('a"b', false)], [set('a""b', false)]],
    [query('ALTER EVENT D.e DISABLE', { updatedSchemas: ['d'] }), [set('e', false)], [set('e', false, 'D')]],
    [
      query(Buffer.from('ALTER EVENT é DISABLE', 'latin1'), { clientCollation: 8 }),
      [set('é', false)],
      [set('\ufffd', false)],
    ],
  ])('number %#', (logged, changes, misread) => {
    expect(eventChangesNow(logged)).toEqual(changes);
    expect(eventChangesBeforeVersion3(logged)).toEqual(misread);
  });
});

test('no statement makes the reader fail, in any character set', () => {
  const random = new Prng(1);
  const pieces = ['ALTER ', 'EVENT ', 'RENAME TO ', 'DO', 'e', '/*!', '/*', '*/', '--', ...'`"\'\\@.(#\n\x95\xff\0'];
  for (let round = 0; round < 5_000; round += 1) {
    const sql = Array.from({ length: random.below(12) }, () => pieces[random.below(pieces.length)]).join('');
    const more = { clientCollation: random.below(256), sqlMode: BigInt(random.below(1 << 21)) };
    expect(eventChangesNow(query(Buffer.from(`ALTER EVENT ${sql}`, 'latin1'), more)).length).toBeLessThan(3);
  }
});
