// Tests when base/system/heap.ts has garbage collected.

import { syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { expect, test, vi } from 'vitest';
import { noteArrived } from '../../../../base/system/heap.ts';

test('the heap may grow only while bulk data arrives, and only its young generation is collected', () => {
  vi.useFakeTimers();
  const setFlags = vi.spyOn(v8, 'setFlagsFromString').mockImplementation(() => {});
  syncBuiltinESMExports();
  const gc = vi.fn();
  vi.stubGlobal('gc', gc);
  const arrive = (mibPerSecond: number, seconds: number) => {
    for (let i = 0; i < mibPerSecond * seconds; i += 1) {
      vi.advanceTimersByTime(1000 / mibPerSecond);
      noteArrived(1024 * 1024);
    }
    return setFlags.mock.lastCall?.[0];
  };
  expect(arrive(1, 32)).toBeUndefined();
  expect(arrive(8, 10)).toBe('--heap-growing-percent=300');
  expect(arrive(1, 8)).toBe('--heap-growing-percent=40');
  expect(gc.mock.calls).toEqual(Array(15).fill([{ type: 'minor' }]));
});
