// Tests the statement-aware port with lost servers, compression and clients that misbehave.

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import { describe, expect, it } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { CompressedStream, FRAME_BYTES_MAX } from '../../../../mysql/protocol/compressed.ts';
import { encodePacket, encodePackets } from '../../../../mysql/protocol/packet.ts';
import { encodeEof, parseErr } from '../../../../mysql/protocol/result.ts';
import { encodeQueryFor } from '../../../../mysql/protocol/statement.ts';
import { DEFAULT_SPLIT_LIMITS, type SplitLimits } from '../../../../proxy/split/host.ts';
import { LONG_READ_MS } from '../../../../proxy/split/statement/lost-servers.ts';
import type { ProxyWorkerOptions } from '../../../../proxy/worker.ts';
import { RawSession } from '../../../e2e/proxy/raw-session.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../support/fakes/split-settings.ts';
import { createConnection } from '../../../support/mysql-client.ts';
import { Client, leaseFor, TestWorker, until } from '../fakes.ts';
import { FakeMysqld, ok, type Script } from './fake-mysqld.ts';

const start = (limits: Partial<SplitLimits> = {}, more: Partial<ProxyWorkerOptions> = {}): Promise<TestWorker> =>
  TestWorker.start(
    {},
    {
      split: {
        limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: 5000, replicaPauseMs: 20, ...limits },
        settings: DEFAULT_SPLIT_SETTINGS,
      },
      ...more,
    },
  );
const dial = (proxy: TestWorker, options: ConnectionOptions = {}): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port: proxy.worker.ports.split, user: 'app', password: 'pw', ...options });
const who = async (connection: Connection, sql = 'SELECT name'): Promise<string> => {
  const [rows] = await connection.query<RowDataPacket[]>(sql);
  return String(rows[0]?.['name']);
};
const MASTER_READ = '/*phxsql:master*/ SELECT name';
const INSERT = 'INSERT INTO t VALUES (1)';

/** Three servers, the first of them master. */
async function trio(script: Script = () => undefined) {
  const first = await FakeMysqld.start('first', script);
  const second = await FakeMysqld.start('second');
  const replica = await FakeMysqld.start('slave');
  return {
    first,
    second,
    replica,
    async [Symbol.asyncDispose]() {
      await Promise.all([first, second, replica].map((each) => each[Symbol.asyncDispose]()));
    },
  };
}

