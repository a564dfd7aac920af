import { describe, expect, it, onTestFinished } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { type Block, blockKey, CHECKPOINT_KEY, repairKey } from '../../../../../binlogsvr/core/store/index-format.ts';
import { emptyCheckpoint } from '../../../../../binlogsvr/core/store/ledger.ts';
import { LogIndex } from '../../../../../binlogsvr/core/store/log-index.ts';
import { FIRST_PLACE } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { openDatabase } from '../../../../../binlogsvr/core/store/store-database.ts';
import { DAMAGE_FOUND, DISK_FAILS, outcomeOf, scratch, spyOn } from './store-spies.ts';

const SLOT = { ...FIRST_PLACE, length: 1, crc: 2 };
const CHECKPOINT = emptyCheckpoint(FIRST_PLACE);
const blockAt = (last: number): Block => ({ last: instanceId(last), slots: Array(64).fill(SLOT), laterSegment: 1 });

async function newIndex() {
  const db = await openDatabase(await scratch(), true);
  onTestFinished(() => db.close());
  const index = new LogIndex(db);
  const readers = [() => index.checkpoint(), () => index.block(instanceId(64)), () => index.repairOf(instanceId(3))];
  return { db, index, readAll: () => readers.map((read) => read()) };
}

describe('LogIndex', () => {
  it('syncs every write, and writes a checkpoint together with its blocks', async () => {
    const { db, index, readAll } = await newIndex();
    const batch = spyOn(db, 'batch');
    await index.put([blockAt(64)], CHECKPOINT);
    await index.put([blockAt(128)], null);
    await index.putRepair(instanceId(3), SLOT);
    expect(batch.mock.calls.map(([ops, options]) => [(ops as unknown[]).length, options])).toEqual(
      [2, 1, 1].map((ops) => [ops, { sync: true }]),
    );
    expect(await Promise.all(readAll())).toEqual([CHECKPOINT, blockAt(64), SLOT]);
  });

  it('has nothing where a record is missing or damaged, but does not hide a failing disk', async () => {
    const { db, index, readAll } = await newIndex();
    expect(await Promise.all(readAll())).toEqual([null, null, null]);
    for (const key of [CHECKPOINT_KEY, blockKey(64), repairKey(instanceId(3))])
      await db.put(key, Buffer.from('crc?{}'));
    expect(await Promise.all(readAll())).toEqual([null, null, null]);
    const get = spyOn(db, 'get').mockRejectedValue(DAMAGE_FOUND);
    expect(await Promise.all(readAll())).toEqual([null, null, null]);
    get.mockRejectedValue(DISK_FAILS);
    expect(await Promise.all(readAll().map(outcomeOf))).toEqual(['STORE_IO', 'STORE_IO', 'STORE_IO']);
    get.mockRestore();
    await index.put([blockAt(64)], null);
    expect(await index.block(instanceId(64))).toEqual(blockAt(64));
  });

  it('keeps at most 128 blocks in memory', async () => {
    const { db, index } = await newIndex();
    const blocks = Array.from({ length: 130 }, (_, i) => blockAt(64 * (i + 1)));
    await index.put(blocks, null);
    for (const { last } of blocks) await index.block(last);
    await db.clear();
    const left = await Promise.all(blocks.map(({ last }) => index.block(last)));
    expect(left.filter((block) => block !== null)).toHaveLength(128);
  });

  it('drops the keys below an instance in bounded slices, and no other', async () => {
    const { db, index } = await newIndex();
    const kept = [Buffer.from('F'), blockKey(2112), repairKey(instanceId(2112)), CHECKPOINT_KEY];
    const keys = [...kept, ...Array.from({ length: 2111 }, (_, i) => repairKey(instanceId(i + 1)))];
    await db.batch(keys.map((key) => ({ type: 'put', key, value: key })));
    const more = [];
    for (let i = 0; i < 3; i += 1) more.push(await index.dropBelow(instanceId(2112)));
    expect(more).toEqual([true, false, false]);
    expect((await db.keys().all()).map((key) => Buffer.from(key))).toEqual(kept);
  });
});
