import { expect, it } from 'vitest';
import { isLeftBehind } from '../../../../node/status/left-behind.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';

const view = (epoch: number, renewal: number, leaseRemainingMs = 0): View =>
  ({ epoch, renewal, leaseRemainingMs }) as View;

it.each([
  ['is a moment behind the master', view(4, 97), view(4, 100, 900), false],
  ['has missed many renewals', view(4, 80), view(4, 100, 900), true],
  ['has yet to learn of a new master', view(3, 500), view(4, 1, 900), false],
  ['missed an election long ago', view(3, 500), view(4, 100, 900), true],
  ['has no master to follow', view(4, 80), view(4, 100), false],
])('tells whether a node is left behind that %s', (_, node, other, expected) => {
  expect(isLeftBehind(node, [node, other])).toBe(expected);
});
