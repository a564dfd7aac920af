import { expect, it } from 'vitest';
import { isHopeless, type Line, nextSeed, unitsDone } from '../../evidence/next-seed.ts';

const run = (seed: number, commit: string, ok: boolean): Line => ({
  piece: 'sim',
  commit,
  seed,
  units: 5000,
  startedAt: '',
  durationMs: 1,
  ok,
  detail: '',
});

it('goes on behind what failed, and does that again once there is another commit', () => {
  const lines = [run(1, 'a', true), run(2, 'a', false), run(3, 'a', true), run(4, 'a', false)];
  expect(nextSeed([], 'a')).toBe(1);
  expect(nextSeed(lines, 'a')).toBe(5);
  expect(nextSeed(lines, 'b')).toBe(2);
  const later = [...lines, run(2, 'b', true), run(4, 'b', false)];
  expect(nextSeed(later, 'b')).toBe(5);
  expect(nextSeed(later, 'c')).toBe(4);
  expect(nextSeed([...later, run(4, 'c', true)], 'c')).toBe(5);
  expect(nextSeed(lines, 'a', { first: 101 })).toBe(101);
  expect(nextSeed([...lines, run(101, 'a', true)], 'a', { first: 101 })).toBe(102);
});

it('of fixed seeds takes no other in the place of one that failed', () => {
  const lines = [run(1, 'a', true), run(2, 'a', false)];
  expect(nextSeed(lines, 'a', { last: 3 })).toBe(3);
  const all = [...lines, run(3, 'a', true)];
  expect(nextSeed(all, 'a', { last: 3 })).toBe(null);
  expect(nextSeed(all, 'b', { last: 3 })).toBe(2);
});

it('gives up when three in a row could not be run', () => {
  expect(isHopeless(['failed', 'failed'])).toBe(false);
  expect(isHopeless(['failed', 'failed', 'found', 'failed'])).toBe(false);
  expect(isHopeless(['passed', 'failed', 'failed', 'failed'])).toBe(true);
});

it('counts a seed that passed once, however often it was run', () => {
  expect(unitsDone([run(1, 'a', false), run(1, 'b', true), run(1, 'c', true), run(2, 'c', true)])).toBe(10_000);
});
