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
  const ask = async (sql: string) => (asked.push(sql) % 2 ? [['1', 'MyISAM']] : []);
  for (let i = 0; i < 20_000; i += 1) {
    const [start, errno] = random.pick(STARTS);
    const sql = Buffer.from([start, ...Array.from({ length: random.below(8) }, () => random.pick(WORDS))].join(' '));
    await findEquivalent({ sql, mode: DEFAULT_TEXT_MODE, errno, ask });
  }
  expect(asked.length).toBeGreaterThan(1_000);
  expect(asked.filter((sql) => /evil|;/i.test(sql))).toEqual([]);
});
