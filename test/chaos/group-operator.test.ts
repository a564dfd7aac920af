import { expect, it } from 'vitest';
import { stepsIn } from './group-operator.ts';

it('a group with a majority is left to elect its primary, though not for ever', () => {
  expect(stepsIn(['OFFLINE', 'ONLINE', 'ONLINE'], 30_000)).toBe(false);
  expect(stepsIn(['OFFLINE', 'ONLINE', 'ONLINE'], 60_000)).toBe(true);
});

it('a group without a majority is bootstrapped as soon as the operator arrives', () => {
  expect(stepsIn(['OFFLINE', 'ERROR', 'ONLINE'], 14_000)).toBe(false);
  expect(stepsIn(['OFFLINE', 'ERROR', 'ONLINE'], 15_000)).toBe(true);
});
