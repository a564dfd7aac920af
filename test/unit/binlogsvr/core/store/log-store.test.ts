import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import {
  chmod,
  cp,
  type FileHandle,
  mkdir,
  open as openFile,
  readdir,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { acceptorPath, deleteOlderForgotten, statePath } from '../../../../../binlogsvr/core/store/directory.ts';
import {
  decodeIdentity,
  encodeIdentity,
  IDENTITY_KEY,
  STORE_FORMAT,
  type StoredIdentity,
} from '../../../../../binlogsvr/core/store/identity.ts';
import { blockKey, CHECKPOINT_KEY } from '../../../../../binlogsvr/core/store/index-format.ts';
import { LogIndex } from '../../../../../binlogsvr/core/store/log-index.ts';
import { SegmentLogStore } from '../../../../../binlogsvr/core/store/log-store.ts';
import { settleEnd } from '../../../../../binlogsvr/core/store/replay.ts';
import { listSegments, segmentPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN } from '../../../../../binlogsvr/core/store/segment-writer.ts';
import { CONFIG_STATE } from '../../../../../binlogsvr/core/store/store-port.ts';
import { eventually } from '../../../../support/wait.ts';
import { logStoreContract, type StoreHarness } from './log-store-contract.ts';
import { baseAt, logStorePurgeContract, reclaimAll, retained } from './log-store-purge-contract.ts';
import {
  BALLOT_BYTE,
  damageEntry,
  loseRecord,
  recordsOf,
  segmentsOf,
  storeOptions,
  TempDir,
  withIndex,
} from './log-store-support.ts';
import { accepted, B1, B2, fill, plain, promised, readAll } from './log-store-values.ts';

async function harness(): Promise<StoreHarness> {
  const temp = await TempDir.make();
  const options = storeOptions(temp.path);
  return {
    open: (as) =>
      SegmentLogStore.open({
        ...options,
        cluster: as?.cluster ?? options.cluster,
        node: as?.node === undefined ? options.node : nodeId(as.node),
      }),
    damage: (instance) => damageEntry(temp.path, instance),
    forget: async (reason) => {
      await SegmentLogStore.forget(options, reason);
    },
    dispose: () => temp[Symbol.asyncDispose](),
  };
}

logStoreContract('SegmentLogStore', harness);
logStorePurgeContract('SegmentLogStore', harness);

describe('SegmentLogStore', () => {
  let temp: TempDir;
  beforeEach(async () => {
    temp = await TempDir.make();
  });
  afterEach(() => temp[Symbol.asyncDispose]());

  const open = (): ReturnType<typeof SegmentLogStore.open> => SegmentLogStore.open(storeOptions(temp.path));

  async function make(work: (store: SegmentLogStore) => Promise<void>): Promise<void> {
    const { store } = await open();
    await work(store);
    await store.close();
  }

  async function segmentSizes(): Promise<number[]> {
    const folder = segmentsOf(temp.path);
    return Promise.all((await listSegments(folder)).map(async (n) => (await stat(segmentPath(folder, n))).size));
  }

  /** Without the state database the store has no hint of how far it had come, as after a power cut. */
  const loseHint = (): Promise<void> => rm(statePath(temp.path), { recursive: true });

  it('is readable only by its own user, even if it was readable by all before', async () => {
    await chmod(temp.path, 0o755);
    await make(async () => {});
    expect((await stat(temp.path)).mode & 0o777).toBe(0o700);
  });

  it('writes a checkpoint in the background', async () => {
    await make(async (store) => {
      await store.write([promised(B1), accepted(1, B1, 'old'), accepted(1, B2, 'v1')]);
      await fill(store, 1, 1300);
      await store.write([accepted(1301, B1, 'open')]);
    });
    const checkpoint = await withIndex(temp.path, (db) => new LogIndex(db).checkpoint());
    expect(checkpoint?.sealed).toBeGreaterThanOrEqual(1024);
    const { store, report } = await open();
    expect(report).toMatchObject({ promised: B2, amnesia: null, durableSeq: 1304 });
    expect((await readAll(store)).length).toBe(1301);
    await store.close();
  });

  it.each([
    ['an accepted value', 3, 'acceptor record 3 is missing'],
    ['a replaced value', 2, 'acceptor record 2 is missing'],
    ['a promise', 1, 'acceptor record 1 is missing'],
    // The last write counts as a whole, so its first record goes with it.
    ['the newest record', 5, 'acceptor record 5 was durable, the newest one is 3'],
  ] as const)('the loss of %s is amnesia, and stays so', async (_what, seq, reason) => {
    await make(async (store) => {
      await store.write([promised(B1), accepted(1, B1, 'a'), accepted(2, B1, 'b')]);
      await store.write([accepted(1, B2, 'a2'), accepted(3, B1, 'c')]);
    });
    await loseRecord(temp.path, seq);
    for (let round = 0; round < 2; round += 1) {
      const { store, report } = await open();
      expect(report).toMatchObject({ amnesia: reason, empty: false });
      await expect(store.write([accepted(4, B1, 'd')])).rejects.toMatchObject({ code: 'AMNESIA' });
      await expect(store.putMeta('k', 'v')).rejects.toMatchObject({ code: 'AMNESIA' });
      await store.close();
    }
  });

  it('the loss of the newest write is amnesia, also if the store was never closed', async () => {
    await using copy = await TempDir.make();
    await make(async (store) => {
      await store.write([accepted(1, B1, 'a')]);
      await eventually('a copy of the running store notices the loss', async () => {
        await rm(copy.path, { recursive: true });
        await cp(temp.path, copy.path, { recursive: true });
        await loseRecord(copy.path, 1);
        const opened = await SegmentLogStore.open(storeOptions(copy.path));
        await opened.store.close();
        return opened.report.amnesia === 'acceptor record 1 was durable, the newest one is 0';
      });
    });
  });

  it('keeps the newest damaged store, and every store whose history an operator has given up', async () => {
    const kept = ['acceptor', 'acceptor.forgotten-3', 'acceptor.set-aside-1', 'acceptor.set-aside-2'];
    for (const name of [...kept, 'acceptor.forgotten-1', 'acceptor.forgotten-2']) await mkdir(join(temp.path, name));
    await deleteOlderForgotten(temp.path);
    expect((await readdir(temp.path)).sort()).toEqual(kept);
  });

  it('deletes the segments beyond its end durably, so that a power cut cannot bring them back', async () => {
    await make((store) => fill(store, 1, 3));
    const folder = segmentsOf(temp.path);
    const segments = await listSegments(folder);
    await writeFile(segmentPath(folder, segments.at(-1)! + 1), 'torn');
    await using handle = await openFile(folder);
    const synced: number[] = [];
    const spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync');
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: FileHandle) {
      synced.push((await this.stat()).ino);
    });
    await settleEnd(folder, { segment: segments.at(-1)!, offset: 0, position: 0 }, 0);
    expect(await listSegments(folder)).toEqual(segments);
    expect(synced).toContain((await handle.stat()).ino);
  });

  it('a later write proves a loss even without the hint', async () => {
    await make(async (store) => {
      for (const i of [1, 2, 3]) await store.write([accepted(i, B1, `v${i}`)]);
    });
    await loseHint();
    await damageEntry(temp.path, instanceId(2));
    const { store, report } = await open();
    expect(report.amnesia).toBe('acceptor record 2 (log entry 2) is damaged');
    await store.close();
  });

  it('the last write is no longer taken for a torn one once the store has been opened again', async () => {
    await make((store) => fill(store, 1, 3));
    await make(async () => {});
    await loseHint();
    await loseRecord(temp.path, 3);
    const { store, report } = await open();
    expect(report.amnesia).toBe('the acceptor record of log entry 3 is damaged');
    await store.close();
  });

  it('the loss of an installed snapshot is amnesia, although it has no sequence number', async () => {
    await make((store) => fill(store, 1, 3));
    const before = await withIndex(temp.path, (db) => db.get(CHECKPOINT_KEY));
    await make((store) => store.install(baseAt(500)));
    await withIndex(temp.path, (db) => db.put(CHECKPOINT_KEY, before as Uint8Array));
    await loseRecord(temp.path, 0);
    const { store, report } = await open();
    expect(report.amnesia).toMatch(/bytes of records were durable/);
    await store.close();
  });

  it('an older checkpoint only makes the replay longer', async () => {
    await make(async () => {});
    const first = await withIndex(temp.path, (db) => db.get(CHECKPOINT_KEY));
    await make(async (store) => {
      await fill(store, 1, 1500);
      await store.putMeta('k', 'v');
      await store.install(baseAt(5000));
      await fill(store, 5001, 5200);
      await store.purge(baseAt(5100));
    });
    await withIndex(temp.path, (db) => db.put(CHECKPOINT_KEY, first as Uint8Array));
    const { store, report } = await open();
    expect(report).toMatchObject({ amnesia: null, durableSeq: 1701, applied: { appliedIndex: 5200 } });
    expect(await store.getMeta('k')).toBe('v');
    expect(await retained(store)).toEqual([5101, 5200]);
    await store.close();
  });

  /** Only the first page of a write is lost. The next process writes a record of the same size in its place. */
  async function tornThenOverwritten(): Promise<string[]> {
    await make(async (store) => {
      await store.write([accepted(1, B1, 'a')]);
      await store.write([accepted(2, B1, 'b'), accepted(2, B1, 'c')]);
    });
    await loseHint();
    await loseRecord(temp.path, 2);
    const first = await open();
    expect(first.report).toMatchObject({ amnesia: null, durableSeq: 1 });
    await first.store.write([accepted(2, B2, 'x')]);
    await first.store.close();
    const { store, report } = await open();
    await store.close();
    return plain(report.tail);
  }

  it('a torn write is dropped as a whole and never comes back', async () => {
    expect(await tornThenOverwritten()).toEqual([`1@${B1}=a`, `2@${B2}=x`]);
  });

  it('without torn-write-is-erased a piece of it replaces a later vote', async () => {
    onTestFinished(switchOff('torn-write-is-erased'));
    expect(await tornThenOverwritten()).toEqual([`1@${B1}=a`, `2@${B1}=c`]);
  });

  it('a small store has one small segment, and a small write does not make it grow', async () => {
    await make((store) => fill(store, 1, 100));
    expect(await segmentSizes()).toEqual([SEGMENT_BYTES_MIN]);
  });

  it('preallocates the next segment when the current one is half full, and continues there', async () => {
    await make(async (store) => {
      await store.write([accepted(1, B1, 'x'.repeat(SEGMENT_BYTES_MIN * 0.75))]);
      await expect.poll(segmentSizes).toEqual([SEGMENT_BYTES_MIN, 4 * SEGMENT_BYTES_MIN]);
      for (let i = 2; i < 10; i += 1) await store.write([accepted(i, B1, 'x'.repeat(10_000))]);
    });
    expect((await recordsOf(temp.path)).at(-1)?.slot.segment).toBe(2);
    expect((await segmentSizes())[1]).toBe(4 * SEGMENT_BYTES_MIN);
  });

  const LARGE = 128 * 1024;
  const large = (i: number): string => `v${i}`.padEnd(LARGE);

  /** Writes and applies 25 MiB, which spans several segments. */
  async function fillLarge(store: SegmentLogStore): Promise<void> {
    for (let i = 1; i <= 200; i += 4) await store.write([0, 1, 2, 3].map((n) => accepted(i + n, B1, large(i + n))));
    await store.saveState({ appliedIndex: instanceId(200), json: '{}' }, []);
  }

  it('a purge deletes the segment files that hold nothing retained', async () => {
    await make(async (store) => {
      await fillLarge(store);
      await store.purge(baseAt(135));
      await reclaimAll(store);
      expect(await store.bytesFrom(instanceId(1))).toBeCloseTo(65 * LARGE, -5);
    });
    const kept = (await recordsOf(temp.path)).filter(({ instance }) => instance > 0 && instance <= 135);
    expect(kept.length * LARGE).toBeLessThanOrEqual(2 * SEGMENT_BYTES_MAX);
    expect(await listSegments(segmentsOf(temp.path))).not.toContain(1);
    const { store, report } = await open();
    expect(report.amnesia).toBeNull();
    const values = (await readAll(store, 136)).map(({ value }) => Buffer.from(value).toString().trimEnd());
    expect(values).toEqual(Array.from({ length: 65 }, (_, i) => `v${136 + i}`));
    await store.close();
  });

  it.each([
    ['is still open', 200],
    ['is sealed by now', 330],
  ])('a purge keeps the old segment of a value that came early and %s', async (_what, upTo) => {
    await make(async (store) => {
      await store.write([accepted(260, B1, 'v260')]);
      await fillLarge(store);
      if (upTo > 200) {
        await fill(store, 201, 259);
        await fill(store, 261, upTo);
      }
      await store.purge(baseAt(135));
      await reclaimAll(store);
    });
    const { store, report } = await open();
    expect(report.amnesia).toBeNull();
    expect(plain(await store.read(instanceId(260), 1))).toEqual([`260@${B1}=v260`]);
    await store.close();
  });

  it('a lost segment file is STORE_CORRUPT if it held only sealed values, and amnesia if it was the newest', async () => {
    await make(fillLarge);
    await make(async () => {});
    const newest = (await recordsOf(temp.path)).at(-1)?.slot.segment as number;
    await rm(segmentPath(segmentsOf(temp.path), 1));
    await make(async (store) => {
      await expect(store.read(instanceId(1), 1)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
      expect(await store.remains(instanceId(1))).toBeNull();
      await store.repair({ instance: instanceId(1), ballot: B1, value: Buffer.from('v1') });
      expect(plain(await store.read(instanceId(1), 1))).toEqual(['1@chosen=v1']);
    });
    await rm(segmentPath(segmentsOf(temp.path), newest));
    const { store, report } = await open();
    expect(report.amnesia).toBe(`segment ${newest} is missing`);
    await store.close();
  });

  it('a damaged record above the checkpoint is amnesia, below it STORE_CORRUPT on read', async () => {
    await make((store) => fill(store, 1, 70));
    await make(async () => {}); // seals 64
    await damageEntry(temp.path, instanceId(20));
    const { store, report } = await open();
    expect(report.amnesia).toBeNull();
    await expect(store.read(instanceId(20), 100)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
    await store.close();
    await damageEntry(temp.path, instanceId(66));
    const second = await open();
    expect(second.report.amnesia).toMatch(/log entry 66 is damaged/);
    await second.store.close();
  });

  it('a damaged ballot fits no value', async () => {
    await make((store) => fill(store, 1, 70));
    await make(async () => {}); // seals 64
    await damageEntry(temp.path, instanceId(20), BALLOT_BYTE);
    const { store } = await open();
    await expect(store.read(instanceId(20), 100)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
    const remains = await store.remains(instanceId(20));
    expect(remains?.ballot).not.toBe(B1);
    expect(remains?.fits(Buffer.from('v20'))).toBe(false);
    expect(await store.remains(instanceId(900)), 'no such record').toBeNull();
    await store.close();
  });

  it('a lost index block costs its values a second fetch, one by one', async () => {
    await make((store) => fill(store, 1, 130));
    await make(async () => {});
    await withIndex(temp.path, (db) => db.del(blockKey(64)));
    const { store, report } = await open();
    expect(report.amnesia).toBeNull();
    await expect(store.read(instanceId(64), 100)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
    expect(await store.remains(instanceId(64)), 'nothing to compare the record with').toBeNull();
    await store.repair({ instance: instanceId(64), ballot: B1, value: Buffer.from('v64') });
    expect(plain(await store.read(instanceId(64), 1))[0]).toBe('64@chosen=v64');
    expect(plain(await store.read(instanceId(65), 1))).toEqual([`65@${B1}=v65`]);
    await store.close();
  });

  it('an acceptor database that went back is amnesia', async () => {
    await make((store) => fill(store, 1, 10));
    const older = await temp.copyOf('older', acceptorPath(temp.path));
    await make((store) => fill(store, 11, 20));
    await rm(acceptorPath(temp.path), { recursive: true });
    await rename(older, acceptorPath(temp.path));
    const { store, report } = await open();
    expect(report.amnesia).toBe('acceptor record 20 was durable, the newest one is 10');
    await store.close();
  });

  it('the state database of another store is not its own', async () => {
    await make((store) => fill(store, 1, 10));
    await rm(acceptorPath(temp.path), { recursive: true });
    const { store, report } = await open();
    expect(report).toMatchObject({ empty: true, applied: null, amnesia: null });
    await store.close();
  });

  it('without its state database it starts from the checkpoint, which is no amnesia', async () => {
    await make((store) => fill(store, 1, 1500));
    await make(async () => {});
    await rm(statePath(temp.path), { recursive: true });
    const { store, report } = await open();
    expect(report).toMatchObject({ amnesia: null, durableSeq: 1500, applied: { appliedIndex: 1500 } });
    await store.close();
  });

  it('a garbled state database is rebuilt', async () => {
    await make((store) => fill(store, 1, 3));
    for (const name of await readdir(statePath(temp.path))) {
      if (name.startsWith('MANIFEST')) await writeFile(join(statePath(temp.path), name), 'garbage');
    }
    const { store, report } = await open();
    expect(report).toMatchObject({ amnesia: null, applied: null });
    expect(report.tail.length).toBe(3);
    await store.close();
  });

  it('refuses a newer format by its version', async () => {
    await make(async () => {});
    await withIndex(temp.path, async (db) => {
      const identity = decodeIdentity((await db.get(IDENTITY_KEY)) as Uint8Array) as StoredIdentity;
      await db.put(IDENTITY_KEY, encodeIdentity({ ...identity, format: STORE_FORMAT + 1 }));
    });
    await expect(open()).rejects.toMatchObject({
      code: 'STORE_FORMAT',
      message: expect.stringContaining(`version ${STORE_FORMAT + 1}`),
    });
    await expect(SegmentLogStore.forget(storeOptions(temp.path), 'x')).rejects.toMatchObject({ code: 'STORE_FORMAT' });
  });

  it('a lost CURRENT file is amnesia, not a new store; forget sets the old one aside', async () => {
    await make((store) => fill(store, 1, 3));
    await rm(join(acceptorPath(temp.path), 'CURRENT'));
    await expect(open()).rejects.toMatchObject({ code: 'AMNESIA' });
    const { setAside } = await SegmentLogStore.forget(storeOptions(temp.path), 'CURRENT was lost');
    expect(existsSync(setAside)).toBe(true);
    const { store, report } = await open();
    expect(report).toMatchObject({ empty: true, amnesia: null });
    expect(await store.getMeta('amnesiac')).toBe('CURRENT was lost');
    await expect(SegmentLogStore.forget(storeOptions(temp.path), 'x')).rejects.toMatchObject({ code: 'DIR_IN_USE' });
    await store.close();
  });

  it('facts are bounded', async () => {
    await make(async (store) => {
      await expect(store.putMeta('k', 'x'.repeat(300_000))).rejects.toMatchObject({ code: 'TOO_LARGE' });
      await store.putMeta('k', 'small');
    });
  });

  it('the state at a change of the voters is as large as it is, and leaves the facts their room', async () => {
    const json = 'x'.repeat(1_000_000);
    await make((store) => store.putMeta(CONFIG_STATE, json));
    const { store } = await open();
    expect(await store.getMeta(CONFIG_STATE)).toBe(json);
    await store.putMeta('k', 'small');
    await store.close();
  });

  const WRITER = join(import.meta.dirname, 'log-store-writer.ts');
  type FromWriter = { instance?: number; seq?: number; purged?: number; failed?: string; again?: string };

  async function expectConfirmed(confirmed: FromWriter): Promise<void> {
    const { store, report } = await open();
    expect(report.amnesia).toBeNull();
    expect(report.durableSeq).toBeGreaterThanOrEqual(confirmed.seq as number);
    const purged = store.base?.appliedIndex ?? 0;
    expect(purged).toBeGreaterThanOrEqual(confirmed.purged ?? 0);
    const all = await readAll(store, purged + 1);
    expect(purged + all.length).toBeGreaterThanOrEqual(confirmed.instance as number);
    for (const e of all) expect(Buffer.from(e.value).toString('latin1', 0, 20).trimEnd()).toBe(`value ${e.instance}`);
    await store.close();
  }

  it('kill -9 loses nothing that was confirmed', { timeout: 60_000 }, async () => {
    const child = fork(WRITER, [temp.path], { stdio: 'inherit', execArgv: [] });
    const confirmed: FromWriter = {};
    child.on('message', (message: FromWriter) => {
      Object.assign(confirmed, message);
      if (message.instance === 1500) child.kill('SIGKILL');
    });
    await once(child, 'exit');
    expect(confirmed.instance).toBeGreaterThanOrEqual(1500);
    await expectConfirmed(confirmed);
  });

  it.each([700, 1111, 1690])('kill -9 while purging, at %i, loses nothing either', { timeout: 60_000 }, async (at) => {
    const child = fork(WRITER, [temp.path, 'purge'], { stdio: 'inherit', execArgv: [] });
    const confirmed: FromWriter = {};
    child.on('message', (message: FromWriter) => {
      Object.assign(confirmed, message);
      if (message.instance === at) child.kill('SIGKILL');
    });
    await once(child, 'exit');
    expect(confirmed.purged).toBeGreaterThan(0);
    await expectConfirmed(confirmed);
  });

  it('a write the disk refuses is STORE_IO, and so is everything after it', { timeout: 60_000 }, async () => {
    // Files may not grow beyond 1 MiB (ulimit counts in 512-byte blocks): write(2) fails as on a full disk.
    const child = spawn('sh', ['-c', 'ulimit -f 2048; exec "$0" "$@"', process.execPath, WRITER, temp.path], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    const last: FromWriter = {};
    child.on('message', (message: FromWriter) => Object.assign(last, message));
    await once(child, 'exit');
    expect(last).toMatchObject({ failed: 'STORE_IO', again: 'STORE_IO' });
    await expectConfirmed(last);
  });
});
