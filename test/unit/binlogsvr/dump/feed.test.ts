import { describe, expect, test } from 'vitest';
import { Prng } from '../../../../base/prng.ts';
import { LogListeners } from '../../../../binlogsvr/core/log-listeners.ts';
import { BATCH_BYTES_MAX } from '../../../../binlogsvr/dump/batcher.ts';
import { BATCH_EVERY_MS, type OnChange, type Waiting } from '../../../../binlogsvr/dump/feed.ts';
import { batchHoles, markerUuid } from '../../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { without } from '../../../script/steps.ts';
import { batchesIn, RowLog, range, type Shape, type Unit, UUID, unitsOf } from './row-log.ts';

const batches = (waiting: Waiting = 'nobody') => ({ batches: { waiting: () => waiting } });
const rowsIn = (units: readonly Unit[]): number[] => units.flatMap(({ rows }) => rows);

/** Builds a backlog and returns what the node's own mysqld is sent. */
async function backlog(...parts: readonly (readonly [number, Shape?] | 'rotate')[]): Promise<Unit[]> {
  const log = await RowLog.make();
  for (const part of parts) await (part === 'rotate' ? log.rotate() : log.commit(...part));
  return unitsOf(await log.feed('', batches()));
}

describe('which transactions are joined', () => {
  test('a backlog goes in whole blocks, at most eight to a batch, under the GTID of the last member', async () => {
    const units = await backlog([200]);
    expect(batchesIn(units)).toEqual(['18-153', '154-187']);
    expect(rowsIn(units)).toEqual(range(1, 200));
    expect(units.map(({ gno }) => gno)).toEqual(units.map(({ rows }) => rows.at(-1)));
  });

  test.each<Shape>([
    { kind: 'ddl' },
    { kind: 'savepoint' },
    { kind: 'xa prepare' },
    { rowBytes: 40_000 },
    { sqlMode: 4 },
  ])('a block with %j in it goes one by one', async (odd) => {
    const chain = { dependsOn: 1 };
    const units = await backlog([40, chain], [1, { ...chain, ...odd }], [27, chain]);
    expect(batchesIn(units)).toEqual(['18-34', '52-68']);
    expect(units.find(({ gno }) => gno === 41)?.rows.length).toBeLessThan(2);
  });

  test('no batch spans two binlog files, or directly follows a transaction whose GTID a restart may lose', async () => {
    expect(batchesIn(await backlog([40], 'rotate', [28]))).toEqual(['18-34', '52-68']);
    expect(batchesIn(await backlog([16], [1, { kind: 'xa prepare' }], [34]))).toEqual(['35-51']);
  });

  test('a batch has the BEGIN of the member that used a time zone, and never members of two time zones', async () => {
    const [batch] = (await backlog([20], [1, { timeZone: '+02:00' }], [13])).slice(-1);
    expect(batch?.rows).toEqual(range(18, 34));
    expect(batch?.events[1]?.includes('+02:00')).toBe(true);
    expect(batchesIn(await backlog([20, { timeZone: '+01:00' }], [14, { timeZone: '+02:00' }]))).toEqual([]);
  });

  test('for any log: each row is applied in the mode of its session, and in its time zone if it used one', async () => {
    /** The status variables of a BEGIN have the sql_mode, and then the time zone. */
    const contextIn = (begin: Buffer) => [begin.readBigUInt64LE(38), /[+]0\d:00/.exec(begin.toString('latin1'))?.[0]];
    let joined = 0;
    for (let seed = 1; seed <= 25; seed += 1) {
      const random = new Prng(seed);
      const log = await RowLog.make();
      for (let part = 0; part < 14; part += 1) {
        const shape = { sqlMode: random.pick([0, 0, 4]), timeZone: random.pick(['', '', '+01:00', '+02:00']) };
        await log.commit(random.pick([1, 5, 17, 17, 34]), shape);
      }
      const logged = await unitsOf(await log.feed());
      for (const { rows, events } of await unitsOf(await log.feed('', batches()))) {
        const [mode, zone] = contextIn(events[1] as Buffer);
        const wanted = rows.map((row) => contextIn(logged[row - 1]?.events[1] as Buffer));
        expect(wanted.map(([own, used]) => [own, used ?? zone])).toEqual(rows.map(() => [mode, zone]));
        if (rows.length > 1 && mode === 4n && zone !== undefined) joined += 1;
      }
    }
    expect(joined).toBeGreaterThan(5);
  });

  test('a batch is bounded in bytes', async () => {
    const sizes = (await backlog([170, { rowBytes: 5_000, dependsOn: 1 }])).map(
      ({ events }) => Buffer.concat(events).length,
    );
    expect(Math.max(...sizes)).toBeGreaterThan(BATCH_BYTES_MAX / 2);
    expect(Math.max(...sizes)).toBeLessThan(BATCH_BYTES_MAX);
  });

  test('any other client gets the transactions byte for byte', async () => {
    const log = await RowLog.make();
    await log.commit(100);
    const units = await unitsOf(await log.feed('', { outsideReplica: true }));
    expect(units.map(({ events }) => Buffer.concat(events))).toEqual([...log.written.values()]);
  });

  async function beforeTheUpgradeEnds(): Promise<string[]> {
    const log = await RowLog.make(false);
    await log.commit(34);
    return batchesIn(await unitsOf(await log.feed('', batches())));
  }

  test('nothing is joined before the log says that every member supports it', async () => {
    expect(await beforeTheUpgradeEnds()).toEqual([]);
  });

  test('without batches-need-every-member an older node could clone a replica that has holes', async () => {
    without('batches-need-every-member');
    expect(await beforeTheUpgradeEnds()).toEqual(['18-34']);
  });
});

