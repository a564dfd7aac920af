// Tests whom the transport admits, and under which name it delivers what they send.

import { describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { fromWire, helloFromWire, toWire, type WireHello } from '../../../../../binlogsvr/core/peers/peer-codec.ts';
import { SEND_QUEUE_BYTES_MAX } from '../../../../../binlogsvr/core/peers/peer-stream.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { at } from '../paxos/paxos-script.ts';
import { helloOf } from './hellos.ts';
import { startPeers, wireHello } from './peers-world.ts';

const QUERY = { kind: 'query', id: 9 } as const;
const ASKS = { messages: [toWire(QUERY)] };
const storeOf = (node: number, storeId = `store ${node}`) => ({ node: nodeId(node), storeId });

/** Returns a transport whose log names node 2 as a member. */
function withMember(more: Parameters<typeof startPeers>[0] = {}) {
  const world = startPeers(more);
  const first = world.call(wireHello(2));
  world.peers.roster({ members: [storeOf(1), storeOf(2)], removed: [] });
  first.emit('close');
  for (const spy of Object.values(world.handler)) spy.mockClear();
  return world;
}

/** Runs `act`, and then the timers that it has set for the next `ms`. No other code meets the fake timers. */
function andPass(ms: number, act: () => void): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  try {
    act();
    vi.advanceTimersByTime(ms);
  } finally {
    vi.useRealTimers();
  }
}

describe.each([
  ['A member', 2],
  ['A stranger', 3],
])('%s', (_, node) => {
  test('is heard under its own name and store, and only after its hello.', () => {
    const { handler, call, connected } = withMember();
    const caller = call(null, node).say(ASKS);
    expect([caller.frames, connected()]).toEqual([[], []]);
    caller.say({ hello: wireHello(node) }).say({ messages: [{}, toWire(QUERY)] });
    expect(caller.hello).toMatchObject({ node: 1, cluster: 'ours', refused: '' });
    expect(handler.onPeerUp.mock.calls).toEqual([[helloOf(node)]]);
    expect(handler.onMessage.mock.calls).toEqual([[node, `store ${node}`, QUERY]]);
    expect(handler.admit.mock.calls.some(([, isStranger]) => isStranger)).toBe(node === 3);
    expect(connected()).toEqual([node]);
    caller.emit('close');
    expect([handler.onPeerDown.mock.calls, connected()]).toEqual([[[node]], []]);
  });

  const REFUSED: [string, Partial<WireHello>, string][] = [
    ['another protocol', { protocol: '2' }, 'speaks protocol 2'],
    ['another cluster', { cluster: 'theirs' }, 'belongs to cluster theirs'],
    ['other settings', { checksum: Buffer.alloc(32, 2) }, 'differs in settings'],
    ["another node's certificate", { node: 4 }, `with the certificate of node ${node}`],
    ['a store that the log does not admit', { storeId: 'bad' }, 'not admitted'],
  ];

  test.each(REFUSED)('with %s is refused and never heard, at its first hello or a later one.', (_, fault, reason) => {
    for (const isLater of [false, true]) {
      const { peers, handler, call, connected } = withMember();
      handler.admit.mockImplementation(({ storeId }) => (storeId === 'bad' ? 'not admitted' : null));
      const caller = call(isLater ? wireHello(node) : null, node);
      caller.say({ hello: wireHello(node, fault), ...ASKS });
      caller.say({ hello: wireHello(node), ...ASKS });
      expect(caller.hello?.refused).toContain(reason);
      expect([caller.isOpen, connected(), peers.peers().map((peer) => peer.node)]).toEqual([false, [], [2]]);
      expect(handler.onPeerUp).toHaveBeenCalledTimes(Number(isLater));
      expect(handler.onPeerDown).toHaveBeenCalledTimes(Number(isLater));
      expect([handler.onPeerChanged.mock.calls, handler.onMessage.mock.calls]).toEqual([[], []]);
    }
  });
});

test("A caller with this node's own id is refused, although the log and the configuration name that id.", () => {
  // No socket can be opened to this port.
  const address = { host: '127.0.0.1', rpc: -1 };
  const { peers, handler, call } = withMember({ nodes: [{ id: nodeId(1), ...address }] });
  peers.roster({ members: [{ ...storeOf(1), address }], removed: [] });
  expect(call(wireHello(1)).say(ASKS).hello?.refused).toContain("this node's own");
  expect([handler.onPeerUp.mock.calls, handler.onMessage.mock.calls]).toEqual([[], []]);
});

test('A stream cannot go on under the name of another node.', () => {
  const { handler, call, connected } = withMember();
  call(wireHello(2)).say({ hello: wireHello(3), ...ASKS });
  expect([handler.onMessage.mock.calls, connected()]).toEqual([[], []]);
});

