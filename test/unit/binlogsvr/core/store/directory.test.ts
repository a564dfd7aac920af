import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import {
  acceptorPath,
  deleteOlderForgotten,
  discardUnfinished,
  isGivenUp,
  markAmnesia,
  markGivenUp,
  type StoreOptions,
  swapInMigrated,
} from '../../../../../binlogsvr/core/store/directory.ts';
import {
  decodeIdentity,
  encodeIdentity,
  IDENTITY_KEY,
  type StoredIdentity,
} from '../../../../../binlogsvr/core/store/identity.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import type { OpenReport } from '../../../../../binlogsvr/core/store/store-port.ts';
import { recordsOf, storeOptions, withIndex } from './log-store-support.ts';
import { accepted, B1 } from './log-store-values.ts';
import { DAMAGE_FOUND, DISK_FAILS, outcomeOf, scratch, spyOnDatabases, spyOnFiles, watchSyncs } from './store-spies.ts';

const namesIn = async (dir: string): Promise<string[]> => (await readdir(dir)).sort();

async function reportOf(options: StoreOptions): Promise<OpenReport> {
  const { store, report } = await SegmentLogStore.open(options);
  await store.close();
  return report;
}

/** Makes a closed store with one applied value. */
async function usedStore() {
  const dir = await scratch();
  const options = storeOptions(dir);
  const { store, report } = await SegmentLogStore.open(options);
  await store.write([accepted(1, B1, 'kept')]);
  await store.saveState({ appliedIndex: instanceId(1), json: '{}' }, []);
  await store.close();
  const whole = { identity: report.identity, durableSeq: 1, applied: { appliedIndex: 1 }, amnesia: null };
  return { dir, options, whole };
}

/** Leaves a folder with a file in it, as an interrupted process would. */
async function leave(dir: string, name: string): Promise<void> {
  await mkdir(join(dir, name, 'segments'), { recursive: true });
  await writeFile(join(dir, name, 'CURRENT'), 'half written');
}

