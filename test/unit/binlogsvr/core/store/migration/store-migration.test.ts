import { fork } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { cp, mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Ballot, instanceId } from '../../../../../../base/brands.ts';
import { silentLogger } from '../../../../../../base/ports.ts';
import { Prng } from '../../../../../../base/prng.ts';
import { systemClock } from '../../../../../../base/system/system-clock.ts';
import type { NodeAddress } from '../../../../../../base/topology.ts';
import { openWhenPossible } from '../../../../../../binlogsvr/api/closed-store.ts';
import { acceptorPath } from '../../../../../../binlogsvr/core/store/directory.ts';
import { decodeIdentity, IDENTITY_KEY } from '../../../../../../binlogsvr/core/store/identity.ts';
import { SegmentLogStore } from '../../../../../../binlogsvr/core/store/log-store.ts';
import {
  encodeLogKey,
  type JournalRecord,
  RECORD_CLASS,
} from '../../../../../../binlogsvr/core/store/migration/legacy-records.ts';
import { createBinlogsvrClient } from '../../../../../../proto/binlogsvr-client.ts';
import { SmallDisk } from '../../../../../support/faults/small-disk.ts';
import { encodeJournal, LEGACY_IDENTITY, makeLegacyStore } from '../../../../../support/fixtures/legacy-store.ts';
import { PowerCutDisk, powerCutUnavailable } from '../../../../../support/power-cut/disk.ts';
import { rpcNodes } from '../../../../../support/rpc-nodes.ts';
import { canRun, EXTRA, requireInCi } from '../../../../../support/tier.ts';
import { storeOptions, TempDir, withIndex } from '../log-store-support.ts';
import { B1, plain, readAll } from '../log-store-values.ts';

const OPENER = join(import.meta.dirname, '../log-store-opener.ts');

type Size = Readonly<{ sealed: number; valueBytes: number }>;
const SMALL: Size = { sealed: 192, valueBytes: 0 };
/** Copying a store of this size takes several writes, index batches and segments. */
const LARGE: Size = { sealed: 2560, valueBytes: 4000 };

const valueAt = (instance: number, { valueBytes }: Size): Buffer => Buffer.from(`v${instance}`.padEnd(valueBytes));
const entryKey = (instance: number): Buffer => encodeLogKey(instance, RECORD_CLASS.entry, instance);

const makeOld = (dir: string, size: Size): Promise<void> =>
  makeLegacyStore(dir, { sealed: size.sealed, ballot: B1, valueAt: (instance) => valueAt(instance, size) });

const formatOf = (dir: string): Promise<number | undefined> =>
  withIndex(dir, async (db) => decodeIdentity((await db.get(IDENTITY_KEY)) as Uint8Array)?.format);

const digest = (values: readonly Uint8Array[]): string =>
  createHash('sha256').update(Buffer.concat(values)).digest('hex');

/** The store opens in format 3 with all that the old one held, and nothing of the migration is left. */
async function expectMigrated(dir: string, size: Size): Promise<void> {
  const count = size.sealed + 10;
  const { store, report } = await SegmentLogStore.open(storeOptions(dir));
  try {
    expect(report).toMatchObject({ identity: LEGACY_IDENTITY, amnesia: null, promised: B1, durableSeq: count });
    // A power cut may take the unsynced state, and then the old checkpoint's state counts.
    const applied = report.applied?.appliedIndex as number;
    expect([size.sealed, size.sealed + 5]).toContain(applied);
    expect(report.tail.map(({ instance }) => instance - applied)).toEqual(
      Array.from({ length: count - applied }, (_, i) => i + 1),
    );
    expect(await store.getMeta('fact')).toBe('kept');
    const written = Array.from({ length: count }, (_, i) => valueAt(i + 1, size));
    expect(digest((await readAll(store)).map(({ value }) => value))).toBe(digest(written));
  } finally {
    await store.close();
  }
  expect(await formatOf(dir)).toBe(3);
  expect((await readdir(dir)).sort()).toEqual(['acceptor', 'state']);
}

let temp: TempDir;
let dir: string;
beforeEach(async () => {
  temp = await TempDir.make();
  dir = join(temp.path, 'store');
});
afterEach(() => temp[Symbol.asyncDispose]());

