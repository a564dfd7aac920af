// Checks which statements a search of the archive for one table finds.

import { expect, test } from 'vitest';
import { parseTableName, statementConcerns } from '../../../../backup/archive/table-names.ts';
import { dottedName } from '../../../../mysql/sql/quoted-name.ts';

test.each([
  ['DROP TABLE `shop` . `Orders`', true],
  ['TRUNCATE orders', true],
  ['-- it\'s late\nTRUNCATE "orders"', true],
  ['/*!40000 DROP DATABASE IF EXISTS `shop`*/', true],
  ['DROP DATABASE other', false],
  ['TRUNCATE other.orders', false],
  ["ALTER TABLE t COMMENT 'orders' /* orders */", false],
])('a search for shop.orders finds %j in the schema shop: %s', (statement, found) => {
  expect(statementConcerns(statement, 'shop', parseTableName('shop.orders'))).toBe(found);
});

test.each([
  ['shop', 'orders', 'shop.orders'],
  ['example.org', 'posts', '`example.org`.posts'],
  ['a', 'b`.c', 'a.`b``.c`'],
])('the table %s %s is printed as %s, which commands take', (schema, table, text) => {
  expect([dottedName(schema, table), parseTableName(text)]).toEqual([text, { schema, table }]);
});
