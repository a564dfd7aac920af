import { expect, test } from 'vitest';
import { DEFAULT_TEXT_MODE } from '../../../../proxy/split/sql/lexer.ts';
import { leavesSavepoint } from '../../../../proxy/split/state/early-savepoint.ts';

const leaves = (sql: string, hadOne: boolean, failed = false): boolean =>
  leavesSavepoint(Buffer.from(sql), DEFAULT_TEXT_MODE, hadOne, failed);

test.each([
  ['savepoint s', true],
  ['/* x */ COMMIT; SAVEPOINT s', true],
  ['SAVEPOINT s; ROLLBACK', false],
  ["SELECT 'SAVEPOINT s' -- ; SAVEPOINT s", false],
  ['RELEASE SAVEPOINT s', false],
])('%s sets a savepoint: %s', (sql, expected) => {
  expect(leaves(sql, false)).toBe(expected);
});

test.each([
  ['COMMIT', false],
  ['ROLLBACK WORK', false],
  ['DROP TABLE t', false],
  ['ROLLBACK WORK TO s', true],
  ['rollback to savepoint s', true],
  ['DROP TEMPORARY TABLE t', true],
  ['/*!99999 COMMIT */', true],
  ['SELECT 1', true],
])('%s keeps a savepoint: %s', (sql, expected) => {
  expect(leaves(sql, true)).toBe(expected);
});

test('a COMMIT behind a statement that failed ends nothing', () => {
  expect(leaves('SELECT nothing; COMMIT', true, true)).toBe(true);
});
