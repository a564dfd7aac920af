// Tests what happens to relayed sessions when a server or its lease is lost.

import { describe, expect, it } from 'vitest';
import { systemClock } from '../../../../base/system/system-clock.ts';
import { CAPABILITY } from '../../../../mysql/protocol/capabilities.ts';
import { encodePacket } from '../../../../mysql/protocol/packet.ts';
import { parseErr } from '../../../../mysql/protocol/result.ts';
import { type Client, FakeBackend, GREETING, LOGIN, leaseFor, OK, TestWorker, until } from '../fakes.ts';

const QUERY = encodePacket(Buffer.from('\x03select 1'), 0);

/** Answers the login with OK; a query is answered by `onQuery`. */
function server(onQuery: (write: (bytes: Buffer) => void) => void = () => {}) {
  return FakeBackend.start((socket) => {
    socket.once('data', () => {
      socket.write(OK);
      socket.on('data', () => onQuery((bytes) => socket.write(bytes)));
    });
  });
}

async function login(client: Client): Promise<void> {
  await client.read(GREETING.length);
  client.socket.write(LOGIN);
  await client.read(GREETING.length + OK.length);
  client.received = Buffer.alloc(0);
}

describe('sessions of a former master', () => {
  it('1000 idle sessions are closed within 200 ms, and get the reason while there is time for it', async () => {
    await using former = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    const clients: Client[] = [];
    while (clients.length < 1000) {
      const batch = Array.from({ length: 100 }, () => proxy.rw());
      await Promise.all(batch.map(login));
      clients.push(...batch);
    }
    // Processor time: this machine may be busy with other tests.
    const before = process.cpuUsage();
    proxy.fenced(4);
    const used = process.cpuUsage(before);
    expect((used.user + used.system) / 1000).toBeLessThan(200);
    expect(proxy.worker.stats.rw.sessions).toEqual({});
    await until(() => clients.every((client) => client.ended), 'all to be cut');
    const told = clients.filter((client) => client.received.length > 0);
    expect(told.length).toBeGreaterThan(0);
    for (const client of told) {
      expect(client.received[3]).toBe(0);
      expect(parseErr(client.received.subarray(4))).toEqual({
        errno: 1053,
        sqlState: '08S01',
        message: 'phxsql: session closed: node 1 is no longer master: epoch 4 is fenced; waiting for an election',
      });
    }
    await until(() => former.sockets.size === 0, 'the server connections to be closed');
    expect(proxy.worker.stats.rw).toMatchObject({ connections: 0, cut: { 1: 1000 } });
  });

  it('a newer epoch closes them even if the fence was missed, and new connections go to the new master', async () => {
    await using former = await server();
    await using successor = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.master(2, successor.port, 5);
    await client.end();
    expect(client.error.text).toContain('node 1 is no longer master: epoch 5 began');
    using next = proxy.rw();
    await login(next);
    expect(proxy.worker.stats.rw.sessions).toEqual({ 2: 1 });
  });

  it('are closed even if the same node is elected again', async () => {
    await using backend = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.master(1, backend.port, 5);
    await client.end();
  });

  it('a request in flight gets a lost connection instead of an answer', async () => {
    await using former = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(encodePacket(Buffer.from('\x03commit'), 0));
    // The bytes must have passed the proxy: the server has them.
    await until(() => [...former.sockets].every((s) => s.bytesRead > LOGIN.length), 'the commit to be under way');
    proxy.fenced(4);
    await client.end();
    expect(client.received.length).toBe(0);
  });

  it('a session that has part of a result gets the error in place of the next row, as from mysqld', async () => {
    const columns = [Buffer.from([1]), Buffer.from('\x03def'), Buffer.from([0xfe, 0, 0, 2, 0]), Buffer.from('\x01a')];
    const rows = Buffer.concat(columns.map((payload, i) => encodePacket(payload, i + 1)));
    await using former = await server((write) => write(rows));
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(QUERY);
    await client.read(rows.length);
    proxy.fenced(4);
    await client.end();
    expect(client.received.subarray(0, rows.length)).toEqual(rows);
    const last = client.received.subarray(rows.length);
    expect(last[3]).toBe(columns.length + 1);
    expect(parseErr(last.subarray(4))).toMatchObject({
      sqlState: '08S01',
      message: expect.stringContaining('epoch 4'),
    });
  });

  it('never puts an error inside a packet', async () => {
    const row = encodePacket(Buffer.alloc(1000, 1), 1);
    await using former = await server((write) => write(row.subarray(0, 500)));
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(QUERY);
    await client.read(500);
    proxy.fenced(4);
    await client.end();
    expect(client.received).toEqual(row.subarray(0, 500));
  });

  it('a session that does not read is closed all the same', async () => {
    const block = Buffer.alloc(1024 * 1024);
    await using former = await server((write) => {
      for (let i = 0; i < 32; i += 1) write(block);
    });
    await using proxy = await TestWorker.start();
    proxy.master(1, former.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.pause();
    client.socket.write(QUERY);
    await until(() => [...former.sockets].every((s) => s.writableLength > 0), 'the result to be stuck');
    proxy.fenced(4);
    expect(proxy.worker.stats.rw.connections).toBe(0);
    await until(() => former.sockets.size === 0, 'the server connection to be closed');
  });

  it('read-only sessions stay through a failover, except on the node that is elected', async () => {
    await using a = await server();
    await using b = await server();
    await using proxy = await TestWorker.start();
    proxy.replicas({ node: 2, port: a.port }, { node: 3, port: b.port });
    const clients = [proxy.ro(), proxy.ro()];
    for (const client of clients) await login(client);
    expect(proxy.worker.stats.ro.sessions).toEqual({ 2: 1, 3: 1 });
    proxy.fenced(4);
    expect(proxy.worker.stats.ro.sessions).toEqual({ 2: 1, 3: 1 });
    proxy.set({ epoch: 5, elected: 3, closedEpoch: 4 });
    expect(proxy.worker.stats.ro.sessions).toEqual({ 2: 1 });
    await until(() => clients.some((client) => client.ended), 'the session on node 3 to end');
    for (const client of clients) client[Symbol.dispose]();
  });
});

describe('a server that dies', () => {
  it.each(['rw', 'ro'] as const)(
    'an idle client of the %s port hears why before its connection is closed',
    async (port) => {
      await using backend = await server();
      await using proxy = await TestWorker.start();
      if (port === 'rw') proxy.master(1, backend.port, 4);
      else proxy.replicas({ node: 1, port: backend.port });
      using client = proxy[port]();
      await login(client);
      for (const socket of backend.sockets) socket.resetAndDestroy();
      await client.end();
      expect(client.received[3]).toBe(0);
      expect(parseErr(client.received.subarray(4))).toEqual({
        errno: 1053,
        sqlState: '08S01',
        message: 'phxsql: session closed: mysqld of node 1 is gone, or has ended the session',
      });
    },
  );

  it('a client that waits for an answer sees its connection closed, and nothing more', async () => {
    await using backend = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(QUERY);
    await until(() => [...backend.sockets].every((s) => s.bytesRead > LOGIN.length), 'the query to be there');
    for (const socket of backend.sockets) socket.destroy();
    await client.end();
    expect(client.received.length).toBe(0);
  });

  it('a client that speaks TLS sees its connection closed, and nothing more', async () => {
    await using backend = await server();
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await client.read(GREETING.length);
    const request = Buffer.from(LOGIN);
    request.writeUInt32LE((request.readUInt32LE(4) | CAPABILITY.SSL) >>> 0, 4);
    client.socket.write(request);
    await client.read(GREETING.length + OK.length);
    for (const socket of backend.sockets) socket.destroy();
    await client.end();
    expect(client.received).toEqual(Buffer.concat([GREETING, OK]));
  });
});

describe('sessions of a replica', () => {
  it('are closed when it has been unhealthy for a while, and those of other replicas stay', async () => {
    await using a = await server();
    await using b = await server();
    await using proxy = await TestWorker.start();
    proxy.replicas({ node: 2, port: a.port }, { node: 3, port: b.port });
    const clients = [proxy.ro(), proxy.ro()];
    for (const client of clients) await login(client);
    proxy.replicas({ node: 3, port: b.port });
    expect(proxy.worker.stats.ro.sessions).toEqual({ 2: 1, 3: 1 });
    proxy.set({ lostReplicas: [{ node: 2, reason: 'no word from it' }] });
    expect(proxy.worker.stats.ro.sessions).toEqual({ 3: 1 });
    await until(() => clients.some((client) => client.ended), 'the session on node 2 to end');
    const over = clients.find((client) => client.ended);
    expect(over?.error.text).toContain('session closed: node 2 is no longer a healthy replica: no word from it');
    for (const client of clients) client[Symbol.dispose]();
  });

  it('are closed when it lags beyond the limit, even if no replica lags less', async () => {
    await using a = await server();
    await using b = await server();
    await using proxy = await TestWorker.start({ lagMsMax: 5000 });
    const lags = (second: number, third: number): void =>
      proxy.replicas({ node: 2, port: a.port, lagMs: second }, { node: 3, port: b.port, lagMs: third });
    lags(0, 0);
    const clients = [proxy.ro(), proxy.ro()];
    for (const client of clients) await login(client);
    lags(5001, 5000);
    expect(proxy.worker.stats.ro.sessions).toEqual({ 3: 1 });
    lags(60_000, 5001);
    expect(proxy.worker.stats.ro.sessions).toEqual({});
    for (const client of clients) client[Symbol.dispose]();
  });
});

describe('the master as the last resort for reads', () => {
  const start = () => TestWorker.start({ readWaitMs: 200 }, { masterServesReads: true });

  it('serves while there is no replica, new ones go to a replica once there is one, and it ends with its epoch', async () => {
    await using master = await server((write) => write(OK));
    await using replica = await server();
    await using proxy = await start();
    proxy.master(1, master.port, 4);
    using client = proxy.ro();
    await login(client);
    proxy.replicas({ node: 2, port: replica.port });
    using second = proxy.ro();
    await login(second);
    expect(proxy.worker.stats.ro.sessions).toEqual({ 1: 1, 2: 1 });
    client.socket.write(QUERY);
    await client.read(OK.length);
    proxy.fenced(4);
    await client.end();
    expect(client.error.text).toContain('node 1 is no longer master: epoch 4 is fenced');
    expect(proxy.worker.stats.ro.sessions).toEqual({ 2: 1 });
  });

  it('has nothing forwarded after its lease has ended', async () => {
    await using master = await server((write) => write(OK));
    await using proxy = await start();
    proxy.master(1, master.port, 4);
    using client = proxy.ro();
    await login(client);
    proxy.set(leaseFor(-1));
    client.socket.write(QUERY);
    await client.end();
    expect(client.received.includes(OK)).toBe(false);
  });

  it('is not asked without the setting', async () => {
    await using master = await server();
    await using proxy = await TestWorker.start({ readWaitMs: 100 });
    proxy.master(1, master.port, 4);
    using client = proxy.ro();
    await client.end();
    expect(client.error.text).toMatch(/no healthy replica within/);
  });
});

describe('fresh reads (I5)', () => {
  it('a result that arrives after the lease bound is not forwarded', async () => {
    let answer: (bytes: Buffer) => void = () => {};
    await using backend = await server((write) => {
      answer = write;
    });
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(QUERY);
    await until(() => [...backend.sockets].every((s) => s.bytesRead > LOGIN.length), 'the query to be there');
    proxy.set(leaseFor(-1)); // the bound ran out; nobody said anything about a fence
    expect(proxy.worker.stats.rw.connections).toBe(1);
    answer(OK);
    await client.end();
    expect(client.received.length).toBe(0);
    expect(proxy.worker.stats.rw).toMatchObject({ connections: 0, cut: { 1: 1 } });
  });

  it('a result in progress is cut off when the lease ends', async () => {
    let send: (bytes: Buffer) => void = () => {};
    await using backend = await server((write) => {
      send = write;
      write(encodePacket(Buffer.from('first row'), 1));
    });
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    client.socket.write(QUERY);
    await client.read(13);
    proxy.set(leaseFor(-1));
    send(encodePacket(Buffer.from('second row'), 2));
    await client.end();
    expect(client.received.includes('first row')).toBe(true);
    expect(client.received.includes('second row')).toBe(false);
  });

  it('the lease ends by time alone, even if the supervisor or the proxy is frozen', async () => {
    let answer: (bytes: Buffer) => void = () => {};
    await using backend = await server((write) => {
      answer = write;
    });
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.set(leaseFor(300));
    client.socket.write(QUERY);
    // The whole process stands still past the bound, with the answer already in the kernel.
    await until(() => [...backend.sockets].every((s) => s.bytesRead > LOGIN.length), 'the query to be there');
    answer(OK);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    await client.end();
    expect(client.received.includes(OK)).toBe(false);
  });

  it('the lease also ends by the wall clock, as after a suspended virtual machine', async () => {
    await using backend = await server((write) => write(OK));
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.set({ ...leaseFor(60_000), readUntilWall: Date.now() - 1 });
    client.socket.write(QUERY);
    await client.end();
    expect(client.received.includes(OK)).toBe(false);
  });

  it('idle sessions are closed when the bound passed long ago without any news', async () => {
    await using backend = await server();
    await using proxy = await TestWorker.start({ leaseLostMs: 300 });
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.set(leaseFor(100));
    await client.end();
    expect(client.error.text).toContain('the lease of the master was not confirmed for too long');
  });

  it('a lease confirmed again in time leaves idle sessions alone', async () => {
    await using backend = await server((write) => write(OK));
    await using proxy = await TestWorker.start();
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    proxy.set({ ...leaseFor(-500), master: null, reason: 'not confirmed' });
    proxy.master(1, backend.port, 4);
    client.socket.write(QUERY);
    expect(await client.read(OK.length)).toEqual(OK);
  });

  it('a wall clock that is set forward ends no idle session, unless the lease is not confirmed again', async () => {
    let aheadMs = 0;
    let looks = 0;
    const wall = (): number => {
      looks += 1;
      return systemClock.wall() + aheadMs;
    };
    await using backend = await server((write) => write(OK));
    await using proxy = await TestWorker.start({}, { clock: { ...systemClock, wall } });
    proxy.master(1, backend.port, 4);
    using client = proxy.rw();
    await login(client);
    const forward = async (): Promise<void> => {
      aheadMs += 3_600_000;
      looks = 0;
      await until(() => looks >= 2, 'the lease to be looked at');
    };
    await forward();
    proxy.set({ ...leaseFor(60_000), readUntilWall: wall() + 60_000 });
    client.socket.write(QUERY);
    expect(await client.read(OK.length)).toEqual(OK);
    await forward();
    await client.end();
    expect(client.error.text).toContain('the lease of the master was not confirmed for too long');
  });

  it('read-only results need no lease', async () => {
    await using backend = await server((write) => write(OK));
    await using proxy = await TestWorker.start();
    proxy.replicas({ node: 2, port: backend.port });
    using client = proxy.ro();
    await login(client);
    client.socket.write(QUERY);
    expect(await client.read(OK.length)).toEqual(OK);
  });
});
