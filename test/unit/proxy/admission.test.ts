// Tests which clients a port admits, and its limits on connections and logins.

import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { CAPABILITY } from '../../../mysql/protocol/capabilities.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { DEFAULT_PROXY_LIMITS } from '../../../proxy/net/limits.ts';
import { encodeProxyHeader, parseProxyHeader } from '../../../proxy/net/proxy-header.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS, PASSED_THROUGH } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { freePort } from '../../support/mysqld.ts';
import { Client, FakeBackend, GREETING, LOGIN, OK, TestWorker, until } from './fakes.ts';
import { FakeMysqld } from './split/fake-mysqld.ts';

const HEADER = Buffer.from('PROXY TCP4 203.0.113.7 192.0.2.1 51000 3306\r\n');
const FROM_HERE = { headersFrom: ['127.0.0.0/8'] };

/** Another address of this machine's loopback network. */
const from = (port: number, localAddress: string): Client =>
  new Client(port, connect({ port, host: '127.0.0.1', localAddress, noDelay: true, allowHalfOpen: true }));

it('the second number of the read-write port leads to the master, shares its limits, and closes with it', async () => {
  await using backend = await FakeBackend.start();
  const extraRw = await freePort();
  await using proxy = await TestWorker.start(
    { connectionsMax: 1 },
    { listen: { host: '127.0.0.1', rw: 0, ro: 0, extraRw } },
  );
  proxy.master(1, backend.port, 1);
  using first = new Client(extraRw);
  await first.read(GREETING.length);
  using second = proxy.rw();
  await second.end();
  expect(second.error).toMatchObject({ errno: 1040 });
  await proxy.worker.close();
  await expect(once(connect(extraRw, '127.0.0.1'), 'connect')).rejects.toThrow(/ECONNREFUSED/);
});

