import { expect, test } from 'vitest';
import { binlogBytesToFree, binlogFilesToPurge, isLow, logBytesMax } from '../../../base/disk-budget.ts';
import { Prng } from '../../../base/prng.ts';
import { DEFAULT_PURGE } from '../../../binlogsvr/log/purge-policy.ts';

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
