import { writeFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { CHOSEN_BALLOT } from '../../../../../binlogsvr/core/paxos/types.ts';
import type { Checkpoint } from '../../../../../binlogsvr/core/store/index-format.ts';
import {
  CHECKPOINT_INSTANCES,
  CHECKPOINT_OTHER_RECORDS,
  emptyCheckpoint,
} from '../../../../../binlogsvr/core/store/ledger.ts';
import { LogIndex } from '../../../../../binlogsvr/core/store/log-index.ts';
import { META_BYTES_MAX, SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { listSegments, segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { type LogStore, PURGE_MARGIN } from '../../../../../binlogsvr/core/store/store-port.ts';
import { baseAt, retained } from './log-store-purge-contract.ts';
import { loseRecord, recordsOf, segmentsOf, storeOptions, withIndex } from './log-store-support.ts';
import { accepted, B1, B2, fill, plain, promised } from './log-store-values.ts';
import { outcomeOf, scratch, spyOn } from './store-spies.ts';

async function openAt(dir: string): ReturnType<typeof SegmentLogStore.open> {
  const opened = await SegmentLogStore.open(storeOptions(dir));
  onTestFinished(() => opened.store.close());
  return opened;
}

async function newStore() {
  const dir = await scratch();
  const { store } = await openAt(dir);
  return { dir, store, reopen: () => store.close().then(() => openAt(dir)) };
}

const manyPromises = (store: LogStore) => store.write(Array(CHECKPOINT_OTHER_RECORDS + 1).fill(promised(B1)));

describe('SegmentLogStore at its limits', () => {
  it('counts the keys and values of all facts together, and a replaced fact only once', async () => {
    const { store } = await newStore();
    const half = 'x'.repeat(META_BYTES_MAX / 2 - 1);
    for (const key of ['a', 'b', 'b']) await store.putMeta(key, half);
    expect(await outcomeOf(store.putMeta('c', ''))).toBe('TOO_LARGE');
    expect(await outcomeOf(store.putMeta('b', `${half}x`))).toBe('TOO_LARGE');
    expect([await store.getMeta('c'), store.durableSeq]).toEqual([null, 3]);
  });

  it('notices the loss of its newest fact', async () => {
    const { dir, store, reopen } = await newStore();
    await store.putMeta('k', 'v');
    await store.close();
    await loseRecord(dir, 1);
    expect((await reopen()).report.amnesia).toBe('acceptor record 1 was durable, the newest one is 0');
  });

  it('purges up to the margin below the saved state, and installs only a snapshot above that state', async () => {
    const { store } = await newStore();
    await fill(store, 1, PURGE_MARGIN + 1);
    expect(await outcomeOf(store.purge(baseAt(2)))).toBe('InvariantError');
    await store.install(baseAt(PURGE_MARGIN + 1));
    expect(store.base).toBeNull();
    await store.purge(baseAt(1));
    expect(await retained(store)).toEqual([2, PURGE_MARGIN + 1]);
    await store.install(baseAt(PURGE_MARGIN + 2));
    await store.purge(baseAt(PURGE_MARGIN + 2));
    expect(store.base).toEqual(baseAt(PURGE_MARGIN + 2));
  });

  it('stores only the promise of a record for a settled instance, and nothing of a learned one', async () => {
    const { dir, store, reopen } = await newStore();
    await store.install(baseAt(10));
    expect(await store.write([accepted(10, CHOSEN_BALLOT, 'late')])).toBe(0);
    expect(
      await store.write([accepted(9, CHOSEN_BALLOT, 'late'), accepted(10, B2, 'late'), accepted(11, B1, 'v')]),
    ).toBe(2);
    await store.close();
    expect((await recordsOf(dir)).slice(1).map(({ seq, payload }) => `${seq}:${payload}`)).toEqual(['1:', '2:v']);
    const { report } = await reopen();
    expect([report.promised, plain(report.tail)]).toEqual([B2, [`11@${B1}=v`]]);
  });

  it('writes a checkpoint whenever one is due, after a write or a saved state, and no other', async () => {
    const { store } = await newStore();
    const put = spyOn(LogIndex.prototype, 'put');
    const written = async (): Promise<number[]> => {
      await Promise.all(put.mock.results.map(({ value }) => value));
      await store.reclaim();
      return put.mock.calls.map(([, checkpoint]) => (checkpoint as Checkpoint).sealed);
    };
    await store.write(Array.from({ length: CHECKPOINT_INSTANCES }, (_, i) => accepted(i + 1, B1, '')));
    expect(await written()).toEqual([]);
    await store.saveState(baseAt(CHECKPOINT_INSTANCES), []);
    expect(await written()).toEqual([CHECKPOINT_INSTANCES]);
    await store.write([promised(B1)]);
    expect(await written()).toHaveLength(1);
    await manyPromises(store);
    expect(await written()).toHaveLength(2);
  });

  it('queues no further checkpoints behind one that is slow', async () => {
    const { store } = await newStore();
    const slow = Promise.withResolvers<void>();
    const put = spyOn(LogIndex.prototype, 'put').mockReturnValueOnce(slow.promise);
    for (let i = 0; i < 4; i += 1) await manyPromises(store);
    slow.resolve();
    await store.close();
    expect(put).toHaveBeenCalledOnce();
  });

  it('deletes the segments before the first one that it needs, at most four at a time', async () => {
    const { dir, store, reopen } = await newStore();
    await store.close();
    // The store is made to begin in segment 7, behind six that hold nothing.
    const folder = segmentsOf(dir);
    for (let segment = 2; segment <= 7; segment += 1) await writeFile(segmentPath(folder, segment), '');
    await withIndex(dir, (db) => new LogIndex(db).put([], emptyCheckpoint({ segment: 7, offset: 0, position: 0 })));
    const again = (await reopen()).store;
    expect([await Promise.all([again.reclaim(), again.reclaim()]), await listSegments(folder)]).toEqual([
      [true, true],
      [5, 6, 7],
    ]);
    expect([await again.reclaim(), await listSegments(folder)]).toEqual([false, [7]]);
  });
});
