import { expect, test } from 'vitest';
import { atLeast, farBehindWarning, isOlder, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { judgeMysqlSeries } from '../../../cli/commands/doctor/mysql-series.ts';
import { compareSeries, seriesOf } from '../../../mysql/series.ts';
import { sameSeries } from '../../../mysqld/clone/clone-donor.ts';
import type { Reply } from '../../../observe/status/reply.ts';

const OLDEST_FIRST = ['8.0.36', '8.4.2', '9.7.4', '26.7.0', '26.10.0', '27.1.0', '28.4.1'];

test('calendar versions come after 9.7, in the order of their months, for settings and for elections', () => {
  for (const [i, a] of OLDEST_FIRST.entries()) {
    for (const [j, b] of OLDEST_FIRST.entries()) {
      expect(atLeast(parseMysqlVersion(a)!, parseMysqlVersion(b)!), `${a} ${b}`).toBe(i >= j);
      expect(isOlder(a, b), `${a} ${b}`).toBe(i < j);
      expect(Math.sign(compareSeries(seriesOf(a), seriesOf(b))), `${a} ${b}`).toBe(Math.sign(i - j));
    }
  }
});

test('a node clones only from the same month of a calendar version', () => {
  expect(sameSeries('26.7.0', '26.7.1')).toBe(true);
  expect(sameSeries('27.1.0', '27.10.0')).toBe(false);
  expect(sameSeries('9.7.4', '26.7.0')).toBe(false);
});

test.each([
  ['8.0.33', true],
  ['8.0.46', false],
  ['8.4.2', true],
  ['8.4.8', true],
  ['8.4.10', false],
  ['8.4.30', false],
  ['9.7.4', false],
  ['26.7.0', false],
  ['', false],
])('whether MySQL %j is far behind its series: %s', (version, isBehind) => {
  expect(farBehindWarning(version)).toEqual(
    isBehind ? expect.stringContaining(`MySQL ${version} is far behind`) : null,
  );
});

test('doctor warns about each node that runs an untested series, or is far behind its series', () => {
  const running = (mysqlVersion: string) => ({ status: { view: { agent: { mysqlVersion } } } }) as Reply;
  const witness = { status: { view: { agent: null } } } as Reply;
  const replies = [running('9.7.4'), running('26.7.0'), witness, { error: 'no answer' }, running('8.4.2')];
  expect(judgeMysqlSeries(new Map(replies.map((reply, i) => [i + 1, reply])))).toMatchObject([
    { level: 'warning', node: 2, what: expect.stringContaining('not been tested with MySQL 26.7') },
    { level: 'warning', node: 5, what: expect.stringContaining('MySQL 8.4.2 is far behind its series') },
  ]);
});