describe('a session whose server is lost', () => {
  it('goes on with the next master and keeps its settings if it was idle', async () => {
    await using servers = await trio((sql) => (/SET max/.test(sql) ? ok([['max_execution_time', '7']]) : undefined));
    const { first, second, replica } = servers;
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    proxy.replicas({ node: 3, port: replica.port });
    const connection = await dial(proxy, { database: 'shop' });
    expect([await who(connection), await who(connection, MASTER_READ)]).toEqual(['slave', 'first']);
    await connection.query('SET max_execution_time = 7');
    proxy.fenced(1);
    proxy.master(2, second.port, 2);
    expect(await who(connection, MASTER_READ)).toBe('second');
    expect(second.logins[0]).toMatchObject({ user: 'app', database: 'shop' });
    expect(second.statements).toContain('SET SESSION max_execution_time=7');
    await connection.end();
  });

  it('ends with an error that says why if its state cannot be rebuilt', async () => {
    await using servers = await trio((sql) => (sql === 'BEGIN' ? ok([], 3) : undefined));
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    for (const [sql, why] of [
      ['SET @a = 1', 'user variables'],
      ['BEGIN', 'a transaction was open'],
    ] as const) {
      const connection = await dial(proxy);
      const heard = new Promise<Error>((resolve) => connection.on('error', resolve));
      await connection.query(sql);
      proxy.fenced(1);
      expect(await heard).toMatchObject({ code: 1053, message: expect.stringContaining(why) as string });
      proxy.set({ epoch: 0, closedEpoch: 0 });
      proxy.master(1, servers.first.port, 1);
    }
    await until(() => proxy.worker.stats.split?.connections === 0, 'both to be gone');
    const { cut, accepted, bytes } = proxy.worker.stats.split!;
    expect({ cut, accepted }).toEqual({ cut: { 1: 2 }, accepted: 2 });
    expect(Math.min(bytes.fromClients, bytes.toClients)).toBeGreaterThan(100);
  });

  it('has a write in progress neither acknowledged nor repeated', async () => {
    await using servers = await trio((sql, socket) => {
      if (!/INSERT/.test(sql)) return undefined;
      setImmediate(() => socket.resetAndDestroy());
      return null;
    });
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    const connection = await dial(proxy);
    connection.on('error', () => {});
    const answer = connection.query('INSERT INTO t VALUES (1)').then(
      () => 'acknowledged',
      (error: { code: string }) => error.code,
    );
    expect(await answer).toMatch(/PROTOCOL_CONNECTION_LOST|ECONNRESET/);
    proxy.master(2, servers.second.port, 2);
    expect(await who(await dial(proxy), MASTER_READ)).toBe('second');
    expect(servers.second.statements.filter((sql) => /INSERT/.test(sql))).toEqual([]);
  });

  it('repeats a read on the next master if the client has got nothing of it', async () => {
    await using servers = await trio((sql) => (sql === MASTER_READ ? null : undefined));
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    const connection = await dial(proxy);
    const answer = who(connection, MASTER_READ);
    await until(() => servers.first.statements.includes(MASTER_READ), 'the read to be there');
    proxy.master(2, servers.second.port, 2);
    expect(await answer).toBe('second');
    await connection.end();
  });

  it('repeats a read elsewhere if its replica dies', async () => {
    await using servers = await trio();
    const dying = await FakeMysqld.start('dying', (sql, socket) => {
      if (sql !== 'SELECT name') return undefined;
      setImmediate(() => socket.resetAndDestroy());
      return null;
    });
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    proxy.replicas({ node: 4, port: dying.port, local: true });
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('first');
    await dying[Symbol.asyncDispose]();
  });

  it('repeats a read elsewhere once its replica is known to be frozen', async () => {
    await using servers = await trio();
    await using frozen = await FakeMysqld.start('frozen', (sql) => (sql === 'SELECT name' ? null : undefined));
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    proxy.replicas({ node: 4, port: frozen.port, local: true });
    const connection = await dial(proxy);
    const answer = who(connection);
    await until(() => frozen.statements.includes('SELECT name'), 'the read to be there');
    proxy.set({ replicas: [], lostReplicas: [{ node: 4, reason: 'it does not answer' }] });
    expect(await answer).toBe('first');
    await connection.end();
  });

  it('does not try a read on every server if the read crashes them', async () => {
    let epoch = 1;
    const deadly = (sql: string, socket: Socket): null | undefined => {
      if (sql !== MASTER_READ) return undefined;
      // A master that closes a connection and goes on in its epoch has killed the session.
      setImmediate(() => {
        socket.resetAndDestroy();
        epoch += 1;
        proxy.master(1, first.port, epoch);
      });
      return null;
    };
    await using first = await FakeMysqld.start('first', deadly);
    await using proxy = await start();
    proxy.master(1, first.port, 1);
    const connection = await dial(proxy);
    await expect(who(connection, MASTER_READ)).rejects.toThrow(/2 servers were lost while they ran this statement/);
    expect(first.statements.filter((sql) => sql === MASTER_READ)).toHaveLength(2);
    expect(await who(connection, '/*phxsql:master*/ SELECT 1 AS name')).toBe('first');
    await connection.end();
  });

  it.each([
    ['crashes', /went down after it had run this statement for [\d.]+ s, so the statement was not repeated/],
    ['kills the session', /^first$/],
    ['is stopped', /^first$/],
  ] as const)('repeats a long read unless its replica has crashed: it %s', async (how, result) => {
    await using master = await FakeMysqld.start('first');
    await using replica = await FakeMysqld.start('busy', (sql) => (sql === 'SELECT name' ? null : undefined));
    let aheadMs = 0;
    await using proxy = await start(
      {},
      { clock: { ...systemClock, now: () => (systemClock.now() + aheadMs) as MonoMs } },
    );
    proxy.master(1, master.port, 1);
    proxy.replicas({ node: 4, port: replica.port });
    const connection = await dial(proxy);
    const answer = who(connection).catch(String);
    await until(() => replica.statements.includes('SELECT name'), 'the read to be there');
    aheadMs = LONG_READ_MS;
    proxy.set({ replicas: [], stopping: how === 'is stopped' ? [4] : [] });
    if (how === 'kills the session') replica.crash();
    else await replica[Symbol.asyncDispose]();
    expect(await answer).toMatch(result);
    expect(master.statements.includes('SELECT name')).toBe(how !== 'crashes');
    expect(await who(connection)).toBe('first');
    await connection.end();
  });

  it('spares the master a short read that has crashed both replicas', async () => {
    await using master = await FakeMysqld.start('first');
    await using proxy = await start();
    const alive = new Map<number, FakeMysqld>();
    const announce = (): void => proxy.replicas(...[...alive].map(([node, { port }]) => ({ node, port })));
    for (const node of [2, 3]) {
      const die: Script = (sql) => {
        if (sql !== 'SELECT name') return undefined;
        void alive.get(node)?.[Symbol.asyncDispose]();
        alive.delete(node);
        announce();
        return null;
      };
      alive.set(node, await FakeMysqld.start('frail', die));
    }
    proxy.master(1, master.port, 1);
    announce();
    const connection = await dial(proxy);
    await expect(who(connection)).rejects.toThrow('2 servers were lost');
    expect(master.statements).not.toContain('SELECT name');
    await connection.end();
  });

  it('is counted if the port cannot read an answer', async () => {
    await using master = await FakeMysqld.start('first', (sql) => (sql === INSERT ? Buffer.from([0, 0]) : undefined));
    await using proxy = await start();
    proxy.master(1, master.port, 1);
    await expect((await dial(proxy)).query(INSERT)).rejects.toThrow();
    expect(proxy.worker.stats.split?.unreadable).toBe(1);
  });

  it('ends and frees its login slot if the server freezes after its greeting', async () => {
    await using frozen = await FakeMysqld.start('frozen', () => undefined, null, 'silent');
    await using proxy = await start();
    proxy.master(1, frozen.port, 1);
    await expect(dial(proxy, { connectTimeout: 30_000 })).rejects.toThrow();
    expect(frozen.logins).toHaveLength(1);
    await until(() => proxy.worker.stats.split?.connections === 0 && frozen.sessions === 0, 'all of it to be gone');
  });

  it('gets nothing that was read from the master after the lease ended', async () => {
    await using servers = await trio((sql) => (sql === MASTER_READ ? null : undefined));
    const { first } = servers;
    await using proxy = await start({ writeWaitMs: 300 });
    proxy.master(1, first.port, 1);
    const connection = await dial(proxy);
    connection.on('error', () => {});
    proxy.set(leaseFor(-1));
    await expect(who(connection, 'SELECT @@x')).rejects.toMatchObject({ fatal: true });
    // No master: a statement is told so, and the session waits for one.
    proxy.master(1, first.port, 1);
    const other = await dial(proxy);
    proxy.fenced(1);
    await expect(other.query('INSERT INTO t VALUES (1)')).rejects.toMatchObject({ errno: 1053 });
    proxy.master(2, servers.second.port, 2);
    await other.query('INSERT INTO t VALUES (1)');
    await other.end();
  });
});

