// Tests when sync acknowledges a commit, and how it goes on after its stream has ended.

import { expect, test } from 'vitest';
import { CHUNK_BYTES } from '../../../sync/dump-reader.ts';
import { ACCEPTED, EPOCH, FILE, REFUSED, SOCKET, SyncWorld, stateOf } from './sync-world.ts';

const attached = (): Promise<SyncWorld> => new SyncWorld(stateOf(EPOCH)).attach();

/** Lets the log take 20 ms for one commit, after which several appends may be in flight. */
async function withOpenWindow(): Promise<SyncWorld> {
  const world = await attached();
  await world.commit();
  await world.clock.pass(20);
  await world.answer(0);
  world.appends.length = 0;
  world.stream.acks.length = 0;
  return world;
}

test('A later stream of an epoch starts where the log ends, and says that the epoch has begun before.', async () => {
  const world = await attached();
  expect(world.stream.dump).toMatchObject({ file: FILE, gtidSet: stateOf(EPOCH).gtidSet.encode() });
  expect(world.stream.queries.join()).toMatch(/@rpl_semi_sync_replica=1,.*@replica_uuid='the-replica'/);
  expect(world.sync.status).toMatchObject({ state: 'attached', epoch: EPOCH, continuesEpoch: true });
  expect([world.placeholders, world.appends]).toEqual([[], []]);
  const end = await world.commit();
  expect(world.appends).toMatchObject([{ epoch: EPOCH, follows: 5, items: [{ kind: 'part', last: true }] }]);
  expect(world.acks).toEqual([]);
  await world.answer(0);
  expect(world.acks).toEqual([end]);
});

test('The first append of a stream is alone, and each later one names the number of those before it.', async () => {
  const world = await attached();
  for (let i = 0; i < 3; i += 1) await world.commit();
  await world.clock.pass(20);
  expect(world.appends).toHaveLength(1);
  await world.answer(0);
  for (let i = 0; i < 2; i += 1) await world.commit();
  expect(world.appends.map(({ follows }) => follows)).toEqual([5, 6, 7, 8]);
});

test('On a fast network few appends are in flight, and on any network few bytes.', async () => {
  const fast = await attached();
  await fast.commit();
  await fast.answer(0);
  for (let i = 0; i < 10; i += 1) await fast.commit();
  expect(fast.appends).toHaveLength(2);

  const slow = await withOpenWindow();
  await slow.commit(5 * CHUNK_BYTES);
  expect(slow.appends.flatMap(({ items }) => items)).toHaveLength(1);
});

test('A heartbeat is acknowledged only when the log has accepted everything before it.', async () => {
  const world = await attached();
  // An earlier stream has appended what lies before this position, and its ack was lost.
  world.binlog.commit();
  const lost = world.binlog.end;
  await world.deliver(world.binlog.heartbeat());
  expect(world.acks).toEqual([lost]);
  await world.deliver(...world.binlog.commit(), world.binlog.heartbeat());
  await world.deliver(world.binlog.heartbeat());
  expect(world.acks).toEqual([lost]);
});

const damaged = (packets: Buffer[]): Buffer[] =>
  packets.map((packet) => packet.fill(packet.at(-5)! ^ 1, packet.length - 5, packet.length - 4));

test.each<[string, (world: SyncWorld) => unknown]>([
  ['the log refuses an append', ({ appends }) => appends[0]!.resolve(REFUSED)],
  ['the log refuses it without a code', ({ appends }) => appends[0]!.resolve({ ...REFUSED, code: null })],
  ['the outcome of an append is unknown', ({ appends }) => appends[0]!.reject(new Error('there is no majority'))],
  ['a later append is accepted first', ({ appends }) => appends[1]!.resolve(ACCEPTED)],
  ['an event is damaged', ({ stream, binlog }) => stream.deliver(...damaged(binlog.commit()))],
  ['the connection is lost', ({ stream }) => stream.destroy()],
  [
    'the connection is lost just after a transaction',
    ({ stream, binlog }) => [stream.deliver(...binlog.commit()), stream.destroy()],
  ],
])('If %s, the stream does no more, and a new one starts from the state of the log.', async (_, fail) => {
  const world = await withOpenWindow();
  for (let i = 0; i < 2; i += 1) await world.commit();
  const later = stateOf(EPOCH, 9);
  world.settled = async () => later;
  fail(world);
  await world.clock.pass(0);
  expect([world.stream.alive, world.sync.status.state]).toEqual([false, 'connecting']);
  for (const index of [0, 1]) await world.answer(index);
  expect([world.acks, world.appends.length, world.sync.status.ackedTransactions]).toEqual([[], 2, 1]);

  await world.clock.pass(50);
  expect(world.stream).toMatchObject({ alive: true, dump: { file: FILE, gtidSet: later.gtidSet.encode() } });
  await world.deliver(...world.binlog.begin(FILE), ...world.binlog.commit());
  expect(world.appends.at(-1)?.follows).toBe(9);
});

