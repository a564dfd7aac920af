import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CAPABILITY } from '../../../mysql/protocol/capabilities.ts';
import { encodeHandshake } from '../../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { encodeOk } from '../../../mysql/protocol/result.ts';
import { MysqldSource } from '../../../sync/mysqld-source.ts';

const PACKETS = 256;

/** Lets anybody in and answers the first query with OK. */
async function logIn(socket: Socket): Promise<void> {
  const capabilities = CAPABILITY.PROTOCOL_41 | CAPABILITY.SECURE_CONNECTION | CAPABILITY.PLUGIN_AUTH;
  const greeting = { serverVersion: '9.7.4', connectionId: 1, scramble: Buffer.alloc(20, 1), charset: 45, status: 2 };
  socket.write(encodePacket(encodeHandshake({ ...greeting, capabilities, authPlugin: 'caching_sha2_password' }), 0));
  for (const sequence of [2, 1]) {
    await once(socket, 'data');
    socket.write(encodePacket(encodeOk(), sequence));
  }
}

test('a paused stream leaves the binlog with mysqld, and loses nothing of it', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'phx-source-'));
  const socketPath = join(dir.path, 'mysqld.sock');
  const server = createServer(logIn).listen(socketPath);
  onTestFinished(() => void server.close());
  const accepted = once(server, 'connection');
  const source = await MysqldSource.open({
    socketPath,
    user: 'sync',
    password: 'p',
    signal: new AbortController().signal,
  });
  const [socket] = await accepted;
  let packets = 0;
  const onPacket = () => {
    packets += 1;
    if (packets === 1) source.pause();
  };
  source.startDump({ serverId: 1, file: '', gtidSet: Buffer.alloc(8), onPacket });
  for (let i = 0; i < PACKETS; i += 1) socket.write(encodePacket(Buffer.alloc(64 * 1024), i + 1));
  await expect.poll(() => packets).toBeGreaterThan(0);
  // Each turn of the event loop would read more.
  for (let turn = 0; turn < 50; turn += 1) await new Promise(setImmediate);
  expect(packets).toBeLessThan(4);
  source.resume();
  await expect.poll(() => packets, { timeout: 50_000 }).toBe(PACKETS);
  source.destroy();
  socket.destroy();
});
