/** A data directory is written as a backup and read back. Nothing incomplete or damaged passes for a backup. */

import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { listBackups } from '../../../backup/catalog.ts';
import { downloadBackup, downloadFiles, openBackup } from '../../../backup/download.ts';
import {
  BACKUP_FORMAT,
  contentsSchema,
  type Manifest,
  manifestText,
  newBackupId,
  parseManifest,
} from '../../../backup/manifest.ts';
import { spansOfPieces } from '../../../backup/pieces.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { planRestore } from '../../../backup/restore/plan.ts';
import { DirectoryTarget } from '../../../backup/target/directory-target.ts';
import { allowingUnencrypted, type BackupKey } from '../../../backup/target/encryption.ts';
import type { Target } from '../../../backup/target/target.ts';
import { uploadBackup } from '../../../backup/upload.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import {
  fixtureOf,
  readTree,
  SAMPLE_FACTS,
  SAMPLE_KEY,
  SAMPLE_TREE,
  type Tree,
  writeTree,
} from '../../support/fixtures/sample-backup.ts';

const root = mkdtempSync(join(tmpdir(), 'phxsql-format-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));
let made = 0;
const fresh = (): string => join(root, String(made++));
const datadir = fresh();
writeTree(datadir, SAMPLE_TREE);
const FOLDER = `backups/${SAMPLE_FACTS.id}`;
const LATER = '20260201T140000Z-0000';

const upload = (target: Target, id = SAMPLE_FACTS.id): Promise<Manifest> =>
  uploadBackup({ target, key: null, datadir, facts: { ...SAMPLE_FACTS, id }, pieceBytes: 3000 });

async function restored(target: Target, key: BackupKey | null = null, backupId?: string): Promise<Tree> {
  const { backup } = await planRestore({ target, key, stop: { kind: 'end' }, backupId });
  const dir = fresh();
  await downloadBackup(backup, dir);
  return readTree(dir);
}

function copyOfFixture(): Target {
  const target = new DirectoryTarget(fresh());
  cpSync(join(fixtureOf(1), 'plain'), target.url, { recursive: true });
  return target;
}

const states = async (target: Target): Promise<string[]> =>
  (await listBackups(target)).entries.map(({ state }) => state);

describe.each(Array.from({ length: BACKUP_FORMAT }, (_, i) => i + 1))('the fixture of format %i', (format) => {
  it.each([
    ['plain', null],
    ['encrypted', SAMPLE_KEY],
  ])('opens whole when it is %s', async (name, key) => {
    const target = new DirectoryTarget(join(fixtureOf(format), name));
    expect((await listBackups(target)).complete).toMatchObject([{ ...SAMPLE_FACTS, format, dataBytes: 5200 }]);
    expect(await restored(target, key)).toEqual(SAMPLE_TREE);
  });
});

it('restores an unencrypted backup with a key only if that is allowed', async () => {
  await expect(restored(copyOfFixture(), SAMPLE_KEY)).rejects.toMatchObject({
    message: expect.stringContaining('is not encrypted'),
    hint: expect.stringContaining('--allow-unencrypted'),
  });
  expect(await restored(copyOfFixture(), allowingUnencrypted(SAMPLE_KEY))).toEqual(SAMPLE_TREE);
});

it('does not believe a changed manifest of an encrypted backup, or one that only claims to be encrypted', async () => {
  const [encrypted, plain] = [new DirectoryTarget(fresh()), new DirectoryTarget(fresh())];
  const change = (target: Target, manifest: Manifest) =>
    target.put(`${FOLDER}/manifest.json`, Buffer.from(manifestText(manifest)));
  const manifest = await uploadBackup({ target: encrypted, key: SAMPLE_KEY, datadir, facts: SAMPLE_FACTS });
  expect(await restored(encrypted, SAMPLE_KEY)).toEqual(SAMPLE_TREE);
  await change(encrypted, { ...manifest, gtidSet: `${manifest.gtidSet}:58` });
  await expect(restored(encrypted, SAMPLE_KEY)).rejects.toThrow('differs from its encrypted copy');
  await change(plain, { ...(await upload(plain)), keyId: SAMPLE_KEY.id });
  await expect(restored(plain, SAMPLE_KEY)).rejects.toThrow('contents.json.zst is not encrypted');
});

it('reads back what it has written', async () => {
  const target = new DirectoryTarget(fresh());
  await upload(target);
  expect(await restored(target)).toEqual(SAMPLE_TREE);
});

it.each([
  ['more transactions', `${SAMPLE_FACTS.gtidSet}:58`],
  ['the same transactions', SAMPLE_FACTS.gtidSet],
])('keeps and restores the backup with %s that follows one from a clock 30 days ahead', async (_, gtidSet) => {
  const target = new DirectoryTarget(fresh());
  const aheadMs = Date.now() + 30 * 86_400_000;
  const wall = vi.spyOn(systemClock, 'wall').mockReturnValue(aheadMs);
  const ahead = await upload(target, newBackupId(aheadMs)).finally(() => wall.mockRestore());
  const facts = { ...SAMPLE_FACTS, id: newBackupId(Date.now()), gtidSet };
  await uploadBackup({ target, key: null, datadir, facts });
  expect((await planRestore({ target, key: null, stop: { kind: 'end' } })).replay.backup.id).toBe(facts.id);
  expect(await pruneBackups(target, null, { keep: 1 })).toMatchObject({
    kept: [facts.id],
    removed: [ahead.id],
    warnings: [`Backup ${ahead.id} is dated in the future, so a clock is or was wrong.`],
  });
});

it('puts every byte into exactly one piece, and fills all pieces but the last', async () => {
  const property = fc.property(fc.array(fc.nat(40)), fc.integer({ min: 1, max: 30 }), (sizes, pieceBytes) => {
    const files = sizes.map((bytes, i) => ({ path: String(i), bytes }));
    const bytesOf = (path: string, offset: number, length: number): string[] =>
      Array.from({ length }, (_, i) => `${path}@${offset + i}`);
    const pieces = spansOfPieces(files, pieceBytes).map((spans) =>
      spans.flatMap(({ path, offset, bytes }) => bytesOf(path, offset, bytes)),
    );
    expect(pieces.flat()).toEqual(files.flatMap(({ path, bytes }) => bytesOf(path, 0, bytes)));
    expect(pieces.slice(0, -1).every(({ length }) => length === pieceBytes)).toBe(true);
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
});

it.each([0, 1, 2, 3])('is no backup if the target fails from write %i on', async (failing) => {
  const target = new DirectoryTarget(fresh());
  const gone = (): Promise<never> => Promise.reject(new PhxError('UNAVAILABLE', 'The target is gone.'));
  let writes = 0;
  const put: Target['put'] = (...args) => (writes++ < failing ? target.put(...args) : gone());
  await expect(upload(Object.assign(new DirectoryTarget(target.url), { put, remove: gone }))).rejects.toThrow(
    'is gone',
  );
  expect(await states(target)).toEqual(failing === 0 ? [] : ['unfinished']);
  await expect(restored(target)).rejects.toThrow(failing === 0 ? 'does not exist' : 'There is no complete backup');
});

it('prunes its own abandoned files, and not those of other programs', async () => {
  const target = copyOfFixture();
  const files = [join(target.url, FOLDER, 'ours.unfinished'), join(target.url, 'theirs.unfinished')];
  for (const file of files) {
    writeFileSync(file, '');
    utimesSync(file, 0, 0);
  }
  await pruneBackups(target, null, { keep: 1 });
  expect(files.map((file) => existsSync(file))).toEqual([false, true]);
});

describe('a restore names the file', () => {
  it.each(['data-000001.zst', 'contents.json.zst'])('%s, if it is missing, short or changed', async (name) => {
    const target = copyOfFixture();
    const file = join(target.url, FOLDER, name);
    const bytes = readFileSync(file);
    writeFileSync(file, bytes.with(12, (bytes[12] as number) ^ 1));
    await expect(restored(target)).rejects.toThrow(`${file} is damaged`);
    truncateSync(file, 10);
    await expect(restored(target)).rejects.toThrow(`${file} is damaged`);
    rmSync(file);
    await expect(restored(target)).rejects.toThrow(`${file} is missing`);
    expect(await states(target)).toEqual(['damaged']);
  });

  it('of a damaged manifest, and uses an older backup only if it is told to', async () => {
    const target = copyOfFixture();
    await upload(target, LATER);
    const file = join(target.url, 'backups', LATER, 'manifest.json');
    writeFileSync(file, readFileSync(file, 'utf8').replace('42-57', '42-56'));
    await expect(restored(target)).rejects.toThrow(`${file} is damaged: its checksum is wrong.`);
    expect(await restored(target, null, SAMPLE_FACTS.id)).toEqual(SAMPLE_TREE);
  });
});

describe('a manifest', () => {
  const text = readFileSync(join(fixtureOf(1), 'plain', FOLDER, 'manifest.json'), 'utf8');
  const manifest = parseManifest(text, SAMPLE_FACTS.id, 'm');

  it('is refused after any change that alters its meaning', async () => {
    const property = fc.property(fc.nat(text.length - 1), fc.string({ maxLength: 2 }), (at, typed) => {
      let parsed: unknown;
      try {
        parsed = parseManifest(text.slice(0, at) + typed + text.slice(at + 1), SAMPLE_FACTS.id, 'm');
      } catch (error) {
        return error instanceof PhxError && error.code === 'STORE_CORRUPT';
      }
      return JSON.stringify(parsed) === JSON.stringify(manifest);
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it('may gain fields, but a newer format is neither restored nor pruned', async () => {
    expect(parseManifest(manifestText({ ...manifest, later: 1 } as Manifest), manifest.id, 'm')).toEqual(manifest);
    const target = copyOfFixture();
    await upload(target, LATER);
    const newer = { ...manifest, format: BACKUP_FORMAT + 1 } as unknown as Manifest;
    await target.put(`${FOLDER}/manifest.json`, Buffer.from(manifestText(newer)));
    await expect(restored(target, null, manifest.id)).rejects.toMatchObject({ code: 'STORE_FORMAT' });
    await expect(pruneBackups(target, null, { keep: 1 })).rejects.toThrow('Nothing was removed.');
    expect(await states(target)).toEqual(['newer-format', 'complete']);
  });

  it('that is encrypted needs its key', async () => {
    const target = new DirectoryTarget(join(fixtureOf(1), 'encrypted'));
    const [encrypted] = (await listBackups(target)).complete;
    await expect(openBackup(target, null, encrypted as Manifest)).rejects.toThrow('no key was given');
  });
});

it.each(['../outside', '/etc/outside', 'a/../../b', ''])('refuses the path "%s" in a list of contents', (path) => {
  const contents = { folders: [], pieceBytes: 1, pieces: [] };
  expect(contentsSchema.safeParse({ ...contents, files: [{ path: 'a/b', bytes: 0 }] }).success).toBe(true);
  expect(contentsSchema.safeParse({ ...contents, files: [{ path, bytes: 0 }] }).success).toBe(false);
});

it('lists the files of a large backup only to remove it, or to prove the newest whole', async () => {
  const target = new DirectoryTarget(fresh());
  const ids = [SAMPLE_FACTS.id, LATER, '20260202T140000Z-0000', '20260203T140000Z-0000'];
  for (const id of ids) {
    await upload(target, id);
    for (let i = 0; i < 1000; i += 1) writeFileSync(join(target.url, 'backups', id, `padding-${i}`), '');
  }
  const list = vi.spyOn(target, 'list');
  const listed = () => ids.filter((id) => list.mock.calls.some(([prefix]) => `backups/${id}/`.startsWith(prefix)));
  expect(await states(target)).toEqual(Array(4).fill('complete'));
  expect(await pruneBackups(target, null, { keep: 4 })).toMatchObject({ removed: [] });
  expect(listed()).toEqual([]);
  expect(await pruneBackups(target, null, { keep: 3 })).toMatchObject({ removed: [ids[0]] });
  expect([listed(), existsSync(join(target.url, FOLDER))]).toEqual([[ids[0], ids[3]], false]);
  rmSync(join(target.url, 'backups', ids[3]!, 'data-000001.zst'));
  expect(await pruneBackups(target, null, { keep: 1 })).toMatchObject({ removed: [ids[1]], kept: [ids[2]] });
});

it('prunes a backup with its folder', async () => {
  const target = copyOfFixture();
  await upload(target, LATER);
  expect(await pruneBackups(target, null, { keep: 1 })).toMatchObject({ removed: [SAMPLE_FACTS.id], kept: [LATER] });
  expect(existsSync(join(target.url, FOLDER))).toBe(false);
  expect(await restored(target)).toEqual(SAMPLE_TREE);
});

it('reads one file of a released backup from only the pieces that hold it', async () => {
  const target = new DirectoryTarget(join(fixtureOf(1), 'encrypted'));
  const { backup } = await planRestore({ target, key: SAMPLE_KEY, stop: { kind: 'end' } });
  const get = vi.spyOn(target, 'get');
  const dir = fresh();
  await downloadFiles(
    backup,
    backup.contents.files.filter(({ path }) => path === 'ibdata1'),
    dir,
    {},
  );
  expect(Object.entries(readTree(dir)).filter(([, content]) => content !== null)).toEqual([
    ['ibdata1', SAMPLE_TREE['ibdata1']],
  ]);
  expect(get.mock.calls.map(([name]) => name)).toEqual([`${FOLDER}/data-000001.zst.enc`]);
});
