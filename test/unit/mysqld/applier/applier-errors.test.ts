import { expect, it } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { describeApplierError } from '../../../../base/text/applier-text.ts';
import { kindOfApplierError, parseApplierError } from '../../../../mysqld/applier/applier-errors.ts';

const GTID = '3e11fa47-71ca-11e1-9e33-c80aa9429562:23';
const failed = (rest: string): string =>
  `Worker 1 failed executing transaction '${GTID}' at source log log.000001, end_log_pos 812; ${rest}`;
const inRows = (event: string, text: string, errno: number): string =>
  failed(`Could not execute ${event} event on table shop.users; ${text}, Error_code: ${errno}; handler error HA_ERR`);

it.each([
  [
    1032,
    inRows('Delete_rows', "Can't find record in 'users'", 1032),
    "on table shop.users (Can't find record in 'users')",
  ],
  [
    1062,
    inRows('Write_rows', "Duplicate entry 'alice@example.com' for key 'users.email'", 1062),
    "on table shop.users (Duplicate entry '…')",
  ],
  [
    1396,
    failed(
      "Error 'Operation CREATE USER failed for 'a'@'%'' on query. Query: 'CREATE USER a IDENTIFIED WITH x AS '$A$005$hash''",
    ),
    "(Operation CREATE USER failed for '…')",
  ],
  [
    13146,
    failed("Column 1 of table 'shop.t' cannot be converted from type 'varchar(100(bytes))' to type 'int'"),
    "on table shop.t (Column 1 of table 'shop.t' cannot be converted from type 'varchar(100(bytes))' to type 'int')",
  ],
  [
    1060,
    failed(
      "Error 'Duplicate column name 'c'' on query. Default database: 'shop'. Query: 'ALTER TABLE `a b` ADD c INT DEFAULT 42'",
    ),
    "on table shop.a b (Duplicate column name 'c')",
  ],
])("error %i is described with its GTID, its table and MySQL's text, without users' data", (number, message, rest) => {
  const described = describeApplierError(parseApplierError({ number, message }));
  expect(described).toBe(`applier error ${number} in transaction ${GTID} ${rest}`);
});

it('a GTID inside a statement is not taken for the failed transaction', () => {
  const message = `Error 'x' on query. Query: 'INSERT INTO t VALUES ('transaction '${GTID}'')'`;
  expect(describeApplierError(parseApplierError({ number: 1, message }))).toBe('applier error 1 (x)');
});

it('no column value appears in the description, whatever it contains and wherever MySQL has cut the message', () => {
  const random = new Prng(1);
  const pieces = [
    "'",
    '"',
    '; ',
    ', Error_code: 1;',
    "' for key '",
    "' on query. Query: '",
    '\n',
    'SECRET',
    " table '",
  ];
  for (let round = 0; round < 2000; round += 1) {
    const value = Array.from({ length: 6 }, () => pieces[random.below(pieces.length)]).join('');
    const whole = inRows('Write_rows', `Duplicate entry '${value}' for key 'users.email'`, 1062);
    const message = whole.slice(0, whole.length - random.below(2) * random.below(whole.length));
    expect(JSON.stringify(parseApplierError({ number: 1062, message }))).not.toContain('SECRET');
  }
});

it.each([
  [13146, GTID, 'conflict'],
  [1812, GTID, 'conflict'],
  [1524, GTID, 'refusal'],
  [137, GTID, 'refusal'],
  [13119, GTID, 'refusal'],
  [10584, '', 'passing'],
  [13121, GTID, 'passing'],
  [1114, GTID, 'passing'],
  [28, GTID, 'passing'],
])('error %i in transaction %j is a %s', (errno, gtid, kind) => {
  expect(kindOfApplierError({ errno, gtid, table: '', event: '', message: '' })).toBe(kind);
});
