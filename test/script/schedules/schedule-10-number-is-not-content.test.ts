import { crc32, crc32c } from '@node-rs/crc32';
import { expect, test } from 'vitest';
import { becomeReplica, recover } from '../../../agent/recovery/recovery.ts';
import { agentOf } from '../scripted-agent.ts';
import { FIRST_UUID, logged, T } from '../scripted-mysqld.ts';
import { mastered, takeOver, without } from '../steps.ts';

const XID_EVENT_BYTES = 31;
/** Y has the GTID of T3 and events of the same sizes, as the next row of the same application has. Its XID differs. */
const Y = (() => {
  const bytes = Buffer.from(T(3).bytes);
  const last = bytes.subarray(-XID_EVENT_BYTES);
  last.writeUInt8(1, last.length - 5);
  last.writeUInt32LE(crc32(last.subarray(0, -4)), last.length - 4);
  return { ...T(3), bytes: new Uint8Array(bytes), crc: crc32(bytes), content: crc32c(bytes) };
})();

test('the CRC-32 of a transaction does not tell Y from T3', () => {
  expect(Y.bytes).not.toEqual(T(3).bytes);
  expect(Y.crc).toBe(T(3).crc);
});

test.each([
  { local: Y, matching: 1 },
  { local: T(3), matching: 0 },
  { local: { ...Y, content: 0 }, matching: 1 },
])(
  'a transaction that the log has in chunks, after a start that was given up, is compared whole: %#',
  async ({ local, matching }) => {
    const world = await mastered();
    const chunk = (events: Uint8Array, first: boolean, last: boolean) => ({
      ...logged(Y),
      events,
      first,
      last,
      crc: last ? Y.crc : 0,
    });
    for (const item of [
      chunk(T(3).bytes.slice(0, 50), true, false),
      chunk(Y.bytes.slice(0, 7), true, false),
      chunk(Y.bytes.slice(7, 100), false, false),
      chunk(Y.bytes.slice(100), false, true),
    ]) {
      const { epoch, appendSeq: follows } = world.at(1).state;
      await world.done(world.at(1).propose({ kind: 'append', epoch, follows, items: [item] }, 'data', 1000));
    }
    const { compareTail } = agentOf(world, 1).context.options.client;
    expect(await world.done(compareTail([local], 1000))).toMatchObject({ matching });
  },
);

/** The log holds T1, T2 and Y. The binlog of node 1 ends with another transaction, X, under the same GTID as Y. */
async function sameNumberOtherContent() {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const value = { kind: 'append', epoch, follows: 0, items: [T(1), T(2), Y].map(logged) } as const;
  expect((await world.done(world.at(1).propose(value, 'data', 1000))).accepted).toBe(true);
  const { context, mysqld } = agentOf(world, 1);
  for (const n of [1, 2, 3]) mysqld.write(T(n));
  return { world, context, mysqld };
}

/*
 * 10a: a snapshot of the machine is restored.
 *
 *      node 1 (master)                                       log
 *      T1 T2 acked; T3 = X written, not acked                T1 T2
 *      snapshot taken
 *      dies, recovers: X is cut; the same number again: Y    T1 T2 T3 = Y
 *      snapshot restored: the binlog ends in T3 = X          T3 is in the log, X is not: X is removed
 */
async function restoredSnapshot() {
  const { world, context, mysqld } = await sameNumberOtherContent();
  await world.done(recover(context, 'the machine was restored', false));
  return { binlog: mysqld.written.map(({ gtid }) => gtid), sameName: mysqld.uuid === FIRST_UUID };
}

test('10a: a transaction with the same GTID and other content is truncated', async () => {
  expect(await restoredSnapshot()).toEqual({ binlog: [T(1).gtid, T(2).gtid], sameName: false });
});

test('10a: without number-is-not-content it stays, and the node diverges with equal GTIDs', async () => {
  without('number-is-not-content');
  expect(await restoredSnapshot()).toEqual({ binlog: [1, 2, 3].map((n) => T(n).gtid), sameName: true });
});

test('10a: a transaction that a replica logged itself is compared by its GTID alone, because its bytes differ', async () => {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const value = { kind: 'append', epoch, follows: 0, items: [T(1), T(2)].map(logged) } as const;
  await world.done(world.at(1).propose(value, 'data', 1000));
  const { compareTail } = agentOf(world, 1).context.options.client;
  const there = [{ ...T(1) }, { ...T(2), crc: 1 }];
  expect(await world.done(compareTail(there, 1000))).toMatchObject({ matching: 1 });
  const replicated = there.map((each) => ({ ...each, replicated: true }));
  expect(await world.done(compareTail(replicated, 1000))).toMatchObject({ matching: 2 });
  expect(await world.done(compareTail([{ ...T(3), replicated: true }], 1000))).toMatchObject({ matching: 0 });
});

