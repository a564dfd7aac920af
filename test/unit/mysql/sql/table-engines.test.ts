import { expect, test } from 'vitest';
import { SHOWN_MODE } from '../../../../mysql/sql/shown-table.ts';
import { engineWithoutSubstitute } from '../../../../mysql/sql/table-engines.ts';

test.each([
  ['create table if not exists a.b (id INT) engine merge union (c)', 'merge'],
  ['/*!40101 CREATE TEMPORARY TABLE t (id INT) ENGINE=`CSV` */', 'CSV'],
  ["DO 1; BEGIN; ALTER TABLE t ADD c INT, ENGINE = 'Federated'", 'Federated'],
  ['CREATE TABLE t (id INT) PARTITION BY HASH (id) (PARTITION p ENGINE = NDB)', 'NDB'],
  ['CREATE TABLE t (id INT) ENGINE = MEMORY', null],
  ["CREATE TABLE t (engine INT, CHECK (engine = 'csv')) COMMENT 'ENGINE = CSV'", null],
  ['ALTER TABLE t CHANGE engine archive INT', null],
  ["CREATE TABLE t SELECT * FROM u WHERE engine = 'CSV'", null],
  ['CREATE PROCEDURE p() BEGIN DO 1; CREATE TABLE t (id INT) ENGINE = CSV; END', null],
])('%s names %s', (sql, engine) => {
  expect(engineWithoutSubstitute(Buffer.from(sql), SHOWN_MODE)).toBe(engine);
});
