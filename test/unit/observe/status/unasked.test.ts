import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { PhxError } from '../../../../base/errors.ts';
import { failedReply, type Reply } from '../../../../observe/status/reply.ts';
import { distantAnswerMs } from '../../../../observe/status/unasked.ts';
import { failedCall, up } from '../../../support/fakes/status-replies.ts';

const LATE = failedReply(new PhxError('TIMEOUT', 'status: no answer within 300 ms'));
const REFUSED = failedCall('status at h:1: connect ECONNREFUSED 127.0.0.1:17010');

test.each([
  ['that is late and far away gets six round trips', LATE, 200, 1200],
  ['that its peers have lost gets no more time', LATE, 0, 0],
  ['that refuses the connection gets no more time', REFUSED, 200, 0],
])('A node %s.', (_, failed, roundTripMs, expected) => {
  const peers = [{ node: 2, connected: roundTripMs > 0, storeId: '', chosenIndex: 0, reason: '', roundTripMs }];
  const replies = new Map([up(1, {}, {}, { peers }), failed].map((reply: Reply, i) => [nodeId(i + 1), reply]));
  expect(distantAnswerMs(nodeId(2), replies)).toBe(expected);
});
