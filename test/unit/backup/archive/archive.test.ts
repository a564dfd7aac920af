// Archives real binlog files into a directory, and checks what a restore would make of the result.

import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { zstdDecompressSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { archiveEvents } from '../../../../backup/archive/archive-log.ts';
import { type Archive, type ArchiveFile, listFiles, withoutDuplicates } from '../../../../backup/archive/files.ts';
import { claimTarget, readHead, writeHead } from '../../../../backup/archive/head.ts';
import { type BackupFacts, planReplay } from '../../../../backup/archive/plan.ts';
import { type Criteria, searchArchive } from '../../../../backup/archive/search.ts';
import { parseStopPoint, type StopFlags } from '../../../../backup/archive/stop-point.ts';
import { pruneArchive } from '../../../../backup/prune.ts';
import { allowingUnencrypted, keyFrom } from '../../../../backup/target/encryption.ts';
import { openTarget } from '../../../../backup/target/open-target.ts';
import { switchOff } from '../../../../base/rules.ts';
import { BinlogFileScanner } from '../../../../mysql/binlog/binlog-file.ts';
import { EventSplitter } from '../../../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { archiveBinlogs, logFacts } from '../../../support/fixtures/archive-binlogs.ts';

const pathOf = (relative: string): string => fileURLToPath(new URL(`../../../../${relative}`, import.meta.url));

/** It holds 13 transactions: DDL (1, 2), rows (3 to 6), and XA, of which 9 is a PREPARE that 10 commits. */
const BINLOG = pathOf('mysql/testdata/binlog.000001');
const UUID = '11e79a41-e5a4-11f1-b90f-02fc00000001';
const upTo = (last: number): string => GtidSet.parse(`${UUID}:1-${last}`).toString();
const backupOf = (gtidSet: string): BackupFacts => ({ gtidSet, finishedAt: '2020-01-01T00:00:00Z' });

type Place = Archive & Readonly<{ dir: string }>;

/** Returns an archive with one file for each of `ends`. */
async function archiveUpTo(...ends: number[]): Promise<Place> {
  const dir = mkdtempSync(join(tmpdir(), 'phx-archive-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const archive = { target: await openTarget(dir), key: null, dir };
  for (const end of ends) await archiveBinlogs(archive, [BINLOG], logFacts(upTo(end)));
  return archive;
}

const ranges = async (archive: Archive): Promise<string[]> =>
  (await listFiles(archive)).map(({ from, to }) => `${from}-${to}`);

async function fileOf(archive: Place, index: number): Promise<string> {
  return join(archive.dir, (await listFiles(archive)).at(index)?.name ?? '');
}

const plan = (archive: Archive, sets: readonly string[], flags: StopFlags = {}): ReturnType<typeof planReplay> =>
  planReplay(archive, sets.map(backupOf), parseStopPoint(flags).stop);

describe('archiving', () => {
  it('writes ordinary binlog files that continue each other', async () => {
    const archive = await archiveUpTo(4, 4, 13);
    expect(await ranges(archive)).toEqual(['0-4', '4-13']);
    const scanner = new BinlogFileScanner();
    const transactions = scanner.push(zstdDecompressSync(readFileSync(await fileOf(archive, 1))));
    scanner.end();
    expect([scanner.corrupt, scanner.truncatedAt, `${scanner.previousGtids}`]).toEqual([null, null, upTo(4)]);
    expect(transactions).toHaveLength(9);
  });

  it("begins a file with each of the master's, and keeps tagged GTIDs", async () => {
    const archive = await archiveUpTo();
    const { gtidExecuted } = JSON.parse(readFileSync(pathOf('mysql/testdata/expected.json'), 'utf8'));
    const binlogs = [1, 2, 3].map((number) => pathOf(`mysql/testdata/binlog.00000${number}`));
    expect(await archiveBinlogs(archive, binlogs, logFacts(gtidExecuted))).toMatchObject({ files: 3 });
    expect(`${(await plan(archive, [''])).gtidSet}`).toBe(`${GtidSet.parse(gtidExecuted)}`);
  });

  it('stores nothing of a stream that breaks off or is damaged', async () => {
    const archive = await archiveUpTo();
    const events = new EventSplitter().push(readFileSync(BINLOG).subarray(4));
    async function* broken(): AsyncGenerator<Buffer[]> {
      yield events.slice(0, 9);
      throw new Error('the connection was closed');
    }
    await expect(archiveEvents(archive, logFacts(upTo(13)), broken)).rejects.toThrow('closed');
    events[9]?.fill(7, 30, 31);
    async function* damaged(): AsyncGenerator<Buffer[]> {
      yield events;
    }
    await expect(archiveEvents(archive, logFacts(upTo(13)), damaged)).rejects.toThrow('checksum');
    expect(await ranges(archive)).toEqual([]);
  });

  it('goes on after transactions that were purged too early, and says which', async () => {
    const archive = await archiveUpTo(3);
    const { lost, head } = await archiveBinlogs(archive, [BINLOG], logFacts(upTo(13), { purged: upTo(5) }));
    expect([`${lost}`, head.resumedAt]).toEqual([`${UUID}:4-5`, 5]);
    await expect(plan(archive, [upTo(2)])).rejects.toThrow(`lacks the transactions ${UUID}:4-5 between`);
    expect((await plan(archive, [upTo(2), upTo(6)])).transactions).toBe(7);
  });

  it('continues an archive that got its key later, and replays its unencrypted part only if that is allowed', async () => {
    const archive = { ...(await archiveUpTo(4)), key: keyFrom(Buffer.from('k'.repeat(64))) };
    await expect(claimTarget(archive, logFacts(upTo(4)))).rejects.toThrow('head is not encrypted');
    // This is what release 0.5.0 did with a new key.
    const allowing = { ...archive, key: allowingUnencrypted(archive.key) };
    await archiveBinlogs(allowing, [BINLOG], logFacts(upTo(6)));
    await archiveBinlogs(archive, [BINLOG], logFacts(upTo(13)));
    expect((await plan(archive, [upTo(4)])).transactions).toBe(9);
    await expect(plan(archive, [upTo(2)])).rejects.toThrow('.binlog.zst is not encrypted');
    expect((await plan(allowing, [upTo(2)])).transactions).toBe(11);
  });

  it('refuses the target of another cluster, another history or another key', async () => {
    const archive = await archiveUpTo(4);
    const restored = logFacts(upTo(4), {}, 'store-2');
    await expect(claimTarget(archive, restored)).rejects.toThrow('another cluster');
    const forked = logFacts(`${upTo(3)},00000000-0000-0000-0000-000000000001:1-5`);
    await expect(claimTarget(archive, forked)).rejects.toThrow('another cluster');
    const encrypted = { ...(await archiveUpTo()), key: keyFrom(Buffer.from('k'.repeat(64))) };
    await claimTarget(encrypted, logFacts(''));
    await expect(claimTarget({ ...encrypted, key: null }, logFacts(''))).rejects.toThrow(/encrypted/);
    onTestFinished(switchOff('a-target-has-one-cluster'));
    await expect(claimTarget(archive, restored)).resolves.toBeDefined();
  });
});

describe('planning a replay', () => {
  it('passes over a backup that holds the changes of a transaction that was skipped later', async () => {
    const archive = await archiveUpTo(6);
    const skipped = `${UUID}:4`;
    await archiveBinlogs(archive, [BINLOG], logFacts(upTo(13), { skipped }));
    expect((await plan(archive, [upTo(2), upTo(5)])).backup.gtidSet).toBe(upTo(2));
    await expect(plan(archive, [upTo(5)])).rejects.toThrow('skipped later');
    const afterTheSkip = { ...backupOf(upTo(5)), skipped };
    expect((await planReplay(archive, [afterTheSkip], { kind: 'end' })).transactions).toBe(8);
  });

  it('counts each transaction once when two nodes have archived it', async () => {
    const archive = await archiveUpTo(3);
    const head = await readHead(archive);
    await archiveBinlogs(archive, [BINLOG], logFacts(upTo(8)));
    if (head !== null) await writeHead(archive, { ...head, gtidSet: upTo(5) });
    await archiveBinlogs(archive, [BINLOG], logFacts(upTo(13)));
    expect(await ranges(archive)).toEqual(['0-3', '3-8', '5-13']);
    expect(await plan(archive, [upTo(2)])).toMatchObject({ transactions: 11, gtidSet: GtidSet.parse(upTo(13)) });
  });

  it.each([
    [{}, 8, 5],
    [{ toGtid: `${UUID}:8` }, 8, 0],
    [{ beforeGtid: `${UUID}:9` }, 8, 0],
    [{ beforeGtid: `${UUID}:8` }, 2, 5],
    [{ toGtid: `${UUID.toUpperCase()}:4` }, 2, 2],
  ])('with %j uses the backup at %i and replays %i', async (flags, backup, transactions) => {
    const found = await plan(await archiveUpTo(4, 8, 13), [upTo(2), upTo(8)], flags);
    expect([found.backup.gtidSet, found.transactions]).toEqual([upTo(backup), transactions]);
  });

  it('stops at a time, and says when the archive ends before it', async () => {
    const archive = await archiveUpTo(4, 13);
    const times = (await Array.fromAsync(searchArchive(archive, {}))).map(({ committedAt }) => Date.parse(committedAt));
    const to = (ms = 0): ReturnType<typeof planReplay> => planReplay(archive, [backupOf('')], { kind: 'time', ms });
    expect((await to(times[1])).last?.gtid.gno).toBe(2);
    expect((await to((times[1] ?? 0) - 1)).last?.gtid.gno).toBe(1);
    expect((await to(Date.UTC(2100, 0))).notes[0]).toMatch(/^The archive ends before that time/);
    await expect(to(Date.UTC(2019, 0))).rejects.toThrow('No backup is old enough');
  });

  it('refuses a GTID that is not archived, or older than every backup', async () => {
    const archive = await archiveUpTo(8);
    await expect(plan(archive, [upTo(4)], { toGtid: `${UUID}:9` })).rejects.toThrow('does not hold');
    await expect(plan(archive, [upTo(4)], { beforeGtid: `${UUID}:4` })).rejects.toThrow('No backup is old enough');
  });

  it('needs no archive for a backup alone, and none that is older than the backup', async () => {
    expect((await plan(await archiveUpTo(), [upTo(4)])).transactions).toBe(0);
    expect(await plan(await archiveUpTo(3), [upTo(4)])).toMatchObject({ gtidSet: GtidSet.parse(upTo(4)) });
  });

  it('reaches back to an XA transaction that was prepared in the backup, and pruning keeps it', async () => {
    const archive = await archiveUpTo(2, 4, 9, 10, 11, 13);
    const withHole = `${upTo(8)}:10-11`;
    expect(await pruneArchive(archive, [withHole, upTo(12)], { dryRun: true })).toMatchObject({ files: 2 });
    expect(await pruneArchive(archive, [])).toMatchObject({ files: 0 });
    await pruneArchive(archive, [withHole, upTo(12)]);
    expect(await ranges(archive)).toEqual(['4-9', '9-10', '10-11', '11-13']);
    expect((await plan(archive, [withHole])).transactions).toBe(3);
  });

  it('refuses a backup that lacks an ordinary transaction in its middle', async () => {
    const archive = await archiveUpTo(13);
    await expect(plan(archive, [`${upTo(2)}:4-5`])).rejects.toThrow('does not belong to the archive');
    onTestFinished(switchOff('replay-starts-where-the-backup-ends'));
    expect((await plan(archive, [`${upTo(2)}:4-5`])).transactions).toBe(9);
  });

  it.each([
    [0, /A file is missing .*:3-4 before archive\/0000000000000004-/],
    [1, /The file archive\/0000000000000004-\* is missing .*:5-8 between/],
    [2, /:9-13 at its end, whose newest file should be archive\/0000000000000008-0000000000000013-/],
  ])('names missing file %i', async (index, message) => {
    const archive = await archiveUpTo(4, 8, 13);
    rmSync(await fileOf(archive, index));
    await expect(plan(archive, [upTo(2)])).rejects.toThrow(message);
    if (index === 0) return;
    expect((await plan(archive, [upTo(2)], { toGtid: `${UUID}:4` })).transactions).toBe(2);
    onTestFinished(switchOff('replay-has-no-gap'));
    expect((await plan(archive, [upTo(2)])).transactions).toBeLessThan(11);
  });

  it('names a damaged file, even if the damage lies after the stop point', async () => {
    const archive = await archiveUpTo(4, 13);
    const file = await fileOf(archive, 1);
    const intact = readFileSync(file);
    for (const bytes of [intact.subarray(0, -1), intact.subarray(0, 300), Buffer.alloc(0), intact.with(500, 0xa5)]) {
      writeFileSync(file, bytes);
      await expect(plan(archive, [upTo(2)], { toGtid: `${UUID}:5` })).rejects.toThrow(`${file} is damaged`);
    }
    renameSync(await fileOf(archive, 0), file);
    await expect(plan(archive, [upTo(4)])).rejects.toThrow('does not hold the transactions that its name says');
  });

  it('drops the files that others cover', () => {
    const files = [
      [0, 5],
      [0, 3],
      [2, 7],
      [5, 9],
      [6, 8],
      [11, 12],
    ].map(([from, to]) => ({ from, to }) as ArchiveFile);
    expect(withoutDuplicates(files).map(({ from, to }) => `${from}-${to}`)).toEqual(['0-5', '5-9', '11-12']);
  });
});

describe('searching', () => {
  it.each<[Criteria, number[]]>([
    [{ tables: ['t'], kinds: ['update'], minRows: 1 }, [4]],
    [{ tables: ['no.such', 't', 'nor.this'], kinds: ['update'], minRows: 1 }, [4]],
    [{ tables: ['t'], kinds: ['update'], minRows: 2 }, []],
    [{ tables: ['other.t'] }, []],
    [{ tables: ['`F`.`t`'], kinds: ['ddl', 'delete'] }, [2, 4]],
    [{ tables: ['f.*'], kinds: ['ddl'] }, [1, 2]],
    [{ match: 'create database' }, [1]],
    [{ sinceMs: Date.UTC(2100, 0) }, []],
    [{ untilMs: Date.UTC(2020, 0) }, []],
  ])('%j finds %j', async (criteria, numbers) => {
    const found = await Array.fromAsync(searchArchive(await archiveUpTo(4, 13), criteria));
    expect(found.map(({ gtid }) => gtid)).toEqual(numbers.map((number) => `${UUID}:${number}`));
  });
});

describe('an archive of format 1', () => {
  it('is read whole, and continued', async () => {
    const archive = await archiveUpTo();
    cpSync(pathOf('test/fixtures/archive-format-1'), archive.dir, { recursive: true });
    const stored = { ...archive, key: keyFrom(readFileSync(join(archive.dir, 'key'))) };
    // Its first file is from before the target had a key.
    const allowing = { ...stored, key: allowingUnencrypted(stored.key) };
    expect(await plan(allowing, [''])).toMatchObject({ transactions: 10, bytes: 2989, skipped: `${UUID}:4` });
    await archiveBinlogs(stored, [BINLOG], logFacts(upTo(13)));
    expect(await ranges(stored)).toEqual(['0-4', '4-10', '10-13']);
  });
});