/*
 * 10a, committed: as above, but mysqld has already committed X, because its shutdown turned semi-sync off.
 *
 * The truncation removes X from the binlog, but MySQL has executed the GTID T3, which is also in the log.
 */
async function committedUnderAnotherContent() {
  const { world, context, mysqld } = await sameNumberOtherContent();
  mysqld.commit(T(1), T(2), T(3));
  await world.done(recover(context, 'mysqld ended by itself', false));
  return await world.done(
    becomeReplica(context, 'compares').then(
      () => 'serves',
      (error: Error) => `${error.name}: ${error.message}`,
    ),
  );
}

test('10a: a node that has committed other content under the same GTID does not serve', async () => {
  expect(await committedUnderAnotherContent()).toMatch(
    /^NeedsRepairError: mysqld has executed .* with different content than in the log/,
  );
});

test('10a: without truncation-is-rolled-back it serves, unlike all others with equal GTIDs', async () => {
  without('truncation-is-rolled-back');
  expect(await committedUnderAnotherContent()).toBe('serves');
});

/*
 * 10b: a server never reuses the GTIDs that a binlog truncation removed.
 *
 *      node 1                                                log
 *      T1 T2, T3 not acked: dies, T3 is cut                  T1 T2
 *      writes its next transaction                           not as T3: it has another server_uuid
 */
async function cutAndWriteAgain() {
  const world = await mastered();
  const { epoch } = world.at(1).state;
  const value = { kind: 'append', epoch, follows: 0, items: [T(1), T(2)].map(logged) } as const;
  await world.done(world.at(1).propose(value, 'data', 1000));
  const { context, mysqld } = agentOf(world, 1);
  for (const n of [1, 2, 3]) mysqld.write(T(n));
  await world.done(recover(context, 'mysqld ended', false));
  return { binlog: mysqld.written.length, numbersCanRepeat: mysqld.uuid === FIRST_UUID };
}

test('10b: a truncation gives the server a new server_uuid', async () => {
  expect(await cutAndWriteAgain()).toEqual({ binlog: 2, numbersCanRepeat: false });
});

test('10b: without numbers-are-never-reused the next transaction takes the number of the one that was truncated', async () => {
  without('numbers-are-never-reused');
  expect(await cutAndWriteAgain()).toEqual({ binlog: 2, numbersCanRepeat: true });
});

/*
 * 10c: a data directory was copied with its auto.cnf, so two servers generate the same GTIDs.
 *
 *      node 1 (master)                    node 2, the same server_uuid          log
 *      T1 T2 acked                        executes T1 T2                        T1 T2
 *      T3 = X written, not acked: dies
 *                                         elected; its next number is T3: Y     T1 T2 T3 = Y
 *      comes back: T3 is in the log, X is not: it removes X and takes a new server_uuid
 */
async function oneAutoCnf() {
  const world = await mastered();
  const append = (node: number, follows: number, items: readonly (typeof Y)[]) => {
    const { epoch } = world.at(node).state;
    return world.done(
      world.at(node).propose({ kind: 'append', epoch, follows, items: items.map(logged) }, 'data', 1000),
    );
  };
  const [first, second] = [agentOf(world, 1).mysqld, agentOf(world, 2).mysqld];
  const shared = first.uuid === second.uuid;
  for (const n of [1, 2, 3]) first.write(T(n));
  await append(1, 0, [T(1), T(2)]);
  second.commit(T(1), T(2));
  world.kill(1);
  await takeOver(world, 2, 1);
  await world.elect(2);
  second.write(Y);
  const { accepted } = await append(2, world.at(2).state.appendSeq, [Y]);
  second.commit(Y);
  await world.boot(1);
  await world.until('1 knows', () => world.at(1).state.gtidSet.contains(Y.gtid));
  const { context, mysqld } = agentOf(world, 1);
  mysqld.written = first.written;
  await world.done(recover(context, 'the machine is back', false));
  const settled = await world.done(becomeReplica(context, 'compares').then(() => 'serves', String));
  const keepsX = mysqld.committed.has(T(3).gtid);
  return { shared, accepted, settled, keepsX, stillShared: mysqld.uuid === second.uuid };
}

test('10c: of two servers with the same auto.cnf, the one that returns loses the transactions whose GTIDs the other has used', async () => {
  expect(await oneAutoCnf()).toEqual({
    shared: true,
    accepted: true,
    settled: 'serves',
    keepsX: false,
    stillShared: false,
  });
});

test('10c: without number-is-not-content it serves X where the log and the other server have Y', async () => {
  without('number-is-not-content');
  expect(await oneAutoCnf()).toEqual({
    shared: true,
    accepted: true,
    settled: 'serves',
    keepsX: true,
    stillShared: true,
  });
});