test('A stranger that the log turns away is refused, even if a member with that hello would be admitted.', () => {
  const { handler, call, connected } = withMember();
  handler.admit.mockImplementation((_, isStranger) => (isStranger ? 'unknown here' : null));
  expect([2, 3].map((node) => call(wireHello(node)).hello?.refused)).toEqual(['', 'unknown here']);
  expect(connected()).toEqual([2]);
});

test('A refused call leaves the stream of the admitted process alone.', () => {
  const { handler, call, connected } = withMember();
  const admitted = call(wireHello(2));
  handler.admit.mockReturnValueOnce('a second process');
  call(wireHello(2, { storeId: 'copy', incarnation: 2 })).say(ASKS);
  admitted.say(ASKS);
  expect(handler.onMessage.mock.calls).toEqual([[2, 'store 2', QUERY]]);
  expect([handler.onPeerDown.mock.calls, connected()]).toEqual([[], [2]]);
});

test('A newer stream silences the older one, and a changed hello is passed on as a change.', () => {
  const { handler, call, connected } = withMember();
  const older = call(wireHello(2));
  const newer = call(wireHello(2, { storeId: 'new' }));
  newer.say({ hello: wireHello(2, { storeId: 'new', durableSeq: 4 }) });
  for (const caller of [older, newer]) caller.say(ASKS);
  expect([older.isOpen, newer.isOpen, newer.frames.length, connected()]).toEqual([false, true, 1, [2]]);
  expect(handler.onMessage.mock.calls).toEqual([[2, 'new', QUERY]]);
  expect(handler.onPeerUp.mock.calls.map(([{ storeId }]) => storeId)).toEqual(['store 2', 'new']);
  expect(handler.onPeerChanged.mock.calls).toEqual([[helloOf(2, { storeId: 'new', durableSeq: 4 })]]);
  expect(handler.onPeerDown).not.toHaveBeenCalled();
});

test('A damaged message ends its stream, and nothing behind it is delivered.', () => {
  const { handler, call, connected } = withMember();
  const damaged = { accept: { ballot: 1, chosenUpTo: 0, entries: [], crc: 1 } };
  const caller = call(wireHello(2)).say({ messages: [toWire(QUERY), damaged, toWire(QUERY)] });
  expect([handler.onMessage.mock.calls.length, caller.isOpen, connected()]).toEqual([1, false, []]);
});

const stores = [storeOf(1), storeOf(2)];
const runs = { build: '1', mysql: '9.7.4' };

test.each<Partial<PeerHello>>([
  {},
  { durableSeq: 6, chosenUpTo: 7, incarnation: 8, empty: true },
  { lives: [{ incarnation: 4, firstSeq: 5 }] },
  { founders: stores },
  { founded: true },
  { members: stores },
  { leaseAge: { epoch: 1, renewal: 2, incarnation: 3, ageMs: 4 } },
  { runs },
  ...['unreadable', 'damaged', 'unlogged'].map((flag) => ({ runs: { ...runs, [flag]: true } })),
  { runs: { ...runs, replays: { id: 1, position: 2 } } },
  { logVersion: 5 },
  { joins: { host: 'joins', rpc: 1 } },
  { address: { host: 'address', rpc: 2 } },
  { lineages: [{ id: 'h', since: 1, marks: [{ instance: 1, digest: 2 }], index: 3 }] },
  { extent: { transactions: 8, lastCommitAt: 9 } },
  { hasMoved: true },
])('A hello with %j is announced with nothing more and nothing less.', (fields) => {
  const { peers, handler, call } = withMember();
  const caller = call(wireHello(2));
  handler.hello.mockReturnValue(helloOf(1, fields));
  peers.announce();
  expect(caller.frames).toHaveLength(2);
  expect(caller.hello).toMatchObject({ refused: '', confirmed: 0, removed: false, twin: false });
  expect(helloFromWire(caller.hello!)).toStrictEqual(helloOf(1, fields));
});

test.each([{}, { seen: { seq: 11, incarnation: 12 } }, { removed: true }, { twin: true }])(
  'A refusal with %j arrives with nothing more and nothing less, and counts only within the cluster.',
  (fields) => {
    const refusal = { seen: null, removed: false, twin: false, ...fields };
    const refuser = withMember();
    refuser.handler.admit.mockReturnValue('no');
    refuser.handler.refusalOf.mockReturnValue(refusal);
    const { hello } = refuser.call(wireHello(2));
    expect(refuser.handler.refusalOf.mock.calls).toEqual([[helloOf(2)]]);

    const { handler, call, connected } = withMember();
    for (const cluster of ['theirs', 'ours']) {
      expect(call(wireHello(2)).say({ hello: { ...hello!, node: 2, cluster }, ...ASKS }).isOpen).toBe(false);
    }
    expect(handler.onRefused.mock.calls).toEqual([[helloOf(2, { storeId: 'store 1' }), refusal]]);
    expect([handler.onMessage.mock.calls, connected()]).toEqual([[], []]);
  },
);

