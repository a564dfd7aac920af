// The bytes of a SQL session give way to the other work of binlogsvr's event loop, and do not pile up there.

import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { copy, TURN_BYTES } from '../../../../node/dumpsql/linked-client.ts';

/** Copies to a socket that nobody reads, and that is full at `room` bytes. */
function copyingTo(room: number) {
  const from = new PassThrough();
  const to = Object.assign(new PassThrough({ highWaterMark: room }), { _handle: null });
  to._write = () => {};
  const turn = Promise.withResolvers<void>();
  copy(from as unknown as Socket, to as unknown as Socket, () => turn.promise);
  const nextTurn = async (): Promise<void> => {
    turn.resolve();
    await turn.promise;
  };
  return { from, to, nextTurn };
}

test("no more than a turn's share is read until the next turn, although the other side has room", async () => {
  const { from, nextTurn } = copyingTo(10 * TURN_BYTES);
  from.emit('data', Buffer.alloc(TURN_BYTES - 1));
  expect(from.isPaused()).toBe(false);
  from.emit('data', Buffer.alloc(1));
  expect(from.isPaused()).toBe(true);
  await nextTurn();
  expect(from.isPaused()).toBe(false);
});

test('nothing is read while the other side is full, whatever the turn', async () => {
  const { from, to, nextTurn } = copyingTo(100);
  from.emit('data', Buffer.alloc(100));
  await nextTurn();
  expect(from.isPaused()).toBe(true);
  to.emit('drain');
  await nextTurn();
  expect(from.isPaused()).toBe(false);
});
