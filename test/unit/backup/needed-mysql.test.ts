import { expect, it } from 'vitest';
import { requireMysqlFor } from '../../../backup/restore/needed-mysql.ts';

const UUID = '11e79a41-e5a4-11f1-b90f-02fc00000001';

/** The first transaction of each series has the numbers 10, 20 and so on. */
function needs(mysqlVersion: string, logged: readonly string[], version: string): boolean | string {
  const stretches = logged.map((series, i) => ({ series, first: { uuid: UUID, tag: '', gno: 10 * (i + 1) } }));
  try {
    return requireMysqlFor({ backup: { id: 'b', mysqlVersion }, stretches }, { version });
  } catch (error) {
    return String((error as { hint: string }).hint).replaceAll(`${UUID}:`, '');
  }
}

it.each<[string, string[], string, boolean | string]>([
  ['8.4.2', ['8.4'], '8.4.6', false],
  ['9.7.4', ['8.4', '9.7'], '9.7.4', false],
  ['8.4.2', ['8.4', '9.7'], '9.7.4', true],
  ['8.4.2', ['8.4'], '9.7.4', expect.stringContaining('Set PHXSQL_MYSQLD to MySQL 8.4.2')],
  [
    '8.4.2',
    ['8.4', '9.7'],
    '8.4.2',
    expect.stringContaining('MySQL 8.4 restores it with --before-gtid 20. MySQL 9.7 restores all of it,'),
  ],
  [
    '8.0.33',
    ['8.0', '8.4', '9.7'],
    '9.7.4',
    expect.stringContaining('MySQL 8.4 restores it with --before-gtid 30. Anything later'),
  ],
])('judges a backup of %s with a log of %j for mysqld %s', (backup, logged, version, expected) => {
  expect(needs(backup, logged, version)).toEqual(expected);
});
