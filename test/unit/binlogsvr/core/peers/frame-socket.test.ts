// Tests how frames travel over a plain socket.

import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { FrameSocket, RecordReader } from '../../../../../binlogsvr/core/peers/frame-socket.ts';
import { fromWire, toWire } from '../../../../../binlogsvr/core/peers/peer-codec.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { encodeMessage, MESSAGES } from './peer-messages.ts';

/** A pair of streams in memory has delivered everything by then. */
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function recordOf(body: Uint8Array): Buffer {
  const record = Buffer.concat([Buffer.alloc(4), body]);
  record.writeUInt32BE(body.length);
  return record;
}

function listenTo(socket: FrameSocket) {
  const heard = { messages: [] as unknown[], errors: [] as string[] };
  socket.on('data', ({ messages }) => heard.messages.push(...messages.map(fromWire)));
  socket.on('error', ({ message }) => heard.errors.push(message));
  return heard;
}

test('Records arrive whole, however the stream is cut, and although its buffer is used again.', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new Prng(seed);
    const bodies = Array.from({ length: 20 }, () => Buffer.from(random.bytes(random.pick([0, 1, 3, 4, 5, 300]))));
    const stream = Buffer.concat(bodies.map(recordOf));
    const reader = new RecordReader();
    const read = [];
    for (let at = 0; at < stream.length;) {
      const end = at + 1 + random.below(random.pick([2, 9, 700]));
      const buffer = Buffer.alloc(800, 1);
      reader.push(buffer, stream.copy(buffer, 0, at, end));
      buffer.fill(2);
      for (let body = reader.next(); body !== null; body = reader.next()) read.push(body);
      at = end;
    }
    expect(read, `seed ${seed}`).toEqual(bodies);
  }
});

test('Every kind of message arrives as it was sent.', async () => {
  const [theirs, ours] = duplexPair();
  const sender = new FrameSocket(theirs);
  const heard = listenTo(new FrameSocket(ours));
  for (const message of MESSAGES) await new Promise((done) => sender.write({ messages: [toWire(message)] }, done));
  await nextTurn();
  expect(heard).toEqual({ messages: MESSAGES, errors: [] });
});

test('A frame that is too long is refused before its bytes arrive.', async () => {
  const [theirs, ours] = duplexPair();
  const failed = once(new FrameSocket(ours), 'error');
  theirs.write(Buffer.from([0x04, 0, 0, 1]));
  expect((await failed)[0].message).toBe('the peer has announced a frame of 67108865 bytes');
  expect(ours.destroyed).toBe(true);
});

test('Random records either decode or end the connection with one error.', async () => {
  let refused = 0;
  for (let seed = 1; seed <= 300; seed += 1) {
    const random = new Prng(seed);
    const [theirs, ours] = duplexPair();
    let errors = 0;
    new FrameSocket(ours).on('error', () => errors++);
    theirs.write(Buffer.concat([1, 2, 3].map(() => recordOf(random.bytes(random.below(12))))));
    await nextTurn();
    expect(errors, `seed ${seed}`).toBe(Number(ours.destroyed));
    refused += errors;
    ours.destroy();
  }
  expect(refused).toBeGreaterThan(200);
});

test('An idle peer stays connected, and a silent one is dropped.', async () => {
  const clock = new HandClock();
  const [idle] = duplexPair().map((side) => listenTo(new FrameSocket(side, clock)));
  const silent = listenTo(new FrameSocket(duplexPair()[0], clock));
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 100) {
      await clock.pass(100);
      await nextTurn();
    }
  };
  await pass(2_000);
  expect(silent.errors).toEqual([]);
  await pass(10_000);
  expect(silent.errors).toEqual(['the peer has sent nothing for 2000 ms']);
  expect(idle).toEqual({ messages: [], errors: [] });
});

test.each(['end', 'close', 'error'] as const)("The socket's %s reaches the owner.", async (event) => {
  const [theirs, ours] = duplexPair();
  const seen: string[] = [];
  new FrameSocket(ours, new HandClock()).on(event, () => seen.push(event));
  if (event === 'end') new FrameSocket(theirs, new HandClock()).end();
  else ours.destroy(event === 'error' ? new Error('the link is down') : undefined);
  await nextTurn();
  expect(seen).toEqual([event]);
});

test('A frame that cannot be encoded ends the connection, so that its loss is noticed.', async () => {
  const [, ours] = duplexPair();
  const socket = new FrameSocket(ours, new HandClock());
  const heard = listenTo(socket);
  socket.write(
    {
      get messages(): never {
        throw new Error('the frame is invalid');
      },
    },
    () => {},
  );
  await nextTurn();
  expect([heard.errors.length, ours.destroyed]).toEqual([1, true]);
});

test('No frame is delivered behind one that cannot be decoded.', async () => {
  const [theirs, ours] = duplexPair();
  const heard = listenTo(new FrameSocket(ours, new HandClock()));
  const good = encodeMessage(MESSAGES[0]!);
  theirs.write(Buffer.concat([good, good.subarray(0, -1), good].map(recordOf)));
  theirs.write(recordOf(good));
  await nextTurn();
  expect([heard.messages, heard.errors.length]).toEqual([[MESSAGES[0]], 1]);
});
