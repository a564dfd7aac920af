// Tests the first stream of an epoch, which may append only after it has left the standing acks.

import { expect, test } from 'vitest';
import { PLACEHOLDER_SERVER_IDS } from '../../../base/server-ids.ts';
import { encodeEof, encodeErr } from '../../../mysql/protocol/result.ts';
import type { StoreState } from '../../../sync/append-store.ts';
import { replicaReport } from '../../support/fakes/agent-report.ts';
import type { ScriptedSource } from './scripted-source.ts';
import { EPOCH, FILE, REFUSED, SOCKET, SyncWorld, stateOf } from './sync-world.ts';

/** The last master's file had the same name as this master's has. */
const BEFORE = stateOf(EPOCH - 1);

async function endDumps(world: SyncWorld, placeholders = world.placeholders): Promise<void> {
  for (const placeholder of placeholders) placeholder.deliver(encodeEof());
  await world.clock.pass(0);
}

test('The placeholders acknowledge every file, but only while mysqld waits for four replicas.', async () => {
  const world = await new SyncWorld(BEFORE).attach();
  const gtidSet = BEFORE.gtidSet.encode();
  expect(world.stream.dump).toMatchObject({ file: '', gtidSet });
  expect(world.placeholders.map(({ dump }) => dump)).toMatchObject(
    PLACEHOLDER_SERVER_IDS.map((serverId) => ({ serverId, file: `~/${FILE}`, gtidSet, stopsAtEnd: true })),
  );
  for (const { queries } of world.placeholders) {
    for (const name of ['replica', 'slave'])
      expect(queries.join()).toContain(
        `@rpl_semi_sync_${name}=(@@GLOBAL.rpl_semi_sync_source_wait_for_replica_count = 4)`,
      );
  }
});

test('Sync attaches only after all placeholders have gone and the log has accepted its file.', async () => {
  const world = await new SyncWorld(BEFORE).attach();
  for (const placeholder of world.placeholders) {
    placeholder.deliver(...world.binlog.begin(FILE));
    await world.deliver(world.binlog.heartbeat());
    await world.clock.pass(5);
    expect(world.appends).toEqual([]);
    await endDumps(world, [placeholder]);
    expect(placeholder.alive).toBe(false);
  }
  expect(world.appends).toMatchObject([{ epoch: EPOCH, follows: 5, items: [{ kind: 'file', name: FILE }] }]);
  expect(world.sync.status).toMatchObject({ state: 'connecting', epoch: EPOCH, continuesEpoch: false });
  await world.answer(0);
  expect(world.sync.status).toMatchObject({ state: 'attached', epoch: EPOCH, continuesEpoch: false });

  // The acks that have woken mysqld meanwhile cover nothing, and they have stopped.
  expect(world.stream.acks.splice(0).length).toBeGreaterThan(0);
  await world.clock.pass(20);
  expect(world.stream.acks).toEqual([]);
});

test('Nothing is acknowledged while the placeholders are at work.', async () => {
  const world = await new SyncWorld(BEFORE).attach();
  await world.commit();
  await world.deliver(world.binlog.heartbeat());
  await world.clock.pass(20);
  expect({ acks: world.acks, appends: world.appends }).toEqual({ acks: [], appends: [] });
});

test('Sync does not attach if the log refuses its file.', async () => {
  const world = await new SyncWorld(BEFORE).attach();
  await endDumps(world);
  await world.answer(0, REFUSED);
  expect([world.sync.status.state, world.stream.alive]).toEqual(['connecting', false]);
});

const REFUSAL = encodeErr({ errno: 1236, sqlState: 'HY000', message: 'no such file' });

test.each<[string, (placeholder: ScriptedSource, stream: ScriptedSource) => void]>([
  ["mysqld refuses a placeholder's dump", (placeholder) => placeholder.deliver(REFUSAL)],
  ["a placeholder's connection is lost", (placeholder) => placeholder.destroy()],
  ["sync's stream is lost", (_, stream) => stream.destroy()],
])('If %s, nothing is appended and no replica stays connected.', async (_, fail) => {
  const world = await new SyncWorld(BEFORE).attach();
  await endDumps(world, world.placeholders.slice(0, 1));
  fail(world.placeholders[1]!, world.stream);
  await world.clock.pass(0);
  expect(world.open.filter(({ dump }) => dump !== null)).toEqual([]);
  expect([world.sync.status.state, world.appends]).toEqual(['connecting', []]);
});

