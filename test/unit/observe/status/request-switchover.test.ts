import { expect, it } from 'vitest';
import { type SwitchoverResult, switchoverText } from '../../../../observe/status/request-switchover.ts';

it.each([
  ['nothing was done: node 3 does not answer', 'node 3 does not answer'],
  ['only idle connections were closed: node 3 lags', 'only idle connections were closed: node 3 lags'],
])('says once that a switchover was not done, and keeps what it did: %s', (reason, shown) => {
  expect(switchoverText({ result: 'refused', reason, from: 1 } as SwitchoverResult)).toBe(
    `The switchover was not done, and node 1 is still the master: ${shown}`,
  );
});
