// Tests proxy/split/consistency/table-locks.ts.

import { closeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { createSharedFile, TableLocks } from '../../../../../proxy/split/consistency/table-locks.ts';

function workers(): (index: number) => TableLocks {
  const fd = createSharedFile(3, tmpdir());
  onTestFinished(() => closeSync(fd));
  return (index) => new TableLocks({ fd, index, workers: 3 });
}

test('tables count as locked until the last session of the last worker has unlocked them', () => {
  const start = workers();
  const [first, second, reader] = [start(0), start(1), start(2)];
  const holders = [first, first, second];
  for (const holder of holders) holder.take();
  for (const holder of holders) {
    expect(reader.poll()).toBeNull();
    holder.release();
  }
  expect(reader.poll()).not.toBeNull();
});

test('a lock that came and went between two polls is noticed', () => {
  const start = workers();
  const alone = new TableLocks(null);
  for (const [holder, reader] of [
    [start(1), start(0)],
    [alone, alone],
  ] as const) {
    const before = reader.poll();
    expect(reader.poll()).toBe(before);
    holder.take();
    holder.release();
    expect([before, null]).not.toContain(reader.poll());
  }
});

test('the locks of a worker that has died end when it is restarted', () => {
  const start = workers();
  const reader = start(0);
  const before = reader.poll();
  start(1).take();
  expect(reader.poll()).toBeNull();
  start(1);
  expect([before, null]).not.toContain(reader.poll());
});
