// A relayed result gives way to the other work of binlogsvr's event loop.

import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { PacedChannel, TURN_BYTES } from '../../../../proxy/source/source-session.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

/** A channel whose client reads nothing, and whose socket is full at `room` bytes. */
function channelWith(room: number) {
  const socket = Object.assign(new PassThrough({ highWaterMark: room }), { _handle: null });
  socket._write = () => {};
  const turn = Promise.withResolvers<void>();
  const channel = new PacedChannel(socket as unknown as Socket, new HandClock(), () => turn.promise);
  const seen = { resumed: 0 };
  channel.onDrain = () => {
    seen.resumed += 1;
  };
  const nextTurn = async (): Promise<void> => {
    turn.resolve();
    await turn.promise;
  };
  return { channel, seen, nextTurn };
}

test("the server is not read beyond a turn's share until the next turn, although the client has room", async () => {
  const { channel, seen, nextTurn } = channelWith(10 * TURN_BYTES);
  expect(channel.writeAll([Buffer.alloc(TURN_BYTES - 1)])).toBe(true);
  expect(channel.writeAll([Buffer.alloc(1)])).toBe(false);
  expect(seen.resumed).toBe(0);
  await nextTurn();
  expect(seen.resumed).toBe(1);
});

test('a turn does not resume the server while the client is full', async () => {
  const { channel, seen, nextTurn } = channelWith(100);
  expect(channel.writeAll([Buffer.alloc(TURN_BYTES)])).toBe(false);
  await nextTurn();
  expect(seen.resumed).toBe(0);
});
