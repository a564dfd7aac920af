import { expect, test } from 'vitest';
import { LoggedStatements } from '../../../../backup/archive/logged-statements.ts';
import type { Transaction } from '../../../../backup/archive/transactions.ts';
import { EVENT_TYPE, encodeEvent } from '../../../../mysql/binlog/binlog-event.ts';

const transaction = { gtid: { uuid: '3e11fa47-71ca-11e1-9e33-c80aa9429562', tag: '', gno: 7 } } as Transaction;
const ORDERS = [{ schema: 'shop', table: 'orders' }];
const [LATIN1, CP850] = [8, 4];

function queryEvent(schema: string, sql: string, collation = LATIN1): Buffer {
  const status = [4, collation, 0, 0, 0, 0, 0];
  const head = Buffer.from([...Buffer.alloc(8), schema.length, 0, 0, status.length, 0, ...status]);
  const body = Buffer.concat([head, Buffer.from(`${schema}\0${sql}`, 'latin1')]);
  return encodeEvent({ type: EVENT_TYPE.QUERY, serverId: 1, body });
}

function logged(...events: Buffer[]): LoggedStatements {
  const statements = new LoggedStatements();
  statements.add({ transaction, first: true, last: true, events });
  return statements;
}

test.each([
  ['shop', 'truncate ORDERS'],
  ['', '/* a tool */ RENAME TABLE a.b TO `shop` . `orders`'],
  ['shop', '/*!50100 ALTER TABLE parts EXCHANGE PARTITION p0 WITH TABLE orders */'],
  ['', 'DROP SCHEMA IF EXISTS shop'],
])('In the schema %j, %s may change the table.', (schema, sql) => {
  expect(logged(queryEvent(schema, sql)).doubtAbout(ORDERS)).toMatch(/:7 is DDL that may change shop.orders$/);
});

test.each([
  ['shop', 'BEGIN'],
  ['shop', "ALTER TABLE orders_old COMMENT 'orders'"],
  ['shop', 'ANALYZE TABLE orders'],
  ['shop', 'CREATE USER orders'],
  ['another', 'DROP TABLE orders'],
])('In the schema %j, %s does not.', (schema, sql) => {
  expect(logged(queryEvent(schema, sql)).doubtAbout(ORDERS)).toBeNull();
});

test('A whole schema is in doubt after any DDL in it.', () => {
  const statements = logged(queryEvent('', 'CREATE TABLE shop.fresh (id INT)'));
  expect(statements.doubtAbout([{ schema: 'shop', table: '*' }])).toContain('shop.*');
  expect(statements.doubtAbout([{ schema: 'another', table: '*' }])).toBeNull();
});

test('Names are read in the character set of their session.', () => {
  const tables = [{ schema: 'shop', table: 'bücher' }];
  expect(logged(queryEvent('shop', 'TRUNCATE bücher')).doubtAbout(tables)).toContain('shop.bücher');
  expect(logged(queryEvent('shop', 'TRUNCATE b\x81cher', CP850)).doubtAbout(tables)).toContain('unknown character set');
});

test('A change that is logged as a statement may reach any table through a trigger.', () => {
  const load = encodeEvent({ type: EVENT_TYPE.EXECUTE_LOAD_QUERY, serverId: 1, body: Buffer.alloc(30) });
  for (const event of [queryEvent('another', 'DELETE FROM t'), load])
    expect(logged(event).doubtAbout(ORDERS)).toContain('may change any table');
});

test('Only so much DDL is kept, and a repeated statement counts once.', () => {
  const large = (i: number): Buffer => queryEvent('shop', `TRUNCATE t${i} /* ${' '.repeat(3_000_000)} */`);
  expect(logged(...[1, 1, 1].map(large)).doubtAbout(ORDERS)).toBeNull();
  expect(logged(...[1, 2, 3].map(large)).doubtAbout(ORDERS)).toContain('too much DDL');
});