test('At most eight nodes that are not members are connected, and each that leaves or joins makes room.', () => {
  const { peers, call } = withMember();
  const callers = [3, 4, 5, 6, 7, 8, 9, 10, 11].map((node) => call(wireHello(node)));
  expect(callers.map(({ isOpen }) => isOpen)).toEqual([...Array(8).fill(true), false]);
  callers[0]!.emit('close');
  peers.roster({ members: [storeOf(2), storeOf(4)], removed: [] });
  expect([11, 12, 13].map((node) => call(wireHello(node)).isOpen)).toEqual([true, true, false]);
});

test('A removed store is disconnected after a second, and no other store is.', () => {
  const { peers, handler, call, connected } = startPeers();
  const [removedCaller] = [2, 3, 4, 5, 6].map((node) => call(wireHello(node)));
  handler.refusalOf.mockReturnValue({ seen: null, removed: true, twin: false });
  // Node 3 has come back with a new store, node 4 is added again in time, and node 5 is still waiting to join.
  const removed = [storeOf(2), storeOf(3, 'former'), storeOf(4), storeOf(7, 'store 5')];
  andPass(1000, () => {
    for (const members of [[6], [6], [4, 6]]) peers.roster({ members: members.map((node) => storeOf(node)), removed });
    expect(connected()).toEqual([2, 3, 4, 5, 6]);
  });
  expect(peers.peers().map(({ node }) => node)).toEqual([3, 4, 5, 6]);
  expect(removedCaller!.say(ASKS)).toMatchObject({ isOpen: false, hello: { removed: true } });
  expect([handler.onPeerDown.mock.calls, handler.onMessage.mock.calls]).toEqual([[[2]], []]);
});

test('A caller that says no hello is dropped, and one that does is kept.', () => {
  const { call } = withMember();
  const callers: ReturnType<typeof call>[] = [];
  andPass(4000, () => callers.push(call(null), call(wireHello(2))));
  expect(callers.map(({ isOpen }) => isOpen)).toEqual([false, true]);
});

test('After the transport has closed, no stream is left and none is admitted.', async () => {
  const { peers, handler, call } = withMember();
  const callers = [call(wireHello(2)), call(null)];
  await peers.close();
  callers.push(call(null));
  for (const caller of callers) expect(caller.say({ hello: wireHello(2), ...ASKS }).isOpen).toBe(false);
  expect([handler.onPeerUp.mock.calls.length, handler.onMessage.mock.calls]).toEqual([1, []]);
});

test('A caller that leaves before its hello is not remembered.', async () => {
  const { peers, call } = withMember();
  const caller = call(null);
  caller.emit('close');
  const end = vi.spyOn(caller, 'end');
  await peers.close();
  expect(end).not.toHaveBeenCalled();
});

test('Only a limited number of the reasons for which a peer was refused is remembered.', () => {
  const warn = vi.fn();
  const { call } = withMember({ log: { ...silentLogger, warn } });
  const warningsFor = (cluster: number): number => {
    warn.mockClear();
    call(wireHello(2, { cluster: `${cluster}` }));
    return warn.mock.calls.length;
  };
  expect([0, 0].map(warningsFor)).toEqual([1, 0]);
  for (let cluster = 1; cluster <= 16; cluster += 1) warningsFor(cluster);
  expect(warningsFor(0)).toBe(1);
});

test('A message goes to its receiver alone, small ones go first, and bulk has the lower limit.', async () => {
  const { peers, call } = withMember();
  const [two, three] = [2, 3].map((node) => call(wireHello(node)));
  const piece = (bytes: number) =>
    ({ kind: 'snapshot', index: at(1), crc: 1, total: 1, offset: 0, pieceCrc: 1, data: Buffer.alloc(bytes) }) as const;
  const sent = [
    piece(513),
    { ...QUERY, id: 1, behindBulk: true } as const,
    piece(SEND_QUEUE_BYTES_MAX),
    piece(512),
    QUERY,
  ];
  for (const message of sent) for (const node of [2, 4]) peers.send(nodeId(node), message);
  await null;
  const arrived = two!.frames.flatMap(({ messages = [] }) => messages.map(fromWire));
  expect(arrived.map((each) => (each?.kind === 'snapshot' ? each.data.length : each))).toEqual([
    512,
    QUERY,
    513,
    { ...QUERY, id: 1 },
  ]);
  expect(three!.frames).toHaveLength(1);
});