describe('connections of one address', () => {
  it('are limited, while other addresses are still served', async () => {
    await using backend = await FakeBackend.start();
    await using proxy = await TestWorker.start({ addressConnectionsMax: 2 });
    proxy.master(1, backend.port, 1);
    const { rw } = proxy.worker.ports;
    const served = [from(rw, '127.0.0.2'), from(rw, '127.0.0.2'), from(rw, '127.0.0.3')];
    for (const client of served) await client.read(GREETING.length);
    using third = from(rw, '127.0.0.2');
    await third.end();
    expect(third.error).toMatchObject({
      sequence: 0,
      errno: 1040,
      text: 'phxsql: too many connections from 127.0.0.2 (max_connections_per_address = 2 on this port)',
    });
    served[0]?.[Symbol.dispose]();
    await until(() => proxy.worker.stats.rw.connections === 2, 'a place');
    using fourth = from(rw, '127.0.0.2');
    await fourth.read(GREETING.length);
    for (const client of served) client[Symbol.dispose]();
  });

  it.each(['rw', 'split'] as const)('%s: do not fill the port without a login', async (port) => {
    await using mysqld = await FakeMysqld.start('first');
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, connectionsMax: 100 }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({ connectionsMax: 100 }, { split });
    proxy.master(1, mysqld.port, 1);
    const at = proxy.worker.ports[port];
    const crowd = Array.from({ length: 100 }, () => from(at, '127.0.0.2'));
    await until(() => proxy.worker.stats[port]?.connections === 100, 'a full port');
    using one = from(at, '127.0.0.3');
    using other = from(at, '127.0.0.3');
    await until(() => one.received.length > 0 && other.received.length > 0, 'two greetings');
    expect([one.received[4], other.received[4]]).toEqual([10, 10]);
    // Its own it does not push out.
    using next = from(at, '127.0.0.2');
    await next.end();
    expect(next.error.text).toBe('phxsql: too many connections (max_connections = 100 on this port)');
    for (const client of crowd) client[Symbol.dispose]();
  });

  it('may have only so many logins in progress, and the next one waits without delaying other addresses', async () => {
    await using backend = await FakeBackend.start((socket) => socket.on('data', () => socket.write(OK)));
    await using proxy = await TestWorker.start({ addressLoginsMax: 2, writeWaitMs: 60_000 });
    proxy.master(1, backend.port, 1);
    proxy.replicas({ node: 2, port: backend.port });
    const { rw, ro } = proxy.worker.ports;
    const silent = [from(rw, PASSED_THROUGH), from(ro, PASSED_THROUGH)];
    for (const client of silent) await client.read(GREETING.length);
    const waiting = [from(rw, PASSED_THROUGH), from(rw, PASSED_THROUGH), from(rw, PASSED_THROUGH)];
    await until(() => proxy.worker.stats.rw.waiting === 3, 'three to wait');
    using other = from(rw, '127.0.0.3');
    await other.read(GREETING.length);
    expect(backend.sockets.size).toBe(3);
    // One logs in, one leaves: two places. Who gets one and logs in leaves it to the third.
    silent[0]?.socket.write(LOGIN);
    silent[1]?.[Symbol.dispose]();
    await waiting[0]?.read(GREETING.length);
    await waiting[1]?.read(GREETING.length);
    expect(proxy.worker.stats.rw.waiting).toBe(1);
    waiting[1]?.socket.write(LOGIN);
    await waiting[2]?.read(GREETING.length);
    for (const client of [...silent, ...waiting]) client[Symbol.dispose]();
  });

  it.each(['rw', 'split'] as const)('%s: who waits for its turn in vain is told why', async (port) => {
    await using mysqld = await FakeMysqld.start('first');
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: 300 }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({ addressLoginsMax: 1, writeWaitMs: 300 }, { split });
    proxy.master(1, mysqld.port, 1);
    using silent = new Client(proxy.worker.ports[port]);
    await until(() => silent.received.length > 0, 'a greeting');
    using next = new Client(proxy.worker.ports[port]);
    await next.end();
    expect(next.error).toMatchObject({
      errno: 1040,
      text: 'phxsql: 1 connections from 127.0.0.1 have not logged in yet (max_logins_per_address)',
    });
  });

  it.each(['rw', 'split'] as const)('%s: a client waits for as long as logins ahead of it succeed', async (port) => {
    await using mysqld = await FakeMysqld.start('first');
    const writeWaitMs = 2500;
    const times = { writeWaitMs, handshakeMs: writeWaitMs };
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, ...times }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({ addressLoginsMax: 1, ...times }, { split });
    proxy.master(1, mysqld.port, 1);
    // Each client is slow to answer its greeting, so the last one waits twice as long as the limits.
    const slowly = () => {
      const socket = connect(proxy.worker.ports[port], '127.0.0.1');
      const write = socket.write.bind(socket);
      socket.write = (bytes) => Boolean(setTimeout(() => write(bytes), writeWaitMs / 10));
      return createConnection({ stream: socket, user: 'app', password: 'secret', connectTimeout: 50_000 });
    };
    const connections = await Promise.all(Array.from({ length: 20 }, slowly));
    expect(proxy.worker.stats[port]?.connections).toBe(20);
    for (const connection of connections) connection.destroy();
  });

  it('keep their places in the queue when the view changes', async () => {
    await using mysqld = await FakeMysqld.start('first');
    const patient = { writeWaitMs: 60_000, handshakeMs: 60_000 };
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, ...patient }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({ addressLoginsMax: 1, ...patient }, { split });
    proxy.master(1, mysqld.port, 1);
    using holder = proxy.rw();
    await holder.read(5);
    using first = proxy.rw();
    await until(() => proxy.worker.stats.rw.waiting === 1, 'the first to wait');
    using second = new Client(proxy.worker.ports.split);
    await until(() => proxy.worker.stats.split?.connections === 1, 'the second to wait');
    proxy.master(1, mysqld.port, 1);
    holder.socket.end();
    await first.read(5);
    expect(second.received.length).toBe(0);
  });

  it('count as logins in progress within TLS until the server has answered more often than a login needs', async () => {
    const request = Buffer.from(LOGIN);
    request.writeUInt32LE((request.readUInt32LE(4) | CAPABILITY.SSL) >>> 0, 4);
    await using backend = await FakeBackend.start((socket) =>
      socket.on('data', (chunk: Buffer) => socket.write(chunk)),
    );
    await using proxy = await TestWorker.start({ addressLoginsMax: 1 });
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    await client.read(GREETING.length);
    using next = proxy.rw();
    for (let answers = 1; answers <= 6; answers += 1) {
      expect(next.received.length).toBe(0);
      client.socket.write(request);
      await client.read(GREETING.length + answers * request.length);
    }
    await next.read(GREETING.length);
  });

  it('count as logged in within TLS after a silence, if mysqld cannot be asked', async () => {
    const request = Buffer.from(LOGIN);
    request.writeUInt32LE((request.readUInt32LE(4) | CAPABILITY.SSL) >>> 0, 4);
    await using backend = await FakeBackend.start((socket) =>
      socket.on('data', (chunk: Buffer) => socket.write(chunk)),
    );
    await using proxy = await TestWorker.start({ addressLoginsMax: 1, unseenLoginMs: 100, handshakeMs: 600_000 });
    proxy.master(1, backend.port, 1);
    const pool = [proxy.rw(), proxy.rw(), proxy.rw()];
    for (const client of pool) {
      await client.read(GREETING.length);
      for (let answers = 1; answers <= 2; answers += 1) {
        client.socket.write(request);
        await client.read(GREETING.length + answers * request.length);
      }
    }
    expect(proxy.worker.stats.rw.sessions).toEqual({ 1: 3 });
    for (const client of pool) client[Symbol.dispose]();
  });

  it('are closed after handshake_ms if they ask for TLS and then send nothing', async () => {
    const request = Buffer.from(LOGIN);
    request.writeUInt32LE((request.readUInt32LE(4) | CAPABILITY.SSL) >>> 0, 4);
    // As mysqld: the first answer is to the client's hello, which does not come.
    await using backend = await FakeBackend.start();
    const handshakeMs = 2500;
    await using proxy = await TestWorker.start({ addressLoginsMax: 1, handshakeMs, writeWaitMs: 10_000 });
    proxy.master(1, backend.port, 1);
    const began = performance.now();
    using silent = proxy.rw();
    await silent.read(GREETING.length);
    silent.socket.write(request);
    using next = proxy.rw();
    await next.read(GREETING.length);
    expect(performance.now() - began).toBeGreaterThan(handshakeMs - 10);
    await silent.end();
    expect(backend.sockets.size).toBe(1);
  });

  it("are counted by the client's address behind a load balancer", async () => {
    await using backend = await FakeBackend.start();
    await using proxy = await TestWorker.start({ addressConnectionsMax: 1 }, FROM_HERE);
    proxy.master(1, backend.port, 1);
    const clients = ['203.0.113.7', '203.0.113.8', '203.0.113.7'].map((address) => {
      const client = proxy.rw();
      client.socket.write(encodeProxyHeader({ address, port: 51000 }, { address: '192.0.2.1', port: 3306 }));
      return client;
    });
    await until(() => clients.some((client) => client.ended), 'one to be refused');
    const refused = clients.filter((client) => client.ended);
    expect(refused.map((client) => client.error.text)).toEqual([expect.stringContaining('from 203.0.113.7 (')]);
    await until(() => clients.filter((client) => client.received.equals(GREETING)).length === 2, 'the others');
    for (const client of clients) client[Symbol.dispose]();
  });
});

