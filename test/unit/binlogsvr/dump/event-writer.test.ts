import { describe, expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { type EventSocket, EventWriter, frameEvent, GATHER_BYTES } from '../../../../binlogsvr/dump/event-writer.ts';

/** A socket that records what is written to it, and has room unless the test says otherwise. */
class FakeSocket implements EventSocket {
  readonly written: Buffer[] = [];
  room = true;
  drain = Promise.withResolvers<void>();
  write(piece: Buffer): boolean {
    this.written.push(piece);
    return this.room;
  }
  cork(): void {}
  uncork(): void {}
  drained(): Promise<void> {
    return this.drain.promise;
  }
}

const writerOn = (socket: FakeSocket): EventWriter => new EventWriter(socket, 250);

const event = (bytes: number, fill: number): Buffer => Buffer.alloc(bytes, fill);

/** Returns the bytes of the same events when they are framed one by one. */
function framed(events: readonly Buffer[]): Buffer {
  let sequence = 250;
  return Buffer.concat(
    events.flatMap((each) => {
      const { packets, next } = frameEvent(each, sequence);
      sequence = next;
      return packets;
    }),
  );
}

describe('what a replica is sent', () => {
  test('small events are written together, and only when they are flushed', async () => {
    const socket = new FakeSocket();
    const writer = writerOn(socket);
    const events = [event(80, 1), event(60, 2), event(300, 3), event(31, 4)];
    await writer.push(events);
    await writer.push(events);
    expect(socket.written).toEqual([]);
    expect(writer.holds).toBe(true);
    await writer.flush();
    expect(socket.written).toHaveLength(1);
    expect(Buffer.concat(socket.written).equals(framed([...events, ...events]))).toBe(true);
    expect(writer.holds).toBe(false);
    expect(writer.sequence).toBe((250 + 8) & 0xff);
  });

  test('large events are not copied, and keep their order', async () => {
    const socket = new FakeSocket();
    const events = [event(80, 1), event(GATHER_BYTES, 2), event(31, 3)];
    const writer = writerOn(socket);
    await writer.push(events);
    await writer.flush();
    expect(Buffer.concat(socket.written).equals(framed(events))).toBe(true);
    expect(socket.written.some((piece) => piece.buffer === events[1]?.buffer)).toBe(true);
  });

  test('a large amount is written without waiting for a flush', async () => {
    const socket = new FakeSocket();
    const writer = writerOn(socket);
    for (let i = 0; i < 100; i += 1) await writer.push([event(1024, i)]);
    expect(Buffer.concat(socket.written).length).toBeGreaterThan(100 * 1024 - GATHER_BYTES);
  });

  test('a replica that does not read is waited for, until it leaves', async () => {
    const socket = new FakeSocket();
    socket.room = false;
    const writer = writerOn(socket);
    await writer.push([event(80, 1)]);
    const flushed = writer.flush();
    const first = await Promise.race([flushed.then(() => 'done'), Promise.resolve('waits')]);
    expect(first).toBe('waits');
    socket.drain.resolve();
    await flushed;
    socket.drain = Promise.withResolvers();
    await writer.push([event(80, 1)]);
    const second = writer.flush();
    socket.drain.reject(new Error('the replica left'));
    await expect(second).rejects.toThrow('the replica left');
  });
});

test('events that come in runs are framed like single ones, whatever their sizes', async () => {
  const random = new Prng(7);
  const sizes = [19, 31, 80, 300, 8192, 8193, GATHER_BYTES + 1];
  for (let round = 0; round < 40; round += 1) {
    const runs = Array.from({ length: 1 + random.below(60) }, () =>
      Array.from({ length: 1 + random.below(6) }, () => {
        const each = event(sizes[random.below(round % 2 === 0 ? 2 : sizes.length)] as number, random.below(256));
        each.writeUInt32LE(each.length, 9);
        return each;
      }),
    );
    const socket = new FakeSocket();
    const writer = writerOn(socket);
    await writer.pushRuns(runs.map((run) => Buffer.concat(run)));
    await writer.flush();
    expect(Buffer.concat(socket.written).equals(framed(runs.flat()))).toBe(true);
  }
});

test('memory is used again only after a slow socket has let go of it', async () => {
  const random = new Prng(3);
  const held: Buffer[] = [];
  const received: Buffer[] = [];
  const memories = new Set<ArrayBufferLike>();
  const release = (): void => void received.push(...held.splice(0).map((piece) => Buffer.from(piece)));
  const socket: EventSocket = {
    write(piece) {
      memories.add(piece.buffer);
      held.push(piece);
      return true;
    },
    cork() {},
    uncork() {},
    drained: async () => {},
    isFlushed: () => held.length === 0,
  };
  const writer = new EventWriter(socket, 250);
  const events: Buffer[] = [];
  for (let round = 0; round < 40; round += 1) {
    const runs = Array.from({ length: 70 + random.below(40) }, () => event(1000, random.below(256)));
    for (const run of runs) run.writeUInt32LE(run.length, 9);
    events.push(...runs);
    await writer.pushRuns(runs);
    if (random.chance(2, 3)) release();
  }
  release();
  expect(Buffer.concat(received).equals(framed(events))).toBe(true);
  expect(memories.size).toBeGreaterThan(1);
  expect(memories.size).toBeLessThan(25);
});

test('a run that ends within an event is refused', async () => {
  const cut = event(40, 0);
  cut.writeUInt32LE(41, 9);
  await expect(writerOn(new FakeSocket()).pushRuns([cut])).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
});