describe('when transactions are sent', () => {
  /** Commits one transaction every 2 ms, and returns the feed once it holds some back. */
  async function underLoad(waiting: () => Waiting, onChange?: OnChange) {
    const log = await RowLog.make();
    const feed = await log.feed('', { batches: { waiting, onChange } });
    const sent: Unit[] = [];
    for (let i = 0; i < 60; i += 1) {
      await log.commit(1, { dependsOn: 1 });
      sent.push(...(await unitsOf(feed)));
      await log.clock.pass(2);
    }
    return { log, feed, sent };
  }

  test('a lone commit goes at once and unchanged, also in a steady trickle', async () => {
    const log = await RowLog.make();
    const feed = await log.feed('', batches());
    for (let gno = 1; gno <= 60; gno += 1) {
      await log.commit(1);
      expect((await unitsOf(feed)).map(({ events }) => Buffer.concat(events))).toEqual([log.written.get(gno)]);
      await log.clock.pass(10);
    }
  });

  test('under load batches form, no heartbeat runs ahead of them, and the rest goes two intervals after the load ends', async () => {
    const { log, feed, sent } = await underLoad(() => 'nobody');
    expect(batchesIn(sent)).toEqual(['18-34', '35-51']);
    expect(feed.at).toBeNull();
    const waited = feed.wait(new AbortController().signal);
    await log.clock.pass(BATCH_EVERY_MS);
    await waited;
    expect(await unitsOf(feed)).toEqual([]);
    await log.clock.pass(BATCH_EVERY_MS);
    expect(rowsIn(await unitsOf(feed))).toEqual(range(52, 60));
    expect(feed.at).not.toBeNull();
  });

  test('the end of an epoch ends the wait for a batch, but another change of the log does not', async () => {
    let waiting: Waiting = 'nobody';
    const listeners = new LogListeners();
    const { log, feed } = await underLoad(() => waiting, listeners.onChange.bind(listeners));
    const began = log.clock.now();
    const ended = feed.wait(new AbortController().signal).then(() => log.clock.now());
    listeners.changed();
    await log.clock.pass(5);
    waiting = 'election';
    listeners.changed();
    await log.clock.pass(BATCH_EVERY_MS);
    expect((await ended) - began).toBe(5);
    expect(rowsIn(await unitsOf(feed))).toEqual(range(52, 60));
  });

  test('the wait for a batch is cancelled when the client leaves', async () => {
    const { feed } = await underLoad(() => 'nobody');
    const client = new AbortController();
    const waited = feed.wait(client.signal);
    client.abort();
    await expect(waited).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  test.each(['election', 'readers'] as const)('nothing is held back from %s', async (who) => {
    let waiting: Waiting = 'nobody';
    const { log, feed } = await underLoad(() => waiting);
    waiting = who;
    await log.commit(40);
    const units = await unitsOf(feed);
    expect(rowsIn(units)).toEqual(range(52, 100));
    expect(batchesIn(units).length > 0).toBe(who === 'election');
  });
});

describe('the logical clocks of a batched stream', () => {
  /** Returns the transactions that an applier could start before one of their dependencies has committed. */
  function tooEarly(log: RowLog, units: readonly Unit[]): number[] {
    return units.flatMap((unit, i) => {
      const needed = Math.max(...[unit.gno, ...unit.rows].map((gno) => log.dependencies.get(gno) ?? 0));
      let awaited = i;
      // MySQL waits for all workers at a gap in the numbers, and when a file begins.
      while (awaited > 0 && units[awaited - 1]?.sequence === (units[awaited]?.sequence ?? 0) - 1) {
        if ((units[awaited - 1]?.sequence ?? 0) <= unit.lastCommitted) break;
        awaited -= 1;
      }
      const committed = units[awaited - 1]?.gno ?? 0;
      return Math.min(needed, (unit.rows[0] ?? unit.gno) - 1) > committed ? [unit.gno] : [];
    });
  }

  async function randomLog(random: Prng): Promise<RowLog> {
    const log = await RowLog.make();
    for (let part = 0; part < 14; part += 1) {
      if (random.chance(1, 12)) await log.rotate();
      if (random.chance(1, 5)) await log.commit(1, { kind: random.pick(['ddl', 'savepoint'] as const), dependsOn: 1 });
      await log.commit(1 + random.below(60), { dependsOn: random.pick([1, 3, 20, 60, 300, 10_000]) });
    }
    return log;
  }

  test('for any log: every row comes once and in order, holes have their shape, and nothing runs too early', async () => {
    for (let seed = 1; seed <= 25; seed += 1) {
      const log = await randomLog(new Prng(seed));
      const units = await unitsOf(await log.feed('', batches()));
      expect(rowsIn(units), `seed ${seed}`).toEqual(rowsIn(await unitsOf(await log.feed())));
      const listed = GtidSet.of(...units.map(({ gno }) => `${UUID}:${gno}`));
      expect(listed.union(batchHoles(listed)).toString(), `seed ${seed}`).toBe(log.state.gtidSet.toString());
      expect(tooEarly(log, units), `seed ${seed}`).toEqual([]);
      const gaps = units.filter(({ sequence }, i) => sequence !== 1 && sequence !== (units[i - 1]?.sequence ?? 0) + 1);
      expect(gaps, `seed ${seed}`).toEqual([]);
      expect(units.filter(({ sequence, lastCommitted }) => lastCommitted >= sequence)).toEqual([]);
    }
  });

  test('without batch-waits-for-its-dependencies updates of one row could overtake each other', async () => {
    without('batch-waits-for-its-dependencies');
    const log = await RowLog.make();
    await log.commit(300, { dependsOn: 1 });
    expect(tooEarly(log, await unitsOf(await log.feed('', batches())))).not.toEqual([]);
  });

  test('independent batches may all run at once, and a block that would make a batch wait stays apart', async () => {
    const independent = (await backlog([1000])).filter(({ rows }) => rows.length > 1);
    expect(independent.length).toBeGreaterThan(7);
    expect(independent.map(({ lastCommitted }) => lastCommitted)).toEqual(independent.map(() => 0));
    expect(batchesIn(await backlog([68], [17, { dependsOn: 40 }]))).toEqual(['18-68', '69-85']);
  });
});

describe('a client whose GTID set has the holes of batches', () => {
  const SEED = `${UUID}:1-17:51:68`;

  async function sent(has: string, outsideReplica = false, odd: Shape = {}): Promise<Unit[]> {
    const log = await RowLog.make();
    await log.commit(40);
    await log.commit(1, odd);
    await log.commit(29);
    return unitsOf(await log.feed(has, { outsideReplica }));
  }

  test('is not sent their members again', async () => {
    expect((await sent(SEED)).map(({ gno }) => gno)).toEqual([69, 70]);
  });

  test('without batch-members-are-not-sent-again it applies them twice', async () => {
    without('batch-members-are-not-sent-again');
    expect(rowsIn(await sent(SEED))).toEqual([...range(18, 50), ...range(52, 67), 69, 70]);
  });

  test('is sent a hole of any other shape, and one that holds anything but plain row transactions', async () => {
    expect(rowsIn(await sent(`${UUID}:1-18:51-68`))).toEqual([...range(19, 50), 69, 70]);
    expect(rowsIn(await sent(`${UUID}:1-17:50-68`))).toEqual([...range(18, 49), 69, 70]);
    expect(rowsIn(await sent(SEED, false, { kind: 'xa prepare' }))).toEqual([...range(18, 50), 69, 70]);
  });

  /**
   * Returns the rows that an outside replica gets if it stops after `applied` of the empty transactions and then
   * attaches again.
   */
  async function interrupted(applied: number): Promise<number[]> {
    const first = (await sent(SEED, true)).slice(0, applied);
    const has = first.reduce((set, { uuid, gno }) => set.add(`${uuid}:${gno}`), GtidSet.parse(SEED));
    return rowsIn([...first, ...(await sent(has.toString(), true))]);
  }

  test('gets its gtid_executed made whole by empty transactions if it is an outside replica', async () => {
    const units = await sent(SEED, true);
    const has = units.reduce((set, { uuid, gno }) => set.add(`${uuid}:${gno}`), GtidSet.parse(SEED));
    expect(has.equals(GtidSet.parse(`${UUID}:1-70,${markerUuid(UUID)}:51:68`))).toBe(true);
    expect(rowsIn(units)).toEqual([69, 70]);
  });

  test('gets no row twice wherever it stops among those empty transactions', async () => {
    for (let applied = 0; applied <= 51; applied += 1)
      expect(await interrupted(applied), `${applied}`).toEqual([69, 70]);
  });

  test('without marker-comes-before-empty-transactions it then gets the rest of the batch again', async () => {
    without('marker-comes-before-empty-transactions');
    expect(await interrupted(30)).toEqual([48, 49, 50, 69, 70]);
  });

  test('is served although its holes have been purged since', async () => {
    const log = await RowLog.make();
    await log.commit(60);
    const base = log.state;
    await log.commit(10);
    log.sampleFor = async () => ({ state: base });
    expect(rowsIn(await unitsOf(await log.feed(SEED)))).toEqual([69, 70]);
    await expect(log.feed(`${UUID}:1-18:51:68`)).rejects.toMatchObject({ code: 'PURGED' });
  });
});
