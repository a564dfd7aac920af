import { expect, test } from 'vitest';
import { EarlierMasters, LATE_SECONDS_MAX } from '../../../agent/events/event-gap.ts';
import type { SchedulerRecord } from '../../../agent/events/scheduler-record.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';

const NOW = 10_000;
const record = (epoch: number, state: SchedulerRecord['state'], since: number): SchedulerRecord => ({
  epoch,
  state,
  since,
});

/** The master of epoch 3 was last seen at 9,900, and that of epoch 4 began to drain after 9,980. */
function earlierMasters(): EarlierMasters {
  const earlier = new EarlierMasters();
  earlier.saw({ epoch: 3, open: true, renewal: 7 } as View, 9_899);
  earlier.saw({ epoch: 3, open: true, renewal: 8 } as View, 9_900);
  earlier.saw({ epoch: 4, open: true, renewal: 1 } as View, 9_980);
  earlier.saw({ epoch: 4, open: true, renewal: 2, drain: {} } as View, 9_999);
  return earlier;
}

test.each([
  ['a switchover', record(4, 'stopped', 9_981), 9_981, 9_981],
  ['an undone switchover', record(5, 'stopped', 9_981), 9_981, 9_981],
  ['a restart of its agent', record(5, 'starting', 9_981), 9_981, 9_981],
  ['a master whose clock was ahead', record(4, 'stopped', NOW + 900), NOW + 900, NOW + 900],
  ['a long outage', record(4, 'stopped', 100), 100, NOW - LATE_SECONDS_MAX],
  ['a crash', record(4, 'running', 100), 9_970, NOW],
  ['a crash while events were being enabled', record(4, 'starting', 9_901), 9_901, NOW],
  ['a master that never opened', record(3, 'running', 100), 9_890, NOW],
  ['a switchover from an older build', null, 9_970, NOW],
  ['a switchover to an older build and back', record(3, 'stopped', 9_901), 9_901, NOW],
  ["an import of another cluster's record", record(80, 'stopped', 9_990), 9_970, NOW],
  ['a master that this node has not seen', record(2, 'running', 100), null, NOW],
])('the gap of the master of epoch 5 after %s', (_, last, doubtAfter, runAfter) => {
  expect(earlierMasters().gapBefore(5, last, NOW)).toEqual({ doubtAfter, runAfter });
});

test("after a crash, events wait for the time of the old master's last commit, unless its clock was broken", () => {
  const earlier = earlierMasters();
  earlier.lastCommit = NOW + 5;
  expect(earlier.gapBefore(5, null, NOW).runAfter).toBe(NOW + 5);
  earlier.lastCommit = NOW + 86_400;
  expect(earlier.gapBefore(5, null, NOW).runAfter).toBe(NOW + 86_400);
  expect(earlier.gapBefore(5, record(5, 'running', 100), NOW).runAfter).toBe(NOW + 86_400);
  earlier.lastCommit += 1;
  expect(earlier.gapBefore(5, null, NOW).runAfter).toBe(NOW);
});
