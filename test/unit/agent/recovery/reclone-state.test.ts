// Checks which failed starts of mysqld count against its data (I9).

import { expect, test } from 'vitest';
import { judgeStart, stateOf } from '../../../../agent/recovery/reclone-state.ts';
import { EndedAtStart } from '../../../../agent/recovery/recovery.ts';

test.each([
  ["unknown variable 'innodb_buffer_pol_size=1G'", 'setting'],
  ["Error while setting value 'x' to 'sql_mode'", 'setting'],
  ['The data file is of a different size than specified in the .cnf file', 'setting'],
  ['Cannot continue because of --innodb-page-size', 'setting'],
  ["Can't start server: can't create PID file: No such file or directory", 'runFiles'],
  ['Another process with pid 7 is using unix socket file.', 'runFiles'],
  ['Database page corruption on disk; see --innodb-force-recovery', 'tryAgain tryAgain unfit'],
  ['', 'tryAgain tryAgain unfit'],
])('three crashes with the complaint "%s"', (complaint, verdicts) => {
  const failure = new EndedAtStart('error.log', { pid: 7, code: 1, signal: null }, complaint);
  const found = [0, 1, 2].map((before) => judgeStart(stateOf(null), failure, before));
  expect((found[0] === 'tryAgain' ? found : [...new Set(found)]).join(' ')).toBe(verdicts);
});

test('an end of mysqld that nobody has seen says nothing about the data', () => {
  expect(judgeStart(stateOf(null), new EndedAtStart('error.log', undefined), 2)).toBe('ignore');
});
