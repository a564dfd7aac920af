import { expect, it } from 'vitest';
import { ChunkSize } from '../../../../compare/chunk-size.ts';

/** The size at which the chunks settle. */
function settled(workMs: (rows: number) => number, roundTripMs: number, partitions = 1): number {
  const size = new ChunkSize();
  for (let i = 0; i < 30; i += 1) size.took(workMs(size.next(roundTripMs, partitions)));
  return size.next(roundTripMs, partitions);
}

it('a distant node makes the chunks larger, up to a limit', () => {
  expect([0, 80, 5_000].map((ms) => settled((rows) => rows / 100, ms))).toEqual([5_000, 32_000, 40_000]);
});

it('a server that is slow to answer any statement does not shrink the chunks without end', () => {
  expect(settled(() => 500, 0)).toBe(100);
  expect(settled(() => 500, 0, 1_000)).toBe(20_000);
});

it('chunks that reach their time limit shrink down to one row', () => {
  const size = new ChunkSize();
  for (const rows of [1_000, 50, 3, 1, 1]) {
    expect(size.next(0, 1)).toBe(rows);
    size.timedOut();
  }
});
