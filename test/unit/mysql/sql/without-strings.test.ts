import { expect, test } from 'vitest';
import { withoutStrings } from '../../../../mysql/sql/without-strings.ts';

test.each([
  ['UPDATE `größe`\n  SET v=v+1 WHERE id = 7', 'UPDATE `größe` SET v=v+1 WHERE id = 7'],
  [`ALTER USER a IDENTIFIED BY 'it''s secret' REPLACE "secret"`, 'ALTER USER a IDENTIFIED BY ? REPLACE ?'],
  ["DO SHA2(0x736563, 0), x'736563', 0b0111", 'DO SHA2(?, 0), x?, ?'],
  ["/* it's secret */ DO/**/1 -- secret", 'DO 1'],
  ["/*!80000 SET PASSWORD = 'secret' */", '/*!80000 SET PASSWORD = ? */'],
  ["DO 'a secret that MySQL has cut o", 'DO ? ...'],
  [String.raw`DO 'a\n', 2`, 'DO ?, 2'],
  [String.raw`DO 'C:\', 'secret'`, 'DO ? ...'],
  [String.raw`DO 'it\'s secret', 2`, 'DO ? ...'],
  ["SELECT ?`, 'secret'", 'SELECT ?...'],
])('%j is shown as %j', (statement, shown) => {
  expect(withoutStrings(statement)).toBe(shown);
});
