import { expect, it } from 'vitest';
import { renamedTable } from '../../../../migrate/copy/renamed-table.ts';
import { parseTableChoice } from '../../../../migrate/copy/table-choice.ts';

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

it('removes the foreign keys and the names of check constraints from a renamed table', () => {
  const shown = `CREATE TABLE \`t\` (
  \`a\` int DEFAULT NULL /*!80023 INVISIBLE */,
  CONSTRAINT \`near\` FOREIGN KEY (\`a\`) REFERENCES \`p\` (\`id\`) ON DELETE CASCADE,
  CONSTRAINT \`far\` FOREIGN KEY (\`a\`) REFERENCES \`other\`.\`p\` (\`id\`),
  CONSTRAINT \`positive\` CHECK ((\`a\` > 0))
) ENGINE=InnoDB`;
  const { sql, foreignKeys } = renamedTable(shown, { schema: 's', name: 'u' }, false);
  expect(sql).toBe(
    'CREATE TABLE `s`.`u` (\n  `a` int DEFAULT NULL /*!80023 INVISIBLE */,\n  CHECK ((`a` > 0))\n) ENGINE=InnoDB',
  );
  expect(foreignKeys.map(({ name, parent }) => [name, parent])).toEqual([
    ['near', 'p'],
    ['far', null],
  ]);
});