describe.each(['rw', 'ro', 'split'] as const)('allow_from on port %s', (port) => {
  async function start(mysqld: FakeMysqld, allowFrom: readonly string[], headersFrom: readonly string[] = []) {
    const limits = { ...DEFAULT_PROXY_LIMITS, ...DEFAULT_SPLIT_LIMITS, allowFrom };
    const split = { limits, settings: DEFAULT_SPLIT_SETTINGS };
    const proxy = await TestWorker.start({}, { limits, split, headersFrom });
    proxy.master(1, mysqld.port, 1);
    proxy.replicas({ node: 2, port: mysqld.port });
    return { proxy, limits };
  }
  const isGreeted = async (client: Client): Promise<boolean> => (await client.read(5))[4] === 10;

  it('refuses other addresses before a server is contacted, and follows a reload', async () => {
    await using mysqld = await FakeMysqld.start('first');
    const started = await start(mysqld, ['127.0.1.0/24', '127.0.0.3']);
    await using proxy = started.proxy;
    using refused = from(proxy.worker.ports[port], '127.0.0.2');
    await refused.end();
    expect(refused.error).toEqual({
      sequence: 0,
      errno: 1130,
      text: "phxsql: host '127.0.0.2' is not allowed to connect (see [proxy] allow_from)",
    });
    expect(mysqld.sessions).toBe(0);
    for (const address of ['127.0.0.3', '127.0.1.9']) {
      using allowed = from(proxy.worker.ports[port], address);
      expect(await isGreeted(allowed)).toBe(true);
    }
    started.limits.allowFrom = ['127.0.0.2'];
    using nowAllowed = from(proxy.worker.ports[port], '127.0.0.2');
    using nowRefused = from(proxy.worker.ports[port], '127.0.0.3');
    expect([await isGreeted(nowAllowed), await isGreeted(nowRefused)]).toEqual([true, false]);
  });

  it('judges the address in a PROXY header instead of the address of the load balancer', async () => {
    await using mysqld = await FakeMysqld.start('first');
    await using proxy = (await start(mysqld, ['203.0.113.7', '127.0.0.3'], ['127.0.0.0/8'])).proxy;
    using allowed = from(proxy.worker.ports[port], '127.0.0.2');
    allowed.socket.write(HEADER);
    using refused = from(proxy.worker.ports[port], '127.0.0.3');
    refused.socket.write('PROXY TCP4 203.0.113.8 192.0.2.1 51000 3306\r\n');
    expect([await isGreeted(allowed), await isGreeted(refused)]).toEqual([true, false]);
  });
});

