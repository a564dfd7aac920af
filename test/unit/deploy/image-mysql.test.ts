import { expect, test } from 'vitest';
import { judgeImageMysql } from '../../../deploy/image-mysql.ts';

test.each(['9.7.4', '9.7.5', '9.7.12'])('the build names MySQL %s, and accepts it without a warning', (version) => {
  expect(judgeImageMysql(version, '9.7', '')).toEqual([`The image gets MySQL ${version}.`]);
});

test('the build takes an older MySQL than earlier images have only from a tarball that the user names', () => {
  expect(() => judgeImageMysql('9.7.1', '9.7', '')).toThrow(/only MySQL 9.7.1, but .* 9.7.4\. .*PHXSQL_MYSQL_TARBALL/);
  expect(judgeImageMysql('9.7.1', '9.7', 'mysql-9.7.1.tar.xz')).toEqual([
    'The image gets MySQL 9.7.1 from mysql-9.7.1.tar.xz.',
  ]);
});

test.each([
  ['8.4.13', '9.7'],
  ['26.7.0', '9.7'],
  ['27.10.0', '27.1'],
])('the build refuses MySQL %s for the series %s, also from a tarball', (version, series) => {
  for (const tarball of ['', 'mysql.tar.xz'])
    expect(() => judgeImageMysql(version, series, tarball)).toThrow(`${version}, but PHXSQL_MYSQL_SERIES is ${series}`);
});

test.each([
  ['8.4.2', '8.4', /^warning: MySQL 8.4.2 is far behind its series.*PHXSQL_MYSQL_TARBALL/],
  ['26.10.0', '26.10', /^warning: PhxSQL has not been tested with MySQL 26.10 /],
])('the build accepts MySQL %s with a warning', (version, series, warning) => {
  expect(judgeImageMysql(version, series, '')).toEqual([
    `The image gets MySQL ${version}.`,
    expect.stringMatching(warning),
  ]);
});
