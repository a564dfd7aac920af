import { describe, expect, it, onTestFinished } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { CHECKPOINT_KEY } from '../../../../../binlogsvr/core/store/index-format.ts';
import { LogIndex } from '../../../../../binlogsvr/core/store/log-index.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { SegmentWriter } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import type { LogStore } from '../../../../../binlogsvr/core/store/store-port.ts';
import { StateDatabase } from '../../../../../binlogsvr/core/store/store-state.ts';
import { baseAt, retained } from './log-store-purge-contract.ts';
import { storeOptions, withIndex } from './log-store-support.ts';
import { accepted, B1, fill } from './log-store-values.ts';
import { DAMAGE_FOUND, DISK_FAILS, outcomeOf, scratch, spyOn, spyOnFiles } from './store-spies.ts';

type Calls = Readonly<Record<string, (store: LogStore) => Promise<unknown>>>;

const CHANGES = {
  write: (store) => store.write([accepted(71, B1, 'v71')]),
  putMeta: (store) => store.putMeta('k', 'v'),
  repair: (store) => store.repair({ instance: instanceId(9), ballot: B1, value: Buffer.from('v9') }),
  saveState: (store) => store.saveState(baseAt(70), []),
  purge: (store) => store.purge(baseAt(5)),
  install: (store) => store.install(baseAt(500)),
  reclaim: (store) => store.reclaim(),
} satisfies Calls;

/** These have nothing to write, and must not pretend that the store is sound either. */
const IDLE_CHANGES: Calls = {
  'empty write': (store) => store.write([]),
  'old snapshot': (store) => store.install(baseAt(1)),
};

const READS: Calls = {
  read: (store) => store.read(instanceId(70), 1),
  remains: (store) => store.remains(instanceId(70)),
  bytesFrom: (store) => store.bytesFrom(instanceId(70)),
  sampleAtOrBelow: (store) => store.sampleAtOrBelow(instanceId(70)),
  getMeta: (store) => store.getMeta('k'),
};

async function expectAll(store: LogStore, calls: Calls, outcome: string): Promise<void> {
  for (const [name, call] of Object.entries(calls)) expect(await outcomeOf(call(store)), name).toBe(outcome);
}

async function openAt(dir: string): ReturnType<typeof SegmentLogStore.open> {
  const opened = await SegmentLogStore.open(storeOptions(dir));
  onTestFinished(() => opened.store.close());
  return opened;
}

/** Opens a store with 70 applied values. */
async function usedStore() {
  const dir = await scratch();
  const { store } = await openAt(dir);
  await fill(store, 1, 70);
  return { dir, store, reopen: () => store.close().then(() => openAt(dir)) };
}

/** The next append fails a moment later. The disk would take those that follow. */
const failNextAppend = () =>
  spyOn(SegmentWriter.prototype, 'append').mockImplementationOnce((_records, done) =>
    setImmediate(done as (error: Error, slots: []) => void, DISK_FAILS, []),
  );

