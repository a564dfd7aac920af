import { expect, it } from 'vitest';
import { brokenLinkWarnings, isLeftBehind } from '../../../../observe/status/left-behind.ts';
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

it('names a voter only if it and the master both miss the link between them', () => {
  const reply = (...missing: number[]) => ({
    status: { view: { membership: { kind: 'voter' } }, peers: missing.map((node) => ({ node, connected: false })) },
  });
  const replies = [reply(2, 3, 4), reply(3), reply(1), { error: 'connection refused' }];
  expect(brokenLinkWarnings(new Map(replies.map((each, i) => [i + 1, each])) as never, 1)).toEqual([
    { node: 3, text: expect.stringContaining('cannot reach the master, node 1') },
  ]);
});
