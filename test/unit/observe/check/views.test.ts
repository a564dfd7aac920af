import { expect, test } from 'vitest';
import { objectsOf } from '../../../../compare/definition.ts';

const factsOf = (query: string): string | undefined =>
  objectsOf([{ name: 'v.x', facts: JSON.stringify([query, 'NONE']) }]).get('v.x');

test.each([
  ['select sha(`t`.`w`) AS `c` from `t`', 'select sha1(`t`.`w` AS `w`) AS `c` from `t`'],
  ["select md5(concat(`w`,'x')) AS `c`", "select md5(concat(`w`,'x') AS `CONCAT(w,'x')`) AS `c`"],
  [
    'select 1 from `t` where exists(select 1 from `u`) is false',
    'select 1 from `t` where (not exists(select 1 from `u`))',
  ],
  ['select 1 except select `u`.`n` from `u`', 'select 1 except select `u`.`n` from `u` where (`u`.`n` is not null)'],
])('a view that MySQL 8.4 stores as "%s" equals the one of 9.7', (older, newer) => {
  expect(factsOf(older)).toBe(factsOf(newer));
});

test.each([
  ['select md5(`a`) AS `c`', 'select md5(`b`) AS `c`'],
  ['select md5(`a`) AS `c`', 'select md5(`a`) AS `d`'],
  ['select exists(select 1 where `a` > 1)', 'select exists(select 1 where `a` < 1)'],
  ['select (`a` - `b`)', 'select (`b` - `a`)'],
  ['select (`a` is null)', 'select (`a` is not null)'],
])('"%s" differs from "%s"', (one, other) => {
  expect(factsOf(one)).not.toBe(factsOf(other));
});

test('a view equals the one that a session with sql_quote_show_create OFF has stored', () => {
  expect(factsOf('select t.a AS `b c` from t')).toBe(factsOf('select `t`.`a` AS `b c` from `t`'));
});
