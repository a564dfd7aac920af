/** Writes a data directory that no mysqld has open to a target, as a backup. */
import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, join, relative } from 'node:path';
import { PhxError } from '../base/errors.ts';
import { inParallel } from '../base/parallel.ts';
import { systemClock } from '../base/system/system-clock.ts';
import {
  BACKUP_FORMAT,
  type Contents,
  folderOf,
  MANIFEST,
  type Manifest,
  manifestText,
  pieceName,
} from './manifest.ts';
import { PIECES_AT_ONCE, type Span, spansOfPieces } from './pieces.ts';
import type { Watched } from './progress.ts';
import type { BackupKey } from './target/encryption.ts';
import { type Packed, packedSuffix, putPacked } from './target/packed.ts';
import type { Target } from './target/target.ts';
import type { Throttle } from './target/throttle.ts';

/** The data is sent in pieces of this size, so memory does not grow with it and a failed request repeats little. */
const PIECE_BYTES = 16 * 1024 * 1024;
const READ_BYTES = 1024 * 1024;

export type UploadOptions = Watched &
  Readonly<{
    target: Target;
    key: BackupKey | null;
    datadir: string;
    facts: NonNullable<Contents['facts']>;
    throttle?: Throttle | undefined;
    pieceBytes?: number;
  }>;

/** The manifest is written last. After a failure, what was written is removed if the target allows it. */
export async function uploadBackup(options: UploadOptions): Promise<Manifest> {
  const { target, key, datadir, facts, throttle, signal, onProgress, pieceBytes = PIECE_BYTES } = options;
  const folder = folderOf(facts.id);
  const { folders, files } = await treeOf(datadir);
  const dataBytes = files.reduce((sum, { bytes }) => sum + bytes, 0);
  const written: string[] = [];
  const put = async (name: string, body: Buffer | AsyncIterable<Buffer>): Promise<Omit<Packed, 'rawBytes'>> => {
    const packed = await putPacked(target, `${folder}${name}${packedSuffix(key)}`, body, { key, throttle, signal });
    written.push(packed.name);
    return { name: basename(packed.name), bytes: packed.bytes, sha256: packed.sha256 };
  };
  let doneBytes = 0;
  async function* read(spans: readonly Span[]): AsyncGenerator<Buffer> {
    for (const { path, offset, bytes } of spans) {
      const range = { start: offset, end: offset + bytes - 1, highWaterMark: READ_BYTES };
      const stream = createReadStream(join(datadir, path), range);
      yield* stream;
      if (stream.bytesRead !== bytes)
        throw new PhxError('STORE_IO', `${join(datadir, path)} shrank while it was read.`);
      doneBytes += bytes;
    }
  }
  try {
    const pieces: Contents['pieces'] = [];
    const report = (): void => onProgress?.({ stage: 'storing', doneBytes, totalBytes: dataBytes });
    report();
    await inParallel(spansOfPieces(files, pieceBytes), PIECES_AT_ONCE, async (spans, index) => {
      pieces[index] = await put(pieceName(index), read(spans));
      report();
    });
    const listed: Contents = { folders, files, pieceBytes, pieces, ...(key !== null && { facts }) };
    const contents = await put('contents.json', Buffer.from(JSON.stringify(listed)));
    const manifest: Manifest = {
      format: BACKUP_FORMAT,
      ...facts,
      finishedAt: new Date(systemClock.wall()).toISOString(),
      keyId: key?.id ?? null,
      dataBytes,
      storedBytes: pieces.reduce((sum, { bytes }) => sum + bytes, contents.bytes),
      contents,
    };
    // A write that reports a failure may still arrive, and then the backup is complete and must keep its files.
    written.length = 0;
    await target.put(folder + MANIFEST, Buffer.from(manifestText(manifest)), signal);
    return manifest;
  } catch (error) {
    await target.remove(written).catch(() => {});
    throw error;
  }
}

async function treeOf(datadir: string): Promise<Pick<Contents, 'folders' | 'files'>> {
  const entries = await readdir(datadir, { recursive: true, withFileTypes: true });
  const folders: Contents['folders'] = [];
  const files: Contents['files'] = [];
  for (const path of entries.map(({ parentPath, name }) => relative(datadir, join(parentPath, name))).sort()) {
    const facts = await stat(join(datadir, path));
    if (facts.isDirectory()) folders.push(path);
    else files.push({ path, bytes: facts.size });
  }
  return { folders, files };
}
