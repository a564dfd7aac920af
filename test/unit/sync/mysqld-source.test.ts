import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { CAPABILITY } from '../../../mysql/protocol/capabilities.ts';
import {
  BINLOG_DUMP_HEARTBEAT_V2,
  BINLOG_DUMP_NON_BLOCK,
  parseBinlogDumpGtid,
} from '../../../mysql/protocol/command.ts';
import { encodeHandshake } from '../../../mysql/protocol/handshake.ts';
import { encodePacket, encodePackets } from '../../../mysql/protocol/packet.ts';
import { encodeErr, encodeOk, encodeResultSet } from '../../../mysql/protocol/result.ts';
import { MysqldSource } from '../../../sync/mysqld-source.ts';
import { UUID } from './scripted-source.ts';

const PACKETS = 256;

/** Lets anybody in and gives the first query this answer. */
async function logIn(socket: Socket, answer = encodePacket(encodeOk(), 1)): Promise<void> {
  const capabilities = CAPABILITY.PROTOCOL_41 | CAPABILITY.SECURE_CONNECTION | CAPABILITY.PLUGIN_AUTH;
  const greeting = { serverVersion: '9.7.4', connectionId: 1, scramble: Buffer.alloc(20, 1), charset: 45, status: 2 };
  socket.write(encodePacket(encodeHandshake({ ...greeting, capabilities, authPlugin: 'caching_sha2_password' }), 0));
  for (const reply of [encodePacket(encodeOk(), 2), answer]) {
    await once(socket, 'data');
    socket.write(reply);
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

const REFUSAL = encodeErr({ errno: 1227, sqlState: '42000', message: 'access denied' });
const FROM = { serverId: 7, file: 'binlog.000007', gtidSet: Buffer.alloc(8, 3) };

/** Logs in to a scripted mysqld. `socket` is mysqld's end of the connection. */
async function connected() {
  const dir = mkdtempDisposableSync(join(tmpdir(), 'phx-source-'));
  onTestFinished(() => dir.remove());
  const socketPath = join(dir.path, 'mysqld.sock');
  const answer = encodeResultSet(['uuid'], [[UUID]], 1, { deprecateEof: false });
  const server = createServer((socket) => logIn(socket, answer)).listen(socketPath);
  onTestFinished(() => void server.close());
  const accepted = once(server, 'connection');
  const { signal } = new AbortController();
  const source = await MysqldSource.open({ socketPath, user: 'sync', password: 'p', signal });
  const socket: Socket = (await accepted)[0].on('error', () => {});
  onTestFinished(() => void socket.destroy());
  const ended = new Promise<Error>((resolve) => source.onClose(resolve));
  return { source, socket, ended, heard: async (): Promise<Buffer> => (await once(socket, 'data'))[0] };
}

test("a connection knows its server's uuid, and fails a statement that mysqld refuses", async () => {
  const { source, socket } = await connected();
  expect([source.serverUuid, source.alive]).toEqual([UUID, true]);
  socket.on('data', () => socket.write(encodePacket(REFUSAL, 1)));
  await expect(source.query('SET @a=1')).rejects.toMatchObject({ code: 'MYSQL_PROTOCOL' });
  await expect(source.ping()).rejects.toMatchObject({ code: 'MYSQL_PROTOCOL' });
});

test.each([
  [{}, BINLOG_DUMP_HEARTBEAT_V2],
  [{ stopsAtEnd: true }, BINLOG_DUMP_HEARTBEAT_V2 | BINLOG_DUMP_NON_BLOCK],
] as const)('a dump with %o and its ack reach mysqld as they were given', async (more, flags) => {
  const { source, heard } = await connected();
  source.startDump({ ...FROM, ...more, onPacket: () => {} });
  expect(parseBinlogDumpGtid((await heard()).subarray(4))).toEqual({ ...FROM, flags, position: 4 });
  source.sendAck(Buffer.from('ack'));
  expect(await heard()).toEqual(encodePacket(Buffer.from('ack'), 0));
});

test.each<[string, (source: MysqldSource, error: Error) => void]>([
  [
    'fails',
    (_, error) => {
      throw error;
    },
  ],
  ['drops the stream', (source, error) => source.destroy(error)],
])('once the receiver of a packet %s, no later packet arrives and no ack leaves', async (_, stop) => {
  const { source, socket, ended, heard } = await connected();
  const error = new Error('the event is damaged');
  const packets: string[] = [];
  const onPacket = (payload: Buffer): void => {
    if (packets.push(`${payload}`) === 2) stop(source, error);
  };
  source.startDump({ ...FROM, onPacket });
  await heard();
  const later: Buffer[] = [];
  const closed = new Promise((resolve) => socket.on('data', (chunk: Buffer) => later.push(chunk)).on('close', resolve));
  socket.write(
    encodePackets(
      ['a', 'b', 'c'].map((text) => Buffer.from(text)),
      1,
    ),
  );
  expect(await ended).toBe(error);
  source.sendAck(Buffer.from('ack'));
  await closed;
  expect([packets, later, source.alive]).toEqual([['a', 'b'], [], false]);
});

test('when mysqld closes the connection, every caller and listener learns of it, however late it comes', async () => {
  const { source, socket, ended } = await connected();
  const waiting = source.query('SET @a=1').catch((error: unknown) => error);
  socket.resume().end();
  expect([await ended, await waiting]).toMatchObject([{ code: 'MYSQL_DOWN' }, { code: 'MYSQL_DOWN' }]);
  expect(source.alive).toBe(false);
  await expect(source.ping()).rejects.toMatchObject({ code: 'MYSQL_DOWN' });
  expect(await new Promise((resolve) => source.onClose(resolve))).toBe(await ended);
});
