import { expect, test } from 'vitest';
import { latestCommitTime } from '../../../../../binlogsvr/core/state/commit-time.ts';
import { EVENT_TYPE } from '../../../../../mysql/binlog/binlog-event.ts';

const NOW = 1_800_000_000;

/** Returns a GTID event of a commit at NOW, from a session that has set its timestamp an hour ahead. */
function gtidEvent(): Buffer {
  const event = Buffer.alloc(73);
  event.writeUInt32LE(NOW + 3600, 0);
  event[4] = EVENT_TYPE.GTID;
  event.writeUInt32LE(event.length, 9);
  event[36] = 1; // This is the transaction's number.
  event[44] = 2; // A logical clock follows.
  event.writeBigUInt64LE(BigInt(NOW) * 1_000_000n, 61);
  return event;
}

test.each([
  ['an earlier commit', NOW - 5, NOW],
  ['a master whose clock was ahead', NOW + 86_400, NOW + 86_400],
  ['a master whose clock was broken', NOW + 86_401, NOW],
])('the latest commit time after %s', (_, before, expected) => {
  expect(latestCommitTime(before, gtidEvent())).toBe(expected);
});
