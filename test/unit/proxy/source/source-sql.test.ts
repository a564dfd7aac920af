// How the dump port reads and rewrites the SQL of a relayed session.

import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { sourceStatementOf, statementsOf } from '../../../../proxy/source/source-statements.ts';
import { withVariables } from '../../../../proxy/source/variable-rewrite.ts';
import { DEFAULT_TEXT_MODE, lex } from '../../../../proxy/split/sql/lexer.ts';

const VALUES = { port: 6000, hostname: 'c', log_bin: true };
const split = (sql: Buffer) => statementsOf(lex(sql, DEFAULT_TEXT_MODE).tokens);

function rewritten(text: string): string | undefined {
  const sql = Buffer.from(text);
  return withVariables(sql, split(sql), VALUES)?.toString().replace(/ +/g, ' ');
}

function meaningOf(text: string): unknown {
  const sql = Buffer.from(text);
  return sourceStatementOf(sql, split(sql)[0] ?? []);
}

const ALL = { kind: 'events', file: '', from: 4, offset: 0, limit: Number.POSITIVE_INFINITY };

const MEANINGS: readonly (readonly [string, unknown])[] = [
  ['show /* a tool */ binary log status;', { kind: 'status' }],
  ['SHOW MASTER\nSTATUS -- old', { kind: 'status' }],
  ['SHOW BINARY LOGS', { kind: 'logs' }],
  ['show slave status', { kind: 'replica status' }],
  ['SHOW BINLOG EVENTS', ALL],
  ["SHOW BINLOG EVENTS IN '1-b.1' FROM 200 LIMIT 2,3", { ...ALL, file: '1-b.1', from: 200, offset: 2, limit: 3 }],
  ['show binlog events limit 3 offset 2', { ...ALL, offset: 2, limit: 3 }],
  ['SHOW GRANTS FOR CURRENT_USER()', { kind: 'grants' }],
  ['FLUSH /*!40101 LOCAL */ TABLES', { kind: 'flush' }],
  ['flush tables with read lock', { kind: 'lock' }],
  ['FLUSH TABLES `a`.`b`, c WITH READ LOCK', { kind: 'lock' }],
  ['UNLOCK TABLE', { kind: 'unlock' }],
  ['START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */', { kind: 'snapshot' }],
  ['KILL CONNECTION 4000000000', { kind: 'kill', id: 4_000_000_000 }],
  ['SHOW GRANTS FOR other', null],
  ['FLUSH TABLES t FOR EXPORT', null],
  ['START TRANSACTION', null],
  ["SELECT 'SHOW BINARY LOGS'", null],
];

test.each(MEANINGS)('the meaning of %s', (sql, meaning) => {
  expect(meaningOf(sql)).toEqual(meaning);
});

const REWRITES: readonly (readonly [string, string | undefined])[] = [
  ['select /* a tool */@@global.port, 1', 'select /* a tool */ (6000) AS `@@global.port`, 1'],
  ['SELECT @@log_bin AS b, @@port p LIMIT 1', 'SELECT (1) AS b, (6000) p LIMIT 1'],
  ['SELECT CONCAT(@@hostname, 1) FROM t', "SELECT CONCAT( (_utf8mb4 x'63'), 1) AS `CONCAT(@@hostname, 1)` FROM t"],
  [
    'SELECT @@port + 1; SELECT a FROM t WHERE b = @@port',
    'SELECT (6000) + 1 AS `@@port + 1`; SELECT a FROM t WHERE b = (6000)',
  ],
  ['SET @a = @@port, @@global.port = 1', 'SET @a = (6000), @@global.port = 1'],
  ["SELECT '@@port', @@version, @port, @@constructor", undefined],
  ['CREATE PROCEDURE p() SELECT @@port', undefined],
];

test.each(REWRITES)('the variables in %s', (sql, expected) => {
  expect(rewritten(sql)).toBe(expected);
});

test('SHOW VARIABLES keeps its scope and its filter', () => {
  expect(rewritten("SHOW GLOBAL VARIABLES LIKE 'log%';")).toMatch(
    /^SELECT .* WHEN 'log_bin' THEN _utf8mb4 x'4f4e' .*global_variables\) AS variables WHERE Variable_name LIKE 'log%' ORDER BY Variable_name;$/,
  );
  expect(rewritten('show variables')).toMatch(/session_variables\) AS variables ORDER BY Variable_name$/);
});

test('damaged statements never throw, and a rewrite never changes the number of statements', () => {
  const random = new Prng(28);
  const samples = [...MEANINGS, ...REWRITES].map(([sql]) => sql).concat("SHOW VARIABLES WHERE Value = 'a'");
  const pick = (): string => samples[random.below(samples.length)] as string;
  for (let round = 0; round < 3000; round += 1) {
    const [head, tail] = [pick(), pick()];
    const sql = Buffer.from(head.slice(0, random.below(head.length + 1)) + tail.slice(random.below(tail.length)));
    for (let left = random.below(3); left > 0; left -= 1) {
      sql[random.below(sql.length)] =
        random.below(2) === 0 ? random.below(256) : '`\'"();,*/@'.charCodeAt(random.below(10));
    }
    const statements = split(sql);
    for (const tokens of statements) sourceStatementOf(sql, tokens);
    const edited = withVariables(sql, statements, VALUES);
    if (edited !== null) expect(split(edited), sql.toString('latin1')).toHaveLength(statements.length);
  }
});
