import { expect, test } from 'vitest';
import { AppendWindow, WINDOW_MAX } from '../../../sync/append-window.ts';

function sizeAfter(...appendMs: readonly number[]): number {
  const window = new AppendWindow();
  for (const ms of appendMs) window.measured(ms);
  return window.size;
}

test('the first append of a stream is alone', () => {
  expect(sizeAfter()).toBe(1);
});

test('the window is small on a fast network, grows with the round trip, and has a limit', () => {
  expect([0, 1, 5, 21, 5000].map((ms) => sizeAfter(ms))).toEqual([1, 1, 3, 9, WINDOW_MAX]);
});

test('a stalled append does not widen the window, but a network that stays slow does', () => {
  expect(sizeAfter(1, 5000)).toBe(sizeAfter(1));
  expect(sizeAfter(1, ...Array(200).fill(21))).toBe(sizeAfter(21));
});

test('appends that stay slow on a fast network do not widen the window', () => {
  const window = new AppendWindow();
  for (let i = 0; i < 1000; i += 1) window.measured(40, 4.5);
  expect(window.size).toBe(sizeAfter(6));
});
