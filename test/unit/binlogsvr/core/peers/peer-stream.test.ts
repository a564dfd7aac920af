import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { PeerStream, SEND_QUEUE_BYTES_MAX } from '../../../../../binlogsvr/core/peers/peer-stream.ts';
import { valueBytesOf } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { MESSAGES } from './peer-messages.ts';

const MiB = 1024 * 1024;
type Sent = Readonly<{ number: number; bytes: number }>;
const sum = (messages: readonly Sent[]): number => messages.reduce((total, { bytes }) => total + bytes, 0);

test('for any traffic to a slow peer, frames and queues keep their limits, and each kind of message its order', async () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const random = new Prng(seed);
    const frames: { messages: Sent[]; done: () => void }[] = [];
    const write = ({ messages }: { messages: Sent[] }, done: () => void) => frames.push({ messages, done }) > 0;
    const call = Object.assign(new EventEmitter(), { write, end: () => {} });
    const stream = new PeerStream({ call: call as never, destroy: () => {} }, {} as never);
    let taken = 0;
    for (let number = 0; number < 600; number += 1) {
      const bytes = random.pick([0, 0, 1000, 300_000, 2 * MiB]);
      stream.send({ number, bytes } as never, bytes, bytes > 0);
      if (random.chance(1, 3)) await null;
      if (random.chance(1, 10) && taken < frames.length) frames[taken++]?.done();
      expect(frames.length - taken).toBeLessThanOrEqual(4);
    }
    await null;
    const flying = frames.length;
    while (taken < frames.length) frames[taken++]?.done();
    expect(sum(frames.slice(flying).flatMap(({ messages }) => messages))).toBeLessThanOrEqual(SEND_QUEUE_BYTES_MAX);
    expect(frames.filter(({ messages }) => messages.length > 1 && sum(messages) > MiB)).toEqual([]);
    const kinds = Map.groupBy(
      frames.flatMap(({ messages }) => messages),
      ({ bytes }) => bytes > 0,
    );
    for (const messages of kinds.values()) expect(messages).toEqual(messages.toSorted((a, b) => a.number - b.number));
    expect(kinds.size).toBe(2);
  }
});

test('every value in a message counts towards those limits', () => {
  const bytesIn = (part: unknown): number =>
    part instanceof Uint8Array
      ? part.length
      : Object.values(part && typeof part === 'object' ? part : {}).reduce(
          (total: number, each) => total + bytesIn(each),
          0,
        );
  expect(MESSAGES.map(valueBytesOf)).toEqual(MESSAGES.map(bytesIn));
});
