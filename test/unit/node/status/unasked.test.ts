import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import type { Reply } from '../../../../node/status/reply.ts';
import { distantAnswerMs } from '../../../../node/status/unasked.ts';
import { up } from '../../../support/fakes/status-replies.ts';

test.each([
  ['that is late and far away gets six round trips', 'status: no answer within 300 ms', 200, 1200],
  ['that its peers have lost gets no more time', 'status: no answer within 300 ms', 0, 0],
  ['that refuses the connection gets no more time', 'connect ECONNREFUSED 127.0.0.1:17010', 200, 0],
])('A node %s.', (_, error, roundTripMs, expected) => {
  const peers = [{ node: 2, connected: roundTripMs > 0, storeId: '', chosenIndex: 0, reason: '', roundTripMs }];
  const replies = new Map([up(1, {}, {}, { peers }), { error }].map((reply: Reply, i) => [nodeId(i + 1), reply]));
  expect(distantAnswerMs(nodeId(2), replies)).toBe(expected);
});
