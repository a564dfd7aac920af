// Tests the step between the connection ids of one node.

import { expect, it } from 'vitest';
import { connectionIdInGreeting } from '../../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { idStepOf } from '../../../proxy/net/connection-ids.ts';

it.each([
  [[7], 1],
  [[1, 2, 3], 3],
  [[1, 2, 4], 4],
  [[1, 2, 3, 4, 5], 5],
  [[1, 2, 3, 4, 5, 6, 7, 8, 9], 9],
  [[1, 3, 9, 11], 7],
])('nodes %j get connection ids with a step of %i', (nodes, step) => {
  expect(idStepOf(nodes)).toBe(step);
});

it('finds the id in a greeting, and none in a part of one or in a refusal', () => {
  const greeting = encodePacket(Buffer.from('\n9.7.4\0\x01\x02\0\0', 'latin1'), 0);
  expect(connectionIdInGreeting(greeting)).toBe(513);
  for (let length = 0; length < greeting.length; length += 1) {
    expect(connectionIdInGreeting(greeting.subarray(0, length))).toBeNull();
  }
  expect(connectionIdInGreeting(encodePacket(Buffer.from('\xff\x10\0Too many connections', 'latin1'), 0))).toBeNull();
});
