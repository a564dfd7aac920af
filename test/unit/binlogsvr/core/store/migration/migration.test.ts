import { readdir } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { acceptorPath } from '../../../../../../binlogsvr/core/store/directory.ts';
import type { Block } from '../../../../../../binlogsvr/core/store/index-format.ts';
import { LogIndex } from '../../../../../../binlogsvr/core/store/log-index.ts';
import { SegmentLogStore } from '../../../../../../binlogsvr/core/store/log-store.ts';
import { SegmentWriter } from '../../../../../../binlogsvr/core/store/segment-writer.ts';
import { openDatabase } from '../../../../../../binlogsvr/core/store/store-database.ts';
import { LEGACY_IDENTITY, makeLegacyStore } from '../../../../../support/fixtures/legacy-store.ts';
import { storeOptions } from '../log-store-support.ts';
import { B1, plain, readAll } from '../log-store-values.ts';
import { DISK_FAILS, outcomeOf, scratch, spyOn, spyOnDatabases } from '../store-spies.ts';
import { LegacyHistory, lineOf } from './legacy-history.ts';

async function plainStore(sealed: number): Promise<string> {
  const dir = await scratch();
  await makeLegacyStore(dir, { sealed, ballot: B1, valueAt: (instance) => Buffer.from(`v${instance}`) });
  return dir;
}

describe('the copy of an older store', () => {
  it.each([1, 2, 11, 14, 15])('holds all that the random history %i has left, and nothing else', async (seed) => {
    const dir = await scratch();
    const history = new LegacyHistory(seed);
    const db = await openDatabase(acceptorPath(dir), true);
    await history.writeTo(db).finally(() => db.close());
    const { store, report } = await SegmentLogStore.open(storeOptions(dir));
    await using _ = store;
    const { seq, promised, meta, applied, base, values } = history;
    expect(report).toMatchObject({ identity: LEGACY_IDENTITY, amnesia: null, durableSeq: seq, promised, applied });
    expect([store.base, await store.getMeta('fact')]).toEqual([base, meta['fact']]);
    const tail = values.filter(({ instance }) => instance > (applied?.appliedIndex ?? 0));
    expect(report.tail.map(lineOf)).toEqual(tail.map(lineOf));
    for (const value of values) {
      const reading = store.read(value.instance, 1);
      if ('value' in value) expect((await reading).map(lineOf)).toEqual([lineOf(value)]);
      else {
        expect(await outcomeOf(reading)).toBe('STORE_CORRUPT');
        expect((await store.remains(value.instance))?.ballot).toBe(value.remains?.ballot);
      }
    }
  });

  it('takes 4096 values at a time and indexes them at once, and has a checkpoint only when it is whole', async () => {
    const dir = await plainStore(4096 + 64);
    const append = spyOn(SegmentWriter.prototype, 'append');
    const put = spyOn(LogIndex.prototype, 'put');
    await (await SegmentLogStore.open(storeOptions(dir))).store.close();
    expect(append.mock.calls.map(([records]) => (records as unknown[]).length)).toEqual([4096, 74]);
    expect(put.mock.calls.map(([blocks, checkpoint]) => [(blocks as Block[]).length, checkpoint !== null])).toEqual([
      [64, false],
      [1, true],
    ]);
  });

  it.each([
    ['DISK_TOO_SMALL', () => spyOnDatabases('approximateSize').mockResolvedValue(Number.MAX_SAFE_INTEGER)],
    ['STORE_IO', () => spyOn(LogIndex.prototype, 'put').mockRejectedValue(DISK_FAILS)],
    [
      'STORE_IO',
      () =>
        spyOn(SegmentWriter.prototype, 'append').mockImplementation((_records, done) =>
          (done as (error: Error, slots: []) => void)(DISK_FAILS, []),
        ),
    ],
  ])('is given up with %s, which leaves the old store as it was (%$)', async (code, disturb) => {
    const dir = await plainStore(64);
    const spy = disturb();
    await expect(SegmentLogStore.open(storeOptions(dir))).rejects.toMatchObject({
      code,
      message: expect.stringMatching(/^migrating .*(Input\/output error|unchanged)$/),
    });
    expect((await readdir(dir)).sort()).toEqual(['acceptor', 'state']);
    spy.mockRestore();
    await using store = (await SegmentLogStore.open(storeOptions(dir))).store;
    expect(plain(await readAll(store))).toEqual(Array.from({ length: 74 }, (_, i) => `${i + 1}@${B1}=v${i + 1}`));
  });
});