test.each<[string, (connection: ScriptedSource) => void]>([
  [
    'log in',
    () => {
      throw new Error('mysqld has too many connections');
    },
  ],
  ['set their variables', (connection) => Object.assign(connection, { refusesQueries: true })],
])('If the placeholders cannot %s, the stream ends without an append.', async (_, fail) => {
  const world = new SyncWorld(BEFORE);
  world.onLogin = (connection) => (world.connections.length > 0 ? fail(connection) : undefined);
  await world.attach();
  const { stream } = world;
  for (let ms = 0; ms < 4_000 && stream.alive; ms += 10) await world.clock.pass(10);
  expect([stream.alive, world.placeholders, world.appends]).toEqual([false, [], []]);
});

/** Attaches a successor before the store has settled, and leaves the standing acks. */
async function withHeadStart() {
  const world = new SyncWorld(BEFORE);
  const settled = Promise.withResolvers<StoreState>();
  world.settled = () => settled.promise;
  world.sync.reported(replicaReport({ attachEpoch: EPOCH, mysqlSocket: SOCKET }), BEFORE);
  await world.clock.pass(0);
  await world.deliver(...world.binlog.begin(FILE));
  await endDumps(world);
  expect([world.placeholders.length, world.appends]).toEqual([3, []]);
  return { world, settled };
}

test('A stream with a head start appends once the store has confirmed where it started.', async () => {
  const { world, settled } = await withHeadStart();
  settled.resolve(BEFORE);
  await world.clock.pass(0);
  expect(world.appends).toMatchObject([{ follows: 5 }]);
});

test('It appends nothing if the log has grown, and the next stream starts where the log ends.', async () => {
  const { world, settled } = await withHeadStart();
  const grown = stateOf(EPOCH - 1, 6);
  settled.resolve(grown);
  await world.clock.pass(50);
  expect([world.streams.map(({ alive }) => alive), world.appends]).toEqual([[false, true], []]);
  expect(world.stream.dump?.gtidSet).toEqual(grown.gtidSet.encode());
});

test('It appends nothing if the store cannot settle.', async () => {
  const { world, settled } = await withHeadStart();
  settled.reject(new Error('there is no majority'));
  await world.clock.pass(200);
  expect([world.streams.map(({ alive }) => alive), world.appends]).toEqual([[false], []]);
});

test('It appends nothing if it has ended by the time that the store settles.', async () => {
  const { world, settled } = await withHeadStart();
  world.stream.destroy();
  settled.resolve(BEFORE);
  await world.clock.pass(0);
  expect(world.appends).toEqual([]);
});

test.each([
  ['master', EPOCH - 1],
  ['promoting', EPOCH - 1],
  ['master', EPOCH],
  ['replica', EPOCH],
] as const)('A node in the role %s gets no head start if the log is in a file of epoch %i.', async (role, epoch) => {
  const world = new SyncWorld(BEFORE);
  world.settled = () => new Promise(() => {});
  world.sync.reported(replicaReport({ role, attachEpoch: EPOCH, mysqlSocket: SOCKET }), stateOf(epoch));
  await world.clock.pass(100);
  expect(world.streams).toEqual([]);
});

test('A successor logs each placeholder in once, uses those logins, and closes what it does not need.', async () => {
  const world = new SyncWorld(BEFORE);
  const openAfter = async (more: Parameters<typeof replicaReport>[0]): Promise<number> => {
    world.sync.reported(replicaReport({ mysqlSocket: SOCKET, ...more }), BEFORE);
    await world.clock.pass(0);
    return world.open.length;
  };
  // One connection is always the spare one.
  expect(await openAfter({})).toBe(1);
  for (let i = 0; i < 3; i += 1) expect(await openAfter({ takesOver: EPOCH })).toBe(4);
  expect(await openAfter({})).toBe(1);
  expect(await openAfter({ takesOver: EPOCH })).toBe(4);
  expect(await openAfter({ role: 'master' })).toBe(1);
  expect(await openAfter({ takesOver: EPOCH })).toBe(4);
  expect(await openAfter({ role: 'promoting' })).toBe(4);
  expect(await openAfter({ role: 'promoting', attachEpoch: EPOCH })).toBe(5);
});
