import { expect, it } from 'vitest';
import { requireChosenSettings, unusualSettings } from '../../../../migrate/copy/source-settings.ts';
import { ConstraintNames, renamedTable } from '../../../../migrate/shared/renamed-table.ts';
import { parseTableChoice } from '../../../../migrate/shared/table-choice.ts';

it.each([
  [['shop.orders'], 'shop.old', { schema: 'shop', tables: ['orders'], into: { schema: 'shop', name: 'old' } }],
  [
    ['shop.a', '`shop`.`b.``c`'],
    'past',
    { schema: 'shop', tables: ['a', 'b.`c'], into: { schema: 'past', name: null } },
  ],
  [['shop.*'], 'past.*', { schema: 'shop', tables: null, into: { schema: 'past', name: null } }],
  [['shop'], 'past', { schema: 'shop', tables: null, into: { schema: 'past', name: null } }],
])('reads --table %j --into %s', (tables, into, expected) => {
  expect(parseTableChoice(tables, into)).toEqual(expected);
});

it.each([
  [['a.b.c'], 'x', 'is not of the form'],
  [['a.t', 'b.t'], 'x', 'one schema'],
  [['shop'], 'shop.old', 'Several tables'],
])('refuses --table %j --into %s', (tables, into, message) => {
  expect(() => parseTableChoice(tables, into)).toThrow(message);
});

it('keeps the foreign keys between copied tables, and the names of constraints that are free', () => {
  const shown = `CREATE TABLE \`t\` (
  \`a\` int DEFAULT NULL /*!80023 INVISIBLE */,
  CONSTRAINT \`near\` FOREIGN KEY (\`a\`) REFERENCES \`p\` (\`id\`) ON DELETE CASCADE,
  CONSTRAINT \`far\` FOREIGN KEY (\`a\`) REFERENCES \`other\`.\`p\` (\`id\`),
  CONSTRAINT \`positive\` CHECK ((\`a\` > 0))
) ENGINE=InnoDB`;
  const move = (name: string) => ({
    from: { schema: 's', name },
    to: { schema: 's', name: `${name}2` },
    temporary: { schema: 's', name: `${name}_tmp` },
  });
  const taken = new ConstraintNames([
    ['CHECK', 'POSITIVE'],
    ['CHECK', 't2_chk_1'],
  ]);
  expect(renamedTable(shown, move('t'), [move('t')], taken)).toEqual({
    sql: 'CREATE TABLE `s`.`t_tmp` (\n  `a` int DEFAULT NULL /*!80023 INVISIBLE */,\n  CONSTRAINT `t2_chk_2` CHECK ((`a` > 0))\n) ENGINE=InnoDB',
    leftOut: ['near', 'far'],
    renamed: [{ from: 'positive', to: 't2_chk_2' }],
  });
  expect(renamedTable(shown, move('t'), [move('t'), move('p')], new ConstraintNames([]))).toEqual({
    sql: expect.stringContaining(
      '`near` FOREIGN KEY (`a`) REFERENCES `s`.`p_tmp` (`id`) ON DELETE CASCADE,\n  CONSTRAINT `positive`',
    ),
    leftOut: ['far'],
    renamed: [],
  });
});

it('names the settings in which a standby would differ from its source', () => {
  const source = { innodb_ft_enable_stopword: 'OFF', ngram_token_size: '2', port: '1' };
  expect(unusualSettings(source)).toEqual([['innodb_ft_enable_stopword', 'OFF']]);
  expect(unusualSettings({ time_zone: 'UTC', max_allowed_packet: '1' })).toEqual([['default_time_zone', '+00:00']]);
  expect(unusualSettings({ time_zone: 'Asia/Tokyo' })).toEqual([]);
  expect(unusualSettings({ automatic_sp_privileges: 'OFF' })).toEqual([['automatic_sp_privileges', 'OFF']]);
  const warnings: string[] = [];
  const check = (variables: Record<string, string>, settings = {}) =>
    requireChosenSettings('The source', variables, settings, (line) => warnings.push(line));
  expect(() => check({ time_zone: 'Asia/Tokyo' })).toThrow('The source has default_time_zone = "Asia/Tokyo", so');
  expect(() => check(source)).toThrow('has innodb_ft_enable_stopword = "OFF", so');
  check(source, { 'innodb-ft-enable-stopword': false, ngram_token_size: 3 });
  expect(warnings).toEqual([expect.stringContaining('unless [mysqld] has ngram_token_size = "2".')]);
});