describe('SegmentLogStore after a failure', () => {
  it.each(['write', 'putMeta', 'repair', 'purge', 'install'] as const)(
    'refuses everything once the append of %s has failed, also what was waiting for it',
    async (name) => {
      const { store, reopen } = await usedStore();
      const append = failNextAppend();
      const outcomes = await Promise.all([CHANGES[name](store), store.putMeta('next', 'v')].map(outcomeOf));
      expect(outcomes).toEqual(['STORE_IO', 'STORE_IO']);
      await expectAll(store, { ...CHANGES, ...IDLE_CHANGES, ...READS }, 'STORE_IO');
      expect([append.mock.calls.length, store.durableSeq, store.base]).toEqual([1, 70, null]);
      expect((await reopen()).report).toMatchObject({ amnesia: null, durableSeq: 70 });
    },
  );

  describe.each([
    ['a failing disk', DISK_FAILS, null],
    ['damage', DAMAGE_FOUND, 'LevelDB: Corruption: bad block'],
  ])('of a database by %s', (_what, error, amnesia) => {
    it.each([
      ['repair', () => spyOn(LogIndex.prototype, 'putRepair')],
      ['saveState', () => spyOn(StateDatabase.prototype, 'save')],
      ['purge', () => spyOn(LogIndex.prototype, 'put')],
      ['reclaim', () => spyOn(LogIndex.prototype, 'dropBelow')],
    ] as const)('fails %s and all that follows, and has amnesia only after damage', async (name, spy) => {
      const { store, reopen } = await usedStore();
      spy().mockRejectedValueOnce(error);
      expect(await outcomeOf(CHANGES[name](store))).toBe('STORE_IO');
      await expectAll(store, { ...CHANGES, ...READS }, 'STORE_IO');
      expect((await reopen()).report).toMatchObject({ amnesia, durableSeq: 70 });
    });
  });

  it('writes no checkpoint over one that has failed', async () => {
    const { store } = await usedStore();
    const first = Promise.withResolvers<void>();
    const put = spyOn(LogIndex.prototype, 'put').mockReturnValueOnce(first.promise);
    const purges = [5, 6].map((last) => outcomeOf(store.purge(baseAt(last))));
    await store.putMeta('behind', 'both purges');
    first.reject(DISK_FAILS);
    expect([await Promise.all(purges), put.mock.calls.length]).toEqual([['STORE_IO', 'STORE_IO'], 1]);
  });

  it('does not take for damage what a database says after the disk has failed', async () => {
    const { store, reopen } = await usedStore();
    const save = Promise.withResolvers<void>();
    spyOn(StateDatabase.prototype, 'save').mockReturnValueOnce(save.promise);
    const saving = outcomeOf(CHANGES.saveState(store));
    failNextAppend();
    await outcomeOf(CHANGES.write(store));
    save.reject(DAMAGE_FOUND);
    expect([await saving, (await reopen()).report.amnesia]).toEqual(['STORE_IO', null]);
  });

  it('only reads from the moment at which it is told that it has forgotten, and keeps the first reason', async () => {
    const { store, reopen } = await usedStore();
    const calls = [CHANGES.write(store), CHANGES.putMeta(store), store.markForgotten('first')];
    expect(await Promise.all(calls.map(outcomeOf))).toEqual(['ok', 'AMNESIA', 'ok']);
    await store.markForgotten('second');
    await expectAll(store, { ...CHANGES, ...IDLE_CHANGES }, 'AMNESIA');
    await expectAll(store, READS, 'ok');
    expect((await reopen()).report.amnesia).toBe('first');
  });

  it('has amnesia without a checkpoint, is not empty, and stays so when the checkpoint is back', async () => {
    const { dir, store } = await usedStore();
    await store.close();
    const checkpoint = (await withIndex(dir, (db) => db.get(CHECKPOINT_KEY))) as Uint8Array;
    for (const value of [checkpoint.subarray(1), checkpoint]) {
      await withIndex(dir, (db) => db.put(CHECKPOINT_KEY, value));
      const opened = await openAt(dir);
      expect(opened.report).toMatchObject({ amnesia: 'no intact checkpoint in the acceptor database', empty: false });
      await expectAll(opened.store, CHANGES, 'AMNESIA');
      await opened.store.close();
    }
  });

  it('does not open while it cannot sync what it has found', async () => {
    const { reopen } = await usedStore();
    (await spyOnFiles('datasync')).mockRejectedValueOnce(DISK_FAILS);
    expect(await outcomeOf(reopen())).toBe('STORE_IO');
    expect((await reopen()).report).toMatchObject({ amnesia: null, durableSeq: 70 });
  });
});

describe('SegmentLogStore that is closed', () => {
  it.each(['putMeta', 'repair', 'purge'] as const)('first finishes %s and the write before it', async (name) => {
    const { store, reopen } = await usedStore();
    const calls = [CHANGES.write(store), CHANGES[name](store)].map(outcomeOf);
    const closing = store.close();
    await expectAll(store, { ...CHANGES, ...READS }, 'InvariantError');
    await closing;
    await expectAll(store, CHANGES, 'InvariantError');
    expect(await Promise.all(calls)).toEqual(['ok', 'ok']);
    expect(await retained((await reopen()).store)).toEqual([name === 'purge' ? 6 : 1, 71]);
  });

  it('closes no file before a repair has reached the index', async () => {
    const { store } = await usedStore();
    const close = spyOn(SegmentWriter.prototype, 'close');
    let closedEarly: boolean | undefined;
    spyOn(LogIndex.prototype, 'putRepair').mockImplementation(async () => {
      await new Promise((resolve) => setImmediate(resolve));
      closedEarly = close.mock.calls.length > 0;
    });
    await Promise.all([CHANGES.repair(store), store.close()]);
    expect(closedEarly).toBe(false);
  });
});
