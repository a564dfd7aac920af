// The expressions are as information_schema of MySQL 9.7 prints them.

import { expect, test } from 'vitest';
import { dependentParts, type TablePart } from '../../../../mysqld/objects/session-dependence.ts';

const COLUMNS: readonly TablePart[] = [
  ...['at', 'date', 'a`b'].map((name) => ({ kind: 'column', name, expression: '', isTimestamp: true }) as const),
  ...['d', 'n'].map((name) => ({ kind: 'column', name, expression: '' }) as const),
  { kind: 'virtual', name: 'day', expression: 'cast(`at` as date)' },
];
const settingsOf = (part: Omit<TablePart, 'name'>): string =>
  dependentParts([...COLUMNS, { name: 'x', ...part }])
    .map(({ setting }) => setting)
    .join();

test.each([
  ['cast(`at` as date)', 'time_zone'],
  ['hour(`a``b`)', 'time_zone'],
  ['hour(at)', 'time_zone'],
  ["(`at` > _utf8mb4\\'2000-01-01\\')", 'time_zone'],
  ['from_unixtime(`n`)', 'time_zone'],
  ['`day`', 'time_zone'],
  ['(`n` / 3)', 'div_precision_increment'],
  ['extract(week from `d`)', 'default_week_format'],
  ["aes_encrypt(`n`,_utf8mb3\\'k\\')", 'block_encryption_mode'],
  ['`at`', ''],
  ['if((`at` is null),1,NULL)', ''],
  ['(`at` <= `date`)', ''],
  ['cast(`d` as date)', ''],
  ['week(`d`,0)', ''],
  ["cast(`at` AT TIME ZONE \\'+00:00\\' as datetime)", ''],
  ["concat(`n`,_utf8mb4\\'it\\\\\\'s `at` / 2\\')", ''],
])('an index on %s depends on "%s"', (expression, setting) => {
  expect(settingsOf({ kind: 'index', expression })).toBe(setting);
});

test('a stored column depends on the zone if it converts to or from a TIMESTAMP, and a virtual one stores nothing', () => {
  expect(settingsOf({ kind: 'column', expression: '`d`', isTimestamp: true })).toBe('time_zone');
  expect(settingsOf({ kind: 'column', expression: '`at`' })).toBe('time_zone');
  expect(settingsOf({ kind: 'column', expression: '`at`', isTimestamp: true })).toBe('');
  expect(settingsOf({ kind: 'virtual', expression: 'hour(`at`)' })).toBe('');
});