describe("the store's directory", () => {
  it('has a new store on disk before it gives it its name, and the name before the store is used', async () => {
    const dir = await scratch();
    await leave(dir, 'acceptor.building');
    const synced = await watchSyncs(dir);
    const batch = spyOnDatabases('batch');
    await reportOf(storeOptions(dir));
    expect(synced.slice(0, 5)).toEqual([
      'acceptor.building/segments: 0000000001.seg',
      expect.stringMatching(/^acceptor.building: .*CURRENT.* segments$/),
      '.: acceptor.next',
      expect.stringMatching(/^acceptor: .*CURRENT/),
      '.: acceptor',
    ]);
    expect(batch.mock.calls.map(([, options]) => options)).toEqual([{ sync: true }, { sync: true }]);
  });

  it('keeps and uses the complete copy if a process died between the two renames of a swap', async () => {
    const { dir, options, whole } = await usedStore();
    await rename(acceptorPath(dir), join(dir, 'acceptor.next'));
    await leave(dir, 'acceptor.migrated');
    await discardUnfinished(dir);
    expect(await namesIn(dir)).toEqual(['acceptor.migrated', 'acceptor.next', 'state']);
    expect(await reportOf(options)).toMatchObject(whole);
    expect(await namesIn(dir)).toEqual(['acceptor', 'state']);
  });

  it('syncs each rename of a swap, and takes the name from an unused copy before it deletes that', async () => {
    const dir = await scratch();
    for (const name of ['acceptor', 'acceptor.next']) await leave(dir, name);
    const synced = await watchSyncs(dir);
    await swapInMigrated(dir);
    for (const name of ['acceptor.next', 'acceptor.building']) await leave(dir, name);
    await discardUnfinished(dir);
    expect(synced).toEqual([
      '.: acceptor.migrated acceptor.next',
      '.: acceptor acceptor.migrated',
      '.: acceptor acceptor.building acceptor.migrated',
    ]);
    expect(await namesIn(dir)).toEqual(['acceptor']);
  });

  it('syncs the mark of amnesia and its name', async () => {
    const dir = await scratch();
    await mkdir(acceptorPath(dir));
    const synced = await watchSyncs(dir);
    await markAmnesia(dir, 'lost', silentLogger);
    expect(synced).toEqual(['acceptor/AMNESIA: 4 bytes', 'acceptor: AMNESIA']);
  });

  it('keeps a store whose history was given up, however many damaged ones follow it', async () => {
    const { dir, options } = await usedStore();
    await markGivenUp(dir, silentLogger);
    expect([isGivenUp(dir), (await reportOf(options)).amnesia]).toEqual([
      true,
      'an operator has chosen another history',
    ]);
    const names: string[] = [];
    for (const wallMs of [1000, 2000, 3000]) {
      await leave(dir, 'acceptor.next');
      names.push(basename((await SegmentLogStore.forget({ ...options, clockWall: () => wallMs }, 'why')).setAside));
      await deleteOlderForgotten(dir);
    }
    expect([isGivenUp(dir), await namesIn(dir)]).toEqual([false, ['acceptor', names[2], names[0]]]);
    await rm(acceptorPath(dir), { recursive: true });
    await rename(join(dir, names[0] as string), acceptorPath(dir));
    expect((await recordsOf(dir)).map(({ payload }) => `${payload}`)).toEqual(['kept']);
  });

  it('marks the replacement of a store that is gone as one that has forgotten', async () => {
    const options = storeOptions(join(await scratch(), 'gone'));
    const synced = await watchSyncs(options.dir);
    await SegmentLogStore.forget(options, 'why');
    expect(synced.at(-1)).toBe('.: acceptor');
    await using store = (await SegmentLogStore.open(options)).store;
    expect(await store.getMeta('amnesiac')).toBe('why');
  });

  it.each([false, true])('sets no store aside that is in use or belongs to another (suspect: %s)', async (suspect) => {
    const { options, whole } = await usedStore();
    const forget = (as: Partial<StoreOptions>) =>
      outcomeOf(SegmentLogStore.forget({ ...options, suspect, ...as }, 'why'));
    expect([await forget({ node: nodeId(2) }), await forget({ cluster: 'beta' })]).toEqual([
      'DIR_FOREIGN',
      'DIR_FOREIGN',
    ]);
    const { store, report } = await SegmentLogStore.open({ ...options, suspect });
    await using _ = store;
    expect(report).toMatchObject(whole);
    expect(await forget({})).toBe('DIR_IN_USE');
  });

  it.each(['open', 'get'] as const)('takes damage that %s finds for amnesia, but not a failing disk', async (call) => {
    const { options, whole } = await usedStore();
    const spy = spyOnDatabases(call).mockRejectedValue(DISK_FAILS);
    expect(await outcomeOf(reportOf(options))).toBe('STORE_IO');
    expect(await outcomeOf(SegmentLogStore.forget(options, 'why'))).toBe('STORE_IO');
    spy.mockRejectedValue(DAMAGE_FOUND);
    expect(await outcomeOf(reportOf(options))).toBe('AMNESIA');
    spy.mockRestore();
    expect(await reportOf(options)).toMatchObject(whole);
  });

  it('is neither used nor replaced if it cannot be synced', async () => {
    const { options, whole } = await usedStore();
    const fresh = storeOptions(await scratch());
    const sync = (await spyOnFiles('sync')).mockRejectedValue(DISK_FAILS);
    for (const call of [() => reportOf(options), () => reportOf(fresh), () => SegmentLogStore.forget(options, 'why')]) {
      expect(await outcomeOf(call())).toBe('STORE_IO');
    }
    sync.mockRestore();
    expect(await reportOf(options)).toMatchObject(whole);
  });

  it('makes no new database over one that has lost a file', async () => {
    const { dir, options, whole } = await usedStore();
    await rename(join(acceptorPath(dir), 'CURRENT'), join(dir, 'CURRENT'));
    expect(await outcomeOf(reportOf(options))).toBe('AMNESIA');
    await rename(join(dir, 'CURRENT'), join(acceptorPath(dir), 'CURRENT'));
    expect(await reportOf(options)).toMatchObject(whole);
  });

  it('refuses a store whose identity has an unknown format, is damaged or is missing', async () => {
    const { dir, options } = await usedStore();
    const stored = await withIndex(dir, async (db) => decodeIdentity((await db.get(IDENTITY_KEY)) as Uint8Array));
    const record = encodeIdentity({ ...(stored as StoredIdentity), format: 0 });
    const outcomes = [];
    for (const value of [record, record.subarray(1), null]) {
      await withIndex(dir, (db) => (value === null ? db.del(IDENTITY_KEY) : db.put(IDENTITY_KEY, value)));
      outcomes.push(await outcomeOf(reportOf(options)));
    }
    expect(outcomes).toEqual(['STORE_FORMAT', 'AMNESIA', 'AMNESIA']);
  });
});