describe('PROXY header', () => {
  it('is removed, however it is split into chunks, and what follows goes to the server', async () => {
    const seen: Buffer[] = [];
    await using backend = await FakeBackend.start((socket) => socket.on('data', (chunk: Buffer) => seen.push(chunk)));
    await using proxy = await TestWorker.start({}, FROM_HERE);
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    client.socket.write(HEADER.subarray(0, 7));
    await until(() => proxy.worker.stats.rw.connections === 1, 'the connection');
    expect(backend.sockets.size).toBe(0);
    client.socket.write(Buffer.concat([HEADER.subarray(7), LOGIN.subarray(0, 5)]));
    await client.read(GREETING.length);
    client.socket.write(LOGIN.subarray(5));
    await until(() => Buffer.concat(seen).equals(LOGIN), 'the login');
  });

  it('is not accepted from an address that is not listed', async () => {
    const seen: Buffer[] = [];
    await using backend = await FakeBackend.start((socket) => socket.on('data', (chunk: Buffer) => seen.push(chunk)));
    await using proxy = await TestWorker.start({}, { headersFrom: ['192.0.2.0/24'] });
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    await client.read(GREETING.length); // without waiting for a header
    client.socket.write(HEADER);
    await until(() => Buffer.concat(seen).equals(HEADER), 'it, unread, at the server'); // mysqld says: packets out of order
  });

  it.each([
    ['sends something else', LOGIN, 'the first bytes are no PROXY header'],
    ['sends nothing', Buffer.alloc(0), 'none within handshake_ms = 200'],
    ['sends half of one', HEADER.subarray(0, 12), 'none within handshake_ms = 200'],
  ])('a listed address that %s is told so, and no server is asked', async (_, bytes, reason) => {
    await using backend = await FakeBackend.start();
    await using proxy = await TestWorker.start({ handshakeMs: 200 }, FROM_HERE);
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    if (bytes.length > 0) client.socket.write(bytes);
    await client.end();
    expect(client.error).toMatchObject({
      sequence: 0,
      errno: 1043,
      text: `phxsql: 127.0.0.1 is listed in proxy_protocol_from, and its PROXY header is missing: ${reason}`,
    });
    expect(proxy.worker.stats.rw).toMatchObject({ connections: 0, refused: 1 });
    expect(backend.sockets.size).toBe(0);
  });

  it('is not awaited any longer once a listed address has closed its connection', async () => {
    await using proxy = await TestWorker.start({}, FROM_HERE);
    for (const close of [
      (client: Client) => client.socket.end(),
      (client: Client) => client.socket.resetAndDestroy(),
    ]) {
      using client = proxy.rw();
      client.socket.write(HEADER.subarray(0, 10));
      await until(() => proxy.worker.stats.rw.connections === 1, 'the connection');
      close(client);
      await until(() => proxy.worker.stats.rw.connections === 0, 'it to be forgotten');
    }
  });

  it("is sent to a server that takes it before the client's first byte", async () => {
    const seen: Buffer[] = [];
    await using backend = await FakeBackend.start((socket) => socket.on('data', (chunk: Buffer) => seen.push(chunk)));
    await using proxy = await TestWorker.start({}, { ...FROM_HERE, sendsHeader: true });
    proxy.master(1, backend.port, 1);
    proxy.set({ master: { node: 1, host: 'localhost', port: backend.port } }); // a name, as 'init --hosts' writes it
    using client = proxy.rw();
    client.socket.write(HEADER);
    await client.read(GREETING.length);
    client.socket.write(LOGIN);
    await until(() => Buffer.concat(seen).length === 28 + LOGIN.length, 'header and login');
    const all = Buffer.concat(seen);
    expect(parseProxyHeader(all)).toEqual({
      kind: 'header',
      length: 28,
      source: { address: '203.0.113.7', port: 51000 },
    });
    expect(all.subarray(28)).toEqual(LOGIN);
  });

  it.each(['rw', 'split'] as const)(
    '%s: of a client on loopback it is told nothing, which it would refuse',
    async (port) => {
      const seen: Buffer[] = [];
      await using backend = await FakeBackend.start((socket) => socket.on('data', (chunk: Buffer) => seen.push(chunk)));
      const split = { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS };
      await using proxy = await TestWorker.start({}, { sendsHeader: true, split });
      proxy.master(1, backend.port, 1);
      using _client = new Client(proxy.worker.ports[port]);
      await until(() => Buffer.concat(seen).length >= 16, 'a header');
      const all = Buffer.concat(seen).subarray(0, 16);
      expect(parseProxyHeader(all)).toEqual({ kind: 'header', length: 16, source: null });
    },
  );
});