describe('migration of an older store', () => {
  it('keeps everything, and the node tells its progress to whoever asks meanwhile', async () => {
    await makeOld(dir, LARGE);
    const self = (await rpcNodes(1))[0] as NodeAddress;
    const security = { clusterSecret: 'a secret of a store that is migrated', tls: null };
    await using client = createBinlogsvrClient(`127.0.0.1:${self.rpc}`, security);
    const answers: string[] = [];
    const { store, report } = await openWhenPossible(
      (tell) =>
        SegmentLogStore.open({
          ...storeOptions(dir),
          onMigration: async (progress) => {
            await tell(progress);
            answers.push(await client.status(10_000).then(String, (error: Error) => error.message));
          },
        }),
      { self, security, clock: systemClock, log: silentLogger },
    );
    await store.close();
    expect(report.applied).toEqual({ appliedIndex: LARGE.sealed + 5, json: '{"saved":1}' });
    const percents = answers.map((answer) => /from format 1 to format 3: (\d+) %/.exec(answer)?.[1]);
    expect(percents).toEqual(['0', '40', '81', '100']);
    await expectMigrated(dir, LARGE);
  });

  it('a damaged chosen value stays damaged, keeps its remains and can be repaired', async () => {
    await makeOld(dir, SMALL);
    await withIndex(dir, async (db) => {
      const record = Buffer.from((await db.get(entryKey(20))) as Uint8Array);
      await db.put(entryKey(20), record.fill('x', record.length - 1));
      await db.del(entryKey(30));
      await db.del(encodeLogKey(128, RECORD_CLASS.block, 0));
    });
    const { store, report } = await SegmentLogStore.open(storeOptions(dir));
    await using _ = store;
    expect(report.amnesia).toBeNull();
    const unreadable: number[] = [];
    for (let i = 1; i <= SMALL.sealed + 10; i += 1) {
      await store.read(instanceId(i), 1).catch((error: unknown) => {
        expect(error).toMatchObject({ code: 'STORE_CORRUPT' });
        unreadable.push(i);
      });
    }
    expect(unreadable).toEqual([20, 30, ...Array.from({ length: 64 }, (_, i) => 65 + i)]);
    const remains = await store.remains(instanceId(20));
    expect(remains?.ballot).toBe(B1);
    expect(['v20', 'v2x'].map((value) => remains?.fits(Buffer.from(value)))).toEqual([true, false]);
    expect(await store.remains(instanceId(30))).toBeNull();
    await store.repair({ instance: instanceId(20), ballot: B1, value: Buffer.from('v20') });
    expect(plain(await store.read(instanceId(20), 1))).toEqual(['20@chosen=v20']);
  });

  it.each([
    [195, 'acceptor record 195 is missing'],
    [202, 'acceptor record 202 was durable, the newest one is 201'],
  ])('a store that lost record %i has amnesia, is not migrated, and can be set aside', async (lost, reason) => {
    await makeOld(dir, SMALL);
    await withIndex(dir, (db) => db.del(entryKey(lost)));
    for (let round = 0; round < 2; round += 1) {
      await expect(SegmentLogStore.open(storeOptions(dir))).rejects.toMatchObject({
        code: 'AMNESIA',
        message: expect.stringContaining(reason),
      });
      // The amnesia is remembered even when the hint that showed it is gone.
      await rm(join(dir, 'state'), { recursive: true });
    }
    await SegmentLogStore.forget(storeOptions(dir), reason);
    const { store, report } = await SegmentLogStore.open(storeOptions(dir));
    await store.close();
    expect(report).toMatchObject({ empty: true, amnesia: null });
    expect(report.identity.storeId).not.toBe(LEGACY_IDENTITY.storeId);
  });

  it('keeps the highest promise and the newest facts of any journal, or has amnesia if one is damaged', async () => {
    for (let seed = 1; seed <= 12; seed += 1) {
      const random = new Prng(seed);
      const old = join(temp.path, `journal-${seed}`);
      await makeOld(old, { sealed: 64, valueBytes: 0 });
      const journal = Array.from({ length: 4 }, (_, i): JournalRecord => {
        const ballot = (B1 + random.below(5) - 1) as Ballot;
        return random.chance(1, 3) ? { kind: 'meta', key: 'fact', value: `${i}` } : { kind: 'promised', ballot };
      });
      const isDamaged = seed % 4 === 0;
      for (const [i, record] of journal.entries()) {
        // The keys are not in the order of the numbers.
        const key = encodeLogKey(74 - i, RECORD_CLASS.journal, 75 + i);
        const value = encodeJournal(key, record);
        await withIndex(old, (db) => db.put(key, isDamaged && i === 3 ? value.subarray(0, -1) : value));
      }
      const opening = SegmentLogStore.open(storeOptions(old));
      if (isDamaged) {
        await expect(opening).rejects.toMatchObject({ code: 'AMNESIA' });
        continue;
      }
      const { store, report } = await opening;
      expect([report.promised, report.durableSeq, await store.getMeta('fact')], `seed ${seed}`).toEqual([
        Math.max(B1, ...journal.flatMap((each) => (each.kind === 'promised' ? each.ballot : []))),
        78,
        journal.findLast((each) => each.kind === 'meta')?.value ?? 'kept',
      ]);
      await store.close();
    }
  });

  it('whichever record is damaged or lost, a migration gives no other value and forgets no vote', async () => {
    const size = { sealed: 64, valueBytes: 0 };
    await makeOld(dir, size);
    const records = await withIndex(dir, (db) => db.iterator().all());
    // The sealed entries in the middle are all alike.
    const chosen = records.filter((_, i) => i < 3 || i > size.sealed - 2);
    const outcomes = new Set<string>();
    for (const [i, [key, record]] of chosen.entries()) {
      for (const flipped of [0, record.length >> 1, record.length - 1, null]) {
        const copy = join(temp.path, `copy-${i}-${flipped}`);
        await cp(dir, copy, { recursive: true });
        const damaged = Buffer.from(record).map((byte, at) => (at === flipped ? byte ^ 1 : byte));
        await withIndex(copy, (db) => (flipped === null ? db.del(key) : db.put(key, damaged)));
        const opened = await SegmentLogStore.open(storeOptions(copy)).catch(({ code }) => code as string);
        outcomes.add(typeof opened === 'string' ? opened : 'opened');
        if (typeof opened === 'string') continue;
        const { store, report } = opened;
        expect(report).toMatchObject({ promised: B1, durableSeq: size.sealed + 10 });
        expect([report.tail.at(-1)?.instance, await store.getMeta('fact')]).toEqual([size.sealed + 10, 'kept']);
        for (let instance = 1; instance <= size.sealed + 10; instance += 1) {
          const read = await store.read(instanceId(instance), 1).then(
            ([entry]) => `${entry?.value}`,
            ({ code }) => code,
          );
          expect(read).toBeOneOf([`v${instance}`, ...(instance <= size.sealed ? ['STORE_CORRUPT'] : [])]);
        }
        await store.close();
      }
    }
    expect([...outcomes].sort()).toEqual(['AMNESIA', 'opened']);
  });

  it('a finished copy that was not swapped in is discarded, because the old release may have written since', async () => {
    const other = join(temp.path, 'other');
    await makeOld(other, { ...SMALL, sealed: 64 });
    await (await SegmentLogStore.open(storeOptions(other))).store.close();
    await makeOld(dir, SMALL);
    await rename(acceptorPath(other), join(dir, 'acceptor.next'));
    await expectMigrated(dir, SMALL);
  });

  it.runIf(canRun(SmallDisk.obstacle))('a disk without room for a copy keeps the old store and says so', async () => {
    using disk = SmallDisk.mount(dir, 96);
    const store = join(disk.path, 'store');
    await makeOld(store, LARGE);
    const filling = SegmentLogStore.open({
      ...storeOptions(store),
      onMigration: async (progress) => {
        if (progress.includes(' 40 %')) await disk.fill();
      },
    });
    await expect(filling).rejects.toMatchObject({ code: 'STORE_IO', message: expect.stringMatching(/no space/i) });
    expect((await readdir(store)).sort()).toEqual(['acceptor', 'state']);
    await expect(SegmentLogStore.open(storeOptions(store))).rejects.toMatchObject({
      code: 'DISK_TOO_SMALL',
      message: expect.stringMatching(/needs \d+ MiB for a second copy of the log, .* the old store is unchanged/),
    });
    expect(await formatOf(store)).toBe(1);
    disk.free();
    await expectMigrated(store, LARGE);
  });
});

