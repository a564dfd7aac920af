import { expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { findEquivalent } from '../../../../proxy/split/equivalents/find.ts';
import { DEFAULT_TEXT_MODE } from '../../../../proxy/split/sql/lexer.ts';

const WORDS =
  "TABLE t ( ) , = . @ @@ ' `x` ; ENGINE MyISAM SELECT GLOBAL sql_log_bin innodb_strict_mode 0 ALL ON * LOGS /*! */ evil()".split(
    ' ',
  );
const STARTS = [
  ['SET', 1227],
  ['SET GLOBAL a =', 1227],
  ['CREATE TABLE', 3161],
  ['FLUSH', 1227],
  ['GRANT', 1045],
  ['KILL', 1095],
] as const;

test("no text makes the search fail, or makes it run the client's functions", async () => {
  const random = new Prng(1);
  const asked: string[] = [];
  const ask = async (sql: string) => (asked.push(sql) % 2 ? [[sql.includes('storage_engine') ? 'MyISAM' : '1']] : []);
  for (let i = 0; i < 20_000; i += 1) {
    const [start, errno] = random.pick(STARTS);
    const sql = Buffer.from([start, ...Array.from({ length: random.below(8) }, () => random.pick(WORDS))].join(' '));
    await findEquivalent({ sql, mode: DEFAULT_TEXT_MODE, errno, ask }, '9.7.4');
  }
  expect(asked.length).toBeGreaterThan(1_000);
  expect(asked.filter((sql) => /evil|;/i.test(sql))).toEqual([]);
});

/** Returns the statement whose answer the client gets, or 'refused'. Every variable has the value 1. */
async function insteadOf(text: string): Promise<string> {
  const ask = async (sql: string) => [[/CONVERT\((\d+) /.exec(sql)?.[1] ?? '1']];
  const found = await findEquivalent(
    { sql: Buffer.from(text), mode: DEFAULT_TEXT_MODE, errno: 1227, ask },
    '8.4.2-log',
  );
  return found !== null && 'sql' in found ? String(found.sql).replaceAll(/ +/g, ' ') : 'refused';
}

test.each([
  ["sql_mode = CONCAT(@@sql_mode, ',ANSI')", "SET sql_mode = CONCAT(@@sql_mode, ',ANSI')"],
  ['@old := @@SESSION.innodb_strict_mode', 'SET @old := 1'],
  ['a = /*!80402 2 + */ 3 /*!80403 + 4 */', 'SET a = 2 + 3'],
  ["a = 2 /*!100100 , b = ' */", 'SET a = 2'],
  ['a = 2 /*!99999 /* */ , b = 3 */', 'refused'],
  ['@a = 1 + @@innodb_strict_mode', 'refused'],
  ["@a = GET_LOCK('a', 0)", 'refused'],
  ['@a = @b := 2', 'refused'],
  ['a = @b := 2', 'refused'],
  ['@a = d.CONCAT(1)', 'refused'],
  ['@a = (SELECT a FROM v)', 'refused'],
  ['innodb_strict_mode = 1', 'refused'],
])('a restricted SET with %s becomes: %s', async (other, expected) => {
  expect(await insteadOf(`SET innodb_strict_mode = 0, ${other}`)).toBe(expected);
});
