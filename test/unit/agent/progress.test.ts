// Tests how long planned work waits for a mysqld.

import { expect, test } from 'vitest';
import { Progress, STALLED_MS } from '../../../agent/roles/progress.ts';
import { monoMs } from '../../../base/brands.ts';
import type { Clock } from '../../../base/ports.ts';

const LIMIT_MS = 300_000;

/** mysqld uses `cores` and writes `bytesPerMs` until `worksMs`, and ends at `endsMs`. Each wait passes at once. */
async function shutDown(
  cores: number,
  bytesPerMs: number,
  worksMs: number,
  endsMs: number,
): Promise<readonly [string, number]> {
  let now = 0;
  const clock: Clock = {
    now: () => monoMs(now),
    wall: () => now,
    soon: queueMicrotask,
    after: (ms, fire) => {
      now += ms;
      queueMicrotask(fire);
      return () => {};
    },
  };
  const worked = (): number => Math.min(now, worksMs);
  const progress = new Progress(
    clock,
    () => ({ processorMs: cores * worked(), diskBytes: bytesPerMs * worked(), sleeps: now, threads: 40 }),
    LIMIT_MS,
  );
  return [await progress.until('it', () => now >= endsMs).then(() => 'clean', String), now];
}

test.each([
  ['flushes to a slow disk', 0.01, 500],
  ['rolls back in memory on a busy host', 0.1, 0],
])('a mysqld that %s gets minutes', async (_, cores, bytesPerMs) => {
  expect(await shutDown(cores, bytesPerMs, Infinity, 200_000)).toEqual(['clean', 200_000]);
});

test('the background threads of a mysqld that hangs are no progress', async () => {
  expect(await shutDown(0.02, 1, Infinity, Infinity)).toEqual([expect.stringContaining('no progress'), STALLED_MS]);
});

test('earlier progress buys no time', async () => {
  expect(await shutDown(1, 0, 60_000, Infinity)).toEqual([expect.stringContaining('no progress'), 60_000 + STALLED_MS]);
});

test('a mysqld that never stops working is given up at the limit', async () => {
  expect(await shutDown(1, 0, Infinity, Infinity)).toEqual([expect.stringContaining('not finished'), LIMIT_MS]);
});