describe.runIf(requireInCi(powerCutUnavailable))('a migration that is interrupted', () => {
  /** Lets a migrating process die just before its n-th sync. Returns false if the store was open before then. */
  async function dieAt(n: number, then: 'nothing' | 'none' | 'some', size: Size): Promise<boolean> {
    const root = join(temp.path, `${n}-${then}`);
    const store = join(root, 'node', 'store');
    await mkdir(store, { recursive: true });
    await makeOld(store, size);
    using disk = new PowerCutDisk(root);
    const child = fork(OPENER, [store], { env: { ...process.env, ...disk.env, PHX_POWER_CUT_DIE_AT_SYNC: String(n) } });
    let opened = false;
    child.on('message', () => {
      opened = true;
      child.kill('SIGKILL');
    });
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    if (then !== 'nothing') disk.cut('node', { mercy: then, seed: n });
    await expectMigrated(store, size);
    await rm(store, { recursive: true });
    return !opened;
  }

  it.each([20, 28])('by a power cut at sync %i loses nothing', async (n) => {
    expect(await dieAt(n, 'none', SMALL)).toBe(true);
  });

  it.each([
    ['a crash', 'nothing'],
    ['a power cut that takes all unsynced writes', 'none'],
    ['a power cut that takes some of them', 'some'],
  ] as const)('at every sync by %s loses nothing', { ...EXTRA, timeout: 1_200_000 }, async (_what, then) => {
    let n = 1;
    while (await dieAt(n, then, LARGE)) n += 1;
    expect(n).toBeGreaterThan(30);
  });
});
