// Tests the sockets that bypass Node's streams.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { readInto, tryWriteTo } from '../../../../base/system/direct-io.ts';
import { Wire } from '../../../../proxy/net/wire.ts';
import { until } from '../fakes.ts';

const MIB = 2 ** 20;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

async function pair(): Promise<{ near: Socket; far: Socket }> {
  const server = createServer({ pauseOnConnect: true });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const far = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [near] = (await once(server, 'connection')) as [Socket];
  server.close();
  return { near, far };
}

/** Collects what arrives. */
function collect(socket: Socket): () => Buffer {
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk));
  return () => Buffer.concat(chunks);
}

describe('direct reads and writes of a socket', () => {
  it('writes nothing past bytes that wait in the stream, or to a socket that has ended', async () => {
    const { near, far } = await pair();
    expect(tryWriteTo(near, Buffer.from('first and more'), 5)).toBe(5);
    near.cork();
    near.write(' second');
    expect(tryWriteTo(near, Buffer.from('early'), 5)).toBe(0);
    near.end();
    expect(tryWriteTo(near, Buffer.from('late'), 4)).toBe(0);
    const all = collect(far);
    await once(far, 'end');
    expect(all().toString()).toBe('first second');
    near.destroy();
    expect(tryWriteTo(near, Buffer.from('gone'), 4)).toBe(0);
  });

  it('gives out what the stream had buffered first, and still tells the end', async () => {
    const { near, far } = await pair();
    let text = '';
    near.on('data', (chunk) => (text += chunk));
    near.read(0);
    far.write('buffered');
    await until(() => near.readableLength === 8, 'the stream to buffer it');
    const buffer = Buffer.alloc(4);
    readInto(near, buffer, (length) => (text += `[${buffer.toString('latin1', 0, length)}]`));
    near.resume();
    far.end('direct');
    await once(near, 'end');
    expect(text).toBe('buffered[dire][ct]');
  });
});

describe('Wire', () => {
  it('keeps what is queued from the garbage collector', async () => {
    const { near, far } = await pair();
    const wire = new Wire(near);
    wire.start(Buffer.alloc(1024));
    let drained = false;
    wire.owner = { onBytes() {}, onReadEnd() {}, onDrained: () => (drained = true) };
    const sent = createHash('sha1');
    for (let i = 0; i < 64; i += 1) {
      const bytes = Buffer.alloc(MIB, i + 1);
      sent.update(bytes);
      expect(wire.write(bytes)).not.toBe('failed');
    }
    expect(wire.queued).toBe(true);
    // Freed, their memory would be given to these, or to nobody.
    for (let i = 0; i < 4; i += 1) {
      collectGarbage();
      expect(Array.from({ length: 64 }, () => Buffer.alloc(MIB, 0xee)).length).toBe(64);
    }
    const received = createHash('sha1');
    let bytes = 0;
    far.on('data', (chunk) => {
      received.update(chunk);
      bytes += chunk.length;
    });
    await until(() => bytes === 64 * MIB, `all of it (${bytes} came)`);
    expect(received.digest('hex')).toBe(sent.digest('hex'));
    await until(() => drained && !wire.queued, 'it to be drained');
    expect(wire.bytesWritten).toBe(64 * MIB);
    wire.destroy();
    far.destroy();
  });

  it('reads what came after a write failed, then says why no more will come', async () => {
    const { near, far } = await pair();
    const wire = new Wire(near);
    const readBuffer = Buffer.alloc(1024);
    let read = '';
    let end: string | null = null;
    wire.owner = {
      onBytes: (_, length) => (read += readBuffer.toString('latin1', 0, length)),
      onReadEnd: (_, reason) => (end = reason),
      onDrained() {},
    };
    wire.start(readBuffer);
    wire.pause();
    wire.write(Buffer.from('never read'));
    far.pause();
    await until(() => near.bytesWritten > 0, 'it to be under way');
    far.write('last words', () => far.resetAndDestroy());
    await until(() => wire.write(Buffer.from('more')) === 'failed', 'a write to fail');
    wire.resume();
    await until(() => end !== null, 'the end');
    expect(read).toBe('last words');
    expect(wire.write(Buffer.from('more'))).toBe('failed');
    wire.destroy();
  });
});