describe.each(['rw', 'split'] as const)('a client that hangs up on port %s', (port) => {
  it('is forgotten at once, whether it waits for a slot or for a master', async () => {
    await using mysqld = await FakeMysqld.start('first');
    const patient = { writeWaitMs: 3_600_000, handshakeMs: 3_600_000 };
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, ...patient }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start({ ...patient, addressLoginsMax: 1 }, { split });
    const connections = (count: number): Promise<void> =>
      until(() => proxy.worker.stats[port]?.connections === count, `${count} connections`);
    using withoutMaster = new Client(proxy.worker.ports[port]);
    await connections(1);
    withoutMaster.socket.end();
    await connections(0);
    proxy.master(1, mysqld.port, 1);
    using holder = new Client(proxy.worker.ports[port]);
    await holder.read(5);
    using waiter = new Client(proxy.worker.ports[port]);
    await connections(2);
    waiter.socket.end();
    await connections(1);
    holder.socket.end();
    using next = new Client(proxy.worker.ports[port]);
    expect((await next.read(5))[4]).toBe(10);
  });
});

describe.each(['rw', 'ro', 'split'] as const)('port %s of a removed node', (port) => {
  it('refuses its waiting and its new clients at once', async () => {
    const patient = { writeWaitMs: 3_600_000, readWaitMs: 3_600_000, handshakeMs: 3_600_000 };
    const split = { limits: { ...DEFAULT_SPLIT_LIMITS, ...patient }, settings: DEFAULT_SPLIT_SETTINGS };
    await using proxy = await TestWorker.start(patient, { split });
    using waiting = new Client(proxy.worker.ports[port]);
    await until(() => proxy.worker.stats[port]?.connections === 1, 'the first client');
    proxy.set({ closed: 'this node was removed from the cluster' });
    using later = new Client(proxy.worker.ports[port]);
    for (const client of [waiting, later]) {
      await client.end();
      expect(client.error).toMatchObject({ errno: 1053, text: 'phxsql: this node was removed from the cluster' });
    }
  });
});

