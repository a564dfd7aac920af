import { expect, test } from 'vitest';
import { ApplierCrashes } from '../../../../agent/applier/applier-crashes.ts';

const SID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const upTo = (last: number): string => `${SID}:1-${last}`;

type Run = { startsAt: number; reaches?: number; log?: number; signal?: string };

/** Starts and ends mysqld once for each run. */
function after(...runs: readonly Run[]): ApplierCrashes {
  const crashes = new ApplierCrashes();
  for (const [pid, { startsAt, reaches = startsAt, log = 9, signal = 'SIGABRT' }] of runs.entries()) {
    crashes.attaching(pid, upTo(startsAt), upTo(log));
    crashes.sawExecuted(upTo(reaches));
    crashes.ended({ pid, code: null, signal });
  }
  return crashes;
}

test('three crashes without progress ask for a donor that has what mysqld lacked at the first', () => {
  const crashes = after({ startsAt: 5, reaches: 6 }, { startsAt: 5, log: 20 }, { startsAt: 5, log: 30 });
  expect(crashes.reason).toContain('crashed 3 times');
  expect(crashes.blockedAt).toBe(`${SID}:6-9`);
});

test.each<[string, Run[]]>([
  ['has crashed only twice', [{ startsAt: 5 }, { startsAt: 5 }]],
  ['gets further after each start', [{ startsAt: 5 }, { startsAt: 6 }, { startsAt: 7 }, { startsAt: 8 }]],
  ['has nothing to apply', Array(4).fill({ startsAt: 9 })],
  ['catches up before each crash', Array(4).fill({ startsAt: 5, reaches: 9 })],
  ['is killed', Array(4).fill({ startsAt: 5, signal: 'SIGKILL' })],
])('the data is kept if mysqld %s', (_, runs) => {
  expect(after(...runs)).toMatchObject({ reason: '', blockedAt: '' });
});

test('a refused re-clone is a warning until mysqld gets past the transaction', () => {
  const crashes = after(...Array(3).fill({ startsAt: 5 }));
  crashes.noteRefusal('there is no donor');
  expect(crashes.warnings).toEqual(['there is no donor']);
  crashes.sawExecuted(upTo(9));
  expect(crashes.warnings).toEqual([]);
});

test('a mysqld is judged only when it is first attached, because it may have got further since', () => {
  const crashes = after(...Array(3).fill({ startsAt: 5 }));
  expect([crashes.attaching(7, upTo(5), upTo(9)), crashes.attaching(7, upTo(8), upTo(9))]).toEqual([true, false]);
});
