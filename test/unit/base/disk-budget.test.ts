import { expect, test } from 'vitest';
import {
  binlogBytesToFree,
  binlogFilesToPurge,
  blockingNodes,
  isLow,
  logBytesMax,
  othersHaveRoom,
  roomOf,
} from '../../../base/disk-budget.ts';
import { Prng } from '../../../base/prng.ts';
import { DEFAULT_PURGE } from '../../../binlogsvr/core/log/purge-policy.ts';

const MIB = 2 ** 20;
const space = (freeMib: number, sizeMib: number) => ({ freeBytes: freeMib * MIB, sizeBytes: sizeMib * MIB });

test.each([
  [1_400, 2_048, 0, false],
  [1_100, 2_048, 2, false],
  [100, 2_048, 4, true],
  [10_000, 1_000_000, 0, false],
  [4_000, 65_536, 1, true],
])('with %i of %i MiB free, %i of five binlog files go (warning: %s)', (free, size, files, warns) => {
  expect(binlogFilesToPurge(space(free, size), Array(5).fill(128 * MIB))).toBe(files);
  expect(isLow(space(free, size))).toBe(warns);
});

test.each([
  [1_000, 500],
  [4_096, 3_072],
  [100_000, 85_000],
])('of a room of %i MiB, the log may take %i', (room, most) => expect(logBytesMax(0, room * MIB)).toBe(most * MIB));

test('a log within its default cap is never cut for space while binlogs are kept', () => {
  const random = new Prng(1);
  for (let i = 0; i < 5_000; i += 1) {
    const [log, free, other] = [random.below(DEFAULT_PURGE.capBytes / MIB), random.below(5_000), random.below(5_000)];
    if (binlogBytesToFree(space(free, log + free + other)) > 0) continue;
    expect(logBytesMax(log * MIB, free * MIB)).toBeGreaterThanOrEqual(log * MIB);
  }
});

test.each([
  [127, 2_048, 'ample', 'full'],
  [129, 2_048, 'short', 'tight'],
  [383, 2_048, 'full', 'full'],
  [385, 2_048, 'full', 'short'],
  [257, 1_000_000, 'tight', 'tight'],
  [10_000, 1_000_000, 'full', 'ample'],
] as const)('with %i of %i MiB free, a node that was %s is %s', (free, size, before, after) => {
  expect(roomOf([space(50_000, 60_000), space(free, size)], before)).toBe(after);
});

test.each([
  [['full', 'tight', 'tight'], [1], false],
  [['full', 'short', 'ample'], [1], true],
  [['full', 'ample', null], [1], false],
  [['ample', 'full', 'ample'], [], false],
  [['ample', 'full', null], [2], false],
  [['ample', 'full', 'full'], [2, 3], false],
  [['ample', null, null], [], false],
  [['full'], [1], false],
] as const)('with the master first in %j, %j stop writes (the others could go on: %s)', (rooms, blocking, goOn) => {
  const voters = rooms.map((room, i) => ({ node: i + 1, room }));
  expect([blockingNodes(1, voters), othersHaveRoom(1, voters)]).toEqual([blocking, goOn]);
});
