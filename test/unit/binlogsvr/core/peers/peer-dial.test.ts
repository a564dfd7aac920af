// Tests the streams that a node dials itself. Node 2 is played on a loopback port of the test's own.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { toWire, type WireFrame, type WireHello } from '../../../../../binlogsvr/core/peers/peer-codec.ts';
import { acceptPeer, readBytes } from '../../../../../binlogsvr/core/peers/peer-dial.ts';
import { SECURITY, startPeers, wireHello } from './peers-world.ts';

const QUERY = { kind: 'query', id: 9 } as const;
const SOON = { interval: 2, timeout: 50_000 };

/** Starts node 1 with a node 2 that answers each dial's first hello with `hello` and a query. */
async function dialling(hello: WireHello, security = SECURITY) {
  const heard: WireFrame[] = [];
  const sockets: Socket[] = [];
  const answer = async (socket: Socket): Promise<void> => {
    await readBytes(socket, 1);
    const { call } = await acceptPeer(socket, security);
    let frames = 0;
    call.on('error', () => {});
    // What comes before the hello must never be delivered.
    call.write({ messages: [toWire({ ...QUERY, id: 1 })] }, () => {});
    call.on('data', (frame) => {
      heard.push(frame);
      if (++frames === 1) call.write({ hello, messages: [toWire(QUERY)] }, () => {});
    });
  };
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => {}));
    answer(socket).catch(() => socket.destroy());
  }).listen(0, '127.0.0.1');
  const dropAll = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    server.close();
    dropAll();
  });
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return { heard, dropAll, ...startPeers({ nodes: [{ id: nodeId(2), host: '127.0.0.1', rpc: port }] }) };
}

async function connectedToTwo() {
  const world = await dialling(wireHello(2));
  await expect.poll(() => world.handler.onMessage.mock.calls[0], SOON).toEqual([2, 'store 2', QUERY]);
  return world;
}

test.each([
  ['is another node', wireHello(3), SECURITY, 'node 3 answers at the address of node 2'],
  ['belongs to another cluster', wireHello(2, { cluster: 'theirs' }), SECURITY, 'belongs to cluster theirs'],
  ['refuses this node', wireHello(2, { refused: 'no' }), SECURITY, 'node 2 refuses this node: no'],
  ['has another secret', wireHello(2), { ...SECURITY, clusterSecret: 'another' }, 'secret'],
])('Whoever answers a dial is not heard if it %s.', async (_, hello, security, reason) => {
  const { peers, handler, connected } = await dialling(hello, security);
  await expect.poll(() => peers.peers()[0]?.reason, SOON).toContain(reason);
  expect([handler.onPeerUp.mock.calls, handler.onMessage.mock.calls, connected()]).toEqual([[], [], []]);
});

test('A peer is up for as long as one of its two streams is, and both carry a new hello.', async () => {
  const { peers, handler, heard, call, connected, dropAll } = await connectedToTwo();
  call(wireHello(2)).emit('close');
  expect([handler.onPeerDown.mock.calls, connected()]).toEqual([[], [2]]);

  const caller = call(wireHello(2));
  peers.announce();
  await expect.poll(() => heard.filter(({ hello }) => hello).length, SOON).toBeGreaterThan(1);
  expect(caller.frames).toHaveLength(2);

  // The next hello shows that the end of the dialled stream was noticed.
  const ups = handler.onPeerUp.mock.calls.length;
  dropAll();
  await expect.poll(() => handler.onPeerUp.mock.calls.length, SOON).toBeGreaterThan(ups);
  expect([handler.onPeerDown.mock.calls, caller.isOpen]).toEqual([[], true]);
});

test('The end of the only stream is reported, and a configured peer is dialled again.', async () => {
  const { handler, dropAll } = await connectedToTwo();
  dropAll();
  await expect.poll(() => handler.onPeerDown.mock.calls[0], SOON).toEqual([2]);
  await expect.poll(() => handler.onPeerUp.mock.calls.length, SOON).toBeGreaterThan(1);
});

test("A new process of a peer ends the former one's stream, whichever side had dialled it.", async () => {
  const { handler, call, connected } = await connectedToTwo();
  call(wireHello(2, { incarnation: 2 })).emit('close');
  expect([handler.onPeerDown.mock.calls, connected()]).toEqual([[[2]], []]);

  const former = call(wireHello(2, { incarnation: 3 }));
  await expect.poll(() => former.isOpen, SOON).toBe(false);
  expect(connected()).toEqual([2]);
});

test('A read takes just the bytes that it asked for, and fails if fewer come.', async () => {
  const socket = new PassThrough();
  const read = (count: number) => readBytes(socket as never, count);
  const first = read(3);
  socket.write('ab');
  await new Promise(setImmediate);
  socket.end('cde');
  expect(`${await first}`).toBe('abc');
  await expect(read(3)).rejects.toThrow('closed');
});