describe('clients that compress', () => {
  const long = `SELECT '${'x'.repeat(3 * 1024 * 1024)}'`;

  it.each([
    ['zlib', CAPABILITY.COMPRESS],
    ['zstd', CAPABILITY.ZSTD_COMPRESSION_ALGORITHM],
  ])('%s: short and long statements, and why it ends', async (_, flag) => {
    await using servers = await trio();
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    const who = { user: 'app', password: 'pw' };
    using session = await RawSession.open(proxy.worker.ports.split, who, flag | CAPABILITY.DEPRECATE_EOF);
    for (const sql of [MASTER_READ, long, MASTER_READ]) {
      const [, , row] = await session.ask(encodeQueryFor(sql, false), 4);
      expect(row?.subarray(1).toString()).toBe('first');
    }
    expect(servers.first.statements).toContain(long);
    await session.ask(encodeQueryFor('SET @a = 1', false), 1);
    proxy.fenced(1);
    const last = await session.next();
    expect(last.sequence).toBe(0);
    expect(parseErr(last.payload)).toMatchObject({
      sqlState: '08S01',
      message: expect.stringContaining('user variables') as string,
    });
  });

  it('include mysql2, and are disconnected if they send invalid frames', async () => {
    await using servers = await trio();
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    const good = await dial(proxy, { compress: true } as ConnectionOptions);
    expect(await who(good, MASTER_READ)).toBe('first');
    using bad = await RawSession.open(proxy.worker.ports.split, { user: 'app', password: 'pw' }, CAPABILITY.COMPRESS);
    bad.sendRaw(Buffer.concat([Buffer.from([20, 0, 0, 0, 100, 0, 0]), Buffer.alloc(20, 1)]));
    expect(parseErr((await bad.next()).payload).message).toContain('compressed frame');
    expect(await who(good, MASTER_READ)).toBe('first');
    await good.end();
  });
});