describe('the login', () => {
  it.each([
    ['nothing', []],
    ['half a packet', [LOGIN.subarray(0, 20)]],
    ['half a header', [LOGIN.subarray(0, 2)]],
    ['a packet that claims 16 MiB', [Buffer.from([0xff, 0xff, 0xff, 1]), Buffer.alloc(1000)]],
    ['HTTP', [Buffer.from('GET / HTTP/1.1\r\n\r\n')]],
    ['a login that is not answered', [LOGIN]],
  ] as const)('a client that sends %s is told when it took too long', async (what, pieces) => {
    await using backend = await FakeBackend.start((socket) => socket.on('data', () => {}));
    await using proxy = await TestWorker.start({ handshakeMs: 200 });
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    await client.read(GREETING.length);
    client.received = Buffer.alloc(0);
    for (const piece of pieces) client.socket.write(piece);
    await client.end();
    const opaque = what === 'HTTP' || what.startsWith('a packet');
    if (!opaque) {
      expect(client.received[3]).toBe(2);
      expect(parseErr(client.received.subarray(4))).toEqual({
        errno: 1159,
        sqlState: '08S01',
        message: 'phxsql: not logged in within handshake_ms = 200',
      });
    }
    await until(() => backend.sockets.size === 0 && proxy.worker.stats.rw.connections === 0, 'both sides to be gone');
  });

  it('times out without harming other clients, even if a refused client goes on sending', async () => {
    await using backend = await FakeBackend.start((socket) => socket.on('data', () => socket.end(OK)));
    await using proxy = await TestWorker.start({ handshakeMs: 100 });
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    client.socket.removeAllListeners('end'); // it does not close when we do
    await client.read(GREETING.length);
    client.socket.write(LOGIN.subarray(0, 20)); // no login yet, and the server closes
    const sending = setInterval(() => client.socket.write('x'), 2);
    await until(() => backend.sockets.size === 0, 'the server to close');
    using slow = proxy.rw(); // which came later, and has its time-out behind the other's
    await slow.end();
    clearInterval(sending);
    using other = proxy.rw();
    await other.read(GREETING.length);
  });

  it('has no timeout any more once it has succeeded', async () => {
    await using backend = await FakeBackend.start((socket) => {
      socket.on('data', (chunk: Buffer) =>
        socket.write(chunk.equals(LOGIN) ? OK : encodePacket(Buffer.from('answer'), 1)),
      );
    });
    await using proxy = await TestWorker.start({ handshakeMs: 100 });
    proxy.master(1, backend.port, 1);
    using client = proxy.rw();
    await client.read(GREETING.length);
    client.socket.write(LOGIN);
    await client.read(GREETING.length + OK.length);
    using slow = proxy.rw(); // which came later, and has its time-out before us
    await slow.end();
    client.socket.write(encodePacket(Buffer.from('\x03select 1'), 0));
    await client.read(GREETING.length + OK.length + 10);
  });
});
