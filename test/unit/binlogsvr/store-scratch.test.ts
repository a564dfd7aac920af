import { expect, test } from 'vitest';
import { Scratch } from '../../../binlogsvr/store-scratch.ts';

test('what is taken for one write does not overlap, also beyond its room', () => {
  const scratch = new Scratch(10);
  const sizes = [4, 7, 6, 1];
  const taken = sizes.map((bytes, i) => scratch.take(bytes).fill(i));
  expect(taken).toEqual(sizes.map((bytes, i) => Buffer.alloc(bytes, i)));
});

test('the next write has the same memory', () => {
  const scratch = new Scratch(10);
  scratch.take(10).fill(7);
  scratch.reset();
  expect(scratch.take(10)).toEqual(Buffer.alloc(10, 7));
});