describe('clients that misbehave', () => {
  it.each([
    ['zlib', CAPABILITY.COMPRESS],
    ['zstd', CAPABILITY.ZSTD_COMPRESSION_ALGORITHM],
  ])('%s: frames of 16 MiB each, sent ahead, are not all expanded', async (algorithm, flag) => {
    await using servers = await trio((sql) => (sql === INSERT ? null : undefined));
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    using session = await RawSession.open(proxy.worker.ports.split, { user: 'app', password: 'pw' }, flag);
    const stream = new CompressedStream(algorithm === 'zlib' ? { algorithm } : { algorithm: 'zstd', level: 3 });
    const command = stream.frames(encodePacket(encodeQueryFor(INSERT, false), 0));
    const bomb = stream.frames(Buffer.alloc(FRAME_BYTES_MAX));
    const bombs = Array.from({ length: Math.floor((64 * 1024 - command.length) / bomb.length) }, () => bomb);
    const before = process.memoryUsage().arrayBuffers;
    session.sendRaw(Buffer.concat([command, ...bombs]));
    await until(() => servers.first.statements.includes(INSERT), 'the command to be there');
    const mib = (process.memoryUsage().arrayBuffers - before) / 2 ** 20;
    expect(mib).toBeLessThan(40);
    servers.first.crash();
    await expect(session.next()).rejects.toThrow('the connection is closed');
  });

  it('leave nothing behind and do not affect other clients', async () => {
    await using servers = await trio();
    await using proxy = await start({ handshakeMs: 3000 });
    proxy.master(1, servers.first.port, 1);
    const good = await dial(proxy);
    const pieces = [
      Buffer.alloc(0),
      Buffer.from([1, 2]),
      randomBytes(5000),
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      encodePacket(Buffer.alloc(200_000), 1),
      encodePacket(Buffer.alloc(32), 1),
      Buffer.from([0xff, 0xff, 0xff, 1]),
    ];
    const clients = pieces.map((piece) => {
      const client = new Client(proxy.worker.ports.split);
      client.socket.write(piece);
      return client;
    });
    for (let i = 0; i < 20; i += 1) new Client(proxy.worker.ports.split).socket.resetAndDestroy();
    await Promise.all(clients.map((client) => client.end()));
    expect(await who(good, MASTER_READ)).toBe('first');
    await until(
      () => proxy.worker.stats.split?.connections === 1 && servers.first.sessions === 1,
      'the others to be gone',
    );
    await good.end();
  });

  it('a new client gets an error before the handshake if there is no server', async () => {
    await using proxy = await start({ writeWaitMs: 200 });
    proxy.fenced(3);
    await expect(dial(proxy)).rejects.toMatchObject({
      errno: 1053,
      message: expect.stringContaining('epoch 3') as string,
    });
  });

  it('a new client logs in on a replica and can read while there is no master', async () => {
    await using servers = await trio();
    await using proxy = await start({ writeWaitMs: 200 });
    proxy.fenced(3);
    proxy.replicas({ node: 3, port: servers.replica.port });
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('slave');
    await expect(connection.query('INSERT INTO t VALUES (1)')).rejects.toMatchObject({ errno: 1053 });
    expect(await who(connection)).toBe('slave');
    await connection.end();
  });

  it('a client that does not read pauses its server, so a large result is not buffered', async () => {
    const rows = 200;
    const big = 'x'.repeat(1024 * 1024);
    let written = 0;
    await using servers = await trio((sql, socket) => {
      if (sql !== MASTER_READ) return undefined;
      socket.write(encodePackets([Buffer.from([1]), Buffer.from('\x03def'), encodeEof()], 1));
      const more = (i: number): void => {
        if (i === rows) {
          socket.write(encodePacket(encodeEof(), (4 + rows) & 0xff));
          return;
        }
        const value = Buffer.concat([Buffer.from([0xfd, 0, 0, 16]), Buffer.from(big)]);
        socket.write(encodePacket(value, (4 + i) & 0xff), () => {
          written += 1;
          more(i + 1);
        });
      };
      more(0);
      return null;
    });
    await using proxy = await start();
    proxy.master(1, servers.first.port, 1);
    const connection = await dial(proxy);
    const { stream } = (connection as unknown as { connection: { stream: NodeJS.ReadWriteStream } }).connection;
    connection.on('error', () => {});
    void connection.query(MASTER_READ).catch(() => {});
    await until(() => servers.first.statements.includes(MASTER_READ), 'the read to be there');
    stream.pause();
    let before = -1;
    let same = 0;
    await until(() => {
      same = written === before ? same + 1 : 0;
      before = written;
      return same > 100;
    }, 'the transfer to stand still');
    expect(written).toBeLessThan(60); // what the kernel's buffers hold
    connection.destroy();
  });
});
