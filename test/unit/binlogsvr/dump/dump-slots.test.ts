import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { epochOf } from '../../../../base/brands.ts';
import { PhxError } from '../../../../base/errors.ts';
import { silentLogger } from '../../../../base/ports.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { type DumpServer, startDumpServer } from '../../../../binlogsvr/dump/dump-server.ts';
import { DUMP_EXTRA_BYTES_MAX, QUERY_BYTES_MAX } from '../../../../binlogsvr/dump/dump-session.ts';
import { DUMP_CLIENTS_MAX, DumpSlots, RELAYED_MAX } from '../../../../binlogsvr/dump/dump-slots.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { COMMAND, encodeBinlogDumpGtid } from '../../../../mysql/protocol/command.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { isErr, parseErr } from '../../../../mysql/protocol/result.ts';
import { MemoryLog } from '../../../support/fakes/memory-log.ts';
import { RawMysql } from '../../../support/raw-mysql.ts';

const OWN = 1001;
const account = { user: 'phxsql_repl', password: 'p' };
const recorded = readFileSync(join(import.meta.dirname, '../../../../mysql/testdata/binlog.000001'));
const formatDescription = recorded.subarray(4, 4 + recorded.readUInt32LE(13));

describe('the dump port', () => {
  let server: DumpServer;
  const clients: RawMysql[] = [];
  const silent: Socket[] = [];

  let log: MemoryLog;

  beforeEach(async () => {
    log = MemoryLog.elected();
    const file = { kind: 'file', name: 'binlog.000001', formatDescription } as const;
    log.apply({ kind: 'append', epoch: epochOf(1), follows: 0, items: [file] });
    server = await startDumpServer({
      host: '127.0.0.1',
      port: 0,
      serverId: 9,
      serverUuid: 'u',
      serverVersion: '9.7.0',
      ownServerId: OWN,
      account,
      source: log,
      clock: systemClock,
      log: silentLogger,
    });
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    for (const socket of silent.splice(0)) socket.destroy();
    await server.close();
  });

  const at = (localAddress = '127.0.0.1') => ({ host: '127.0.0.1', port: server.port, localAddress });
  const say = async (count: number, from?: string): Promise<void> => {
    for (let i = 0; i < count; i += 1) {
      const socket = connect(at(from)).on('error', () => {});
      silent.push(socket);
      await once(socket, 'data'); // The greeting has arrived.
    }
  };
  const logIn = async (from?: string): Promise<RawMysql> => {
    const client = await RawMysql.open(at(from), account.user, account.password);
    clients.push(client);
    return client;
  };
  /** Starts a dump. Returns the error number, or 0 if events arrive. */
  const dump = async (client: RawMysql, serverId: number, uuid = '', has = GtidSet.EMPTY): Promise<number> => {
    await client.run(`SET @source_binlog_checksum = 'CRC32', @replica_uuid = '${uuid}'`);
    client.send(encodeBinlogDumpGtid({ flags: 0, serverId, file: '', position: 4, gtidSet: has.encode() }));
    const answer = await client.next();
    return isErr(answer) ? parseErr(answer).errno : 0;
  };

  test("admits the node's own mysqld although other connections never log in", async () => {
    await say(DUMP_CLIENTS_MAX);
    expect(await dump(await logIn(), OWN)).toBe(0);
  });

  test('makes an address with too many connections lose its own', async () => {
    await say(1);
    await say(DUMP_CLIENTS_MAX * 2, '127.0.0.2');
    const closed = (): number => silent.filter((socket) => socket.closed).length;
    await vi.waitUntil(() => closed() === 1 + DUMP_CLIENTS_MAX);
    expect(silent[0]?.closed).toBe(false);
  });

  test("keeps a slot for the node's own mysqld when it is full, and refuses one more client", async () => {
    for (let i = 0; i < DUMP_CLIENTS_MAX; i += 1) expect(await dump(await logIn(), 5000 + i)).toBe(0);
    expect(await dump(await logIn(), 6000)).toBe(1040);
    expect(await dump(await logIn(), OWN)).toBe(0);
  });

  test('gives a reconnecting replica its old slot, because the dead connection may not have been noticed', async () => {
    for (let i = 0; i <= DUMP_CLIENTS_MAX; i += 1) expect(await dump(await logIn(), 5000)).toBe(0);
    for (let i = 0; i <= DUMP_CLIENTS_MAX; i += 1) expect(await dump(await logIn(), 5000 + i, 'its uuid')).toBe(0);
  });

  test('does not take a client without a UUID for one that has reconnected', async () => {
    for (let i = 0; i < DUMP_CLIENTS_MAX; i += 1) expect(await dump(await logIn(), 0)).toBe(0);
    expect(await dump(await logIn(), 0)).toBe(1040);
  });

  test('closes without an error after a temporary failure, because an error would stop a replica for good', async () => {
    vi.spyOn(log, 'readLog').mockRejectedValue(new PhxError('STORE_CORRUPT', 'its record is damaged'));
    await expect(dump(await logIn(), 5000)).rejects.toThrow('closed the connection');
    vi.spyOn(log, 'readLog').mockRejectedValue(new PhxError('PURGED', 'it is gone'));
    expect(await dump(await logIn(), 5000)).toBe(1236);
  });

  test('refuses a long query, and the session goes on', async () => {
    const client = await logIn();
    await expect(client.run(`SET @a = '${'x'.repeat(QUERY_BYTES_MAX)}'`)).rejects.toThrow('a query of');
    expect(await client.rows('SELECT 1')).toEqual([['1']]);
  });

  test("refuses a GTID set that is far larger than the log's, except from the node's own mysqld", async () => {
    const gaps = Array.from({ length: DUMP_EXTRA_BYTES_MAX / 16 + 100 }, (_, i) => 2 * i + 1);
    const has = GtidSet.parse(`bbbbbbbb-0000-0000-0000-000000000001:${gaps.join(':')}`);
    expect(await dump(await logIn(), 5000, '', has)).toBe(1236);
    expect(await dump(await logIn(), OWN, '', has)).toBe(0);
  });

  test('lets other work run between the commands that a client has sent at once', async () => {
    const client = await logIn();
    const pings = 200;
    let turns = 0;
    let next = setImmediate(function count() {
      turns += 1;
      next = setImmediate(count);
    });
    for (let i = 0; i < pings; i += 1) client.send(Buffer.from([COMMAND.PING]));
    for (let i = 0; i < pings; i += 1) await client.next();
    clearImmediate(next);
    expect(turns).toBeGreaterThan(pings / 2);
  });

  /** Returns a socket that has received the greeting and stays open when the server closes its side. */
  const stubborn = async (): Promise<Socket> => {
    const socket = connect({ ...at(), allowHalfOpen: true }).on('error', () => {});
    silent.push(socket);
    await once(socket, 'data');
    return socket;
  };

  test('disconnects a refused client that goes on sending', async () => {
    const socket = await stubborn();
    socket.write(encodePacket(Buffer.alloc(100), 1)); // This is not a valid login.
    await once(socket, 'end');
    const more = (): void => {
      while (socket.writable && socket.write(Buffer.alloc(64 * 1024, 1)));
    };
    socket.on('drain', more);
    more();
    await vi.waitUntil(() => socket.closed, 10_000);
  });

  test('disconnects a client that sends an oversized login packet', async () => {
    const socket = await stubborn();
    socket.write(encodePacket(Buffer.alloc(4_000_000), 1).subarray(0, 3_999_999));
    await vi.waitUntil(() => socket.closed, 5000);
  });

  test("admits the node's own mysqld although idle clients are logged in", async () => {
    for (let i = 0; i < DUMP_CLIENTS_MAX; i += 1) await logIn();
    expect(await dump(await logIn(), OWN)).toBe(0);
  });
});

test("SQL sessions are limited, are never closed to make room, and do not lock out the node's own mysqld", () => {
  const slots = new DumpSlots();
  const close = vi.fn();
  const arrive = (): { address: string; close: () => void } => {
    const client = { address: '127.0.0.1', close };
    slots.come(client);
    return client;
  };
  for (let i = 0; i < RELAYED_MAX; i += 1) expect(slots.relays(arrive())).toBe(true);
  expect(slots.relays(arrive())).toBe(false);
  const own = arrive();
  slots.loggedIn(own);
  expect(slots.dump(own, true, 'own')).toBe(true);
  expect(close).not.toHaveBeenCalled();
});