test('No stream starts if mysqld does not take the variables of a semi-sync replica.', async () => {
  const world = new SyncWorld(stateOf(EPOCH));
  world.onLogin = (connection) => Object.assign(connection, { refusesQueries: true });
  world.sync.setTarget({ epoch: EPOCH, socketPath: SOCKET });
  await world.clock.pass(0);
  expect([world.streams, world.connections[0]?.alive, world.sync.status.state]).toEqual([[], false, 'connecting']);
});

test('Nothing in a binlog file is acknowledged before its number is guarded.', async () => {
  const world = await attached();
  const guards = new Map<string, PromiseWithResolvers<void>>();
  world.guardFile = (name) => guards.getOrInsertComputed(name, () => Promise.withResolvers()).promise;
  const outcomes = {
    'binlog.000008': (guard: PromiseWithResolvers<void>) => guard.resolve(),
    'binlog.000009': (guard: PromiseWithResolvers<void>) => guard.resolve(),
    'binlog.000010': (guard: PromiseWithResolvers<void>) => guard.reject(new Error('the disk is full')),
  };
  const ends = [];
  for (const [file, settle] of Object.entries(outcomes)) {
    await world.deliver(...world.binlog.begin(file), ...world.binlog.commit());
    await world.answer(-1);
    expect(world.acks).toEqual(ends);
    settle(guards.get(file)!);
    await world.clock.pass(0);
    ends.push(world.binlog.end);
  }
  expect([world.acks, world.stream.alive]).toEqual([ends.slice(0, 2), false]);
});

test('An ack that has waited for its guard is not sent on a stream that has ended.', async () => {
  const world = await attached();
  const guard = Promise.withResolvers<void>();
  world.guardFile = () => guard.promise;
  await world.commit();
  await world.answer(0);
  world.stream.destroy();
  guard.resolve();
  await world.clock.pass(100);
  expect(world.acks).toEqual([]);
});

test('Flow control holds an ack back, and never sends one for an append that is still in flight.', async () => {
  const policy = { maxCandidateLagMs: 1000, maxDelayMs: 400, killBlockersAfterMs: 0 };
  const world = await new SyncWorld(stateOf(EPOCH), { flow: { policy, candidateLagMs: () => 9000 } }).attach();
  const ends = [];
  for (const index of [0, 1]) {
    ends.push(await world.commit());
    await world.answer(index);
  }
  await world.commit();
  expect(world.acks).toEqual(ends.slice(0, 1));
  await world.clock.pass(1000);
  expect(world.acks).toEqual(ends);
});

test('However fast streams are lost, none starts while mysqld may still count two dropped ones.', async () => {
  const world = await attached();
  const droppedAt: number[] = [];
  for (let ms = 0; ms < 5000; ms += 50) {
    if (world.stream.alive) {
      expect(droppedAt.filter((at) => ms - at < 1500).length).toBeLessThan(2);
      world.stream.destroy();
      droppedAt.push(ms);
    }
    await world.clock.pass(50);
  }
  expect(droppedAt.length).toBeGreaterThan(5);
});

test.each([
  ['another epoch', { epoch: EPOCH + 1, socketPath: SOCKET }],
  ['another mysqld', { epoch: EPOCH, socketPath: 'other.sock' }],
])('With %s as its target, sync ends its stream and acknowledges no more on it.', async (_, target) => {
  const world = await attached();
  await world.commit();
  world.sync.setTarget({ epoch: EPOCH, socketPath: SOCKET });
  expect(world.stream.alive).toBe(true);
  world.settled = async () => stateOf(target.epoch);
  world.sync.setTarget(target);
  await world.answer(0);
  await world.clock.pass(200);
  expect(world.acks).toEqual([]);
  expect(world.streams).toMatchObject([{ alive: false }, { alive: true, socketPath: target.socketPath }]);
  await world.deliver(...world.binlog.begin(FILE), ...world.binlog.commit());
  expect([world.appends[1]?.epoch, world.sync.status.epoch]).toEqual([target.epoch, target.epoch]);
});

test.each<[string, (world: SyncWorld) => unknown, number]>([
  ['is told to detach', ({ sync }) => sync.setTarget({ epoch: 0, socketPath: SOCKET }), 1],
  ['is closed', ({ sync }) => sync.close(), 0],
])('When sync %s, it acknowledges no more and starts no stream.', async (_, stop, spares) => {
  const world = await attached();
  await world.commit();
  stop(world);
  await world.answer(0);
  await world.clock.pass(5000);
  expect([world.acks, world.streams.length, world.stream.alive, world.open.length]).toEqual([[], 1, false, spares]);
  expect(world.sync.status).toMatchObject({ state: 'detached', epoch: 0, continuesEpoch: false });
});

test('At whatever moment of its start sync is told to detach, no stream stays open.', async () => {
  for (let steps = 0; steps < 40; steps += 1) {
    const world = new SyncWorld(stateOf(EPOCH));
    world.sync.setTarget({ epoch: EPOCH, socketPath: SOCKET });
    for (let step = 0; step < steps; step += 1) await null;
    world.sync.setTarget({ epoch: 0, socketPath: SOCKET });
    await world.clock.pass(0);
    const open = world.streams.filter(({ alive }) => alive);
    expect([open, world.sync.status.state], `after ${steps} steps`).toEqual([[], 'detached']);
  }
});
