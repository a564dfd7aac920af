/** Reads a backup from a target into a data directory. */
import { mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError, reasonOf } from '../base/errors.ts';
import { inParallel } from '../base/parallel.ts';
import { syncDirectory } from '../base/system/durable-file.ts';
import { type Contents, contentsSchema, folderOf, type Manifest } from './manifest.ts';
import { PIECES_AT_ONCE, type Span, spansOfPieces } from './pieces.ts';
import type { Watched } from './progress.ts';
import { type BackupKey, requireKey } from './target/encryption.ts';
import { getPacked } from './target/packed.ts';
import { MissingObjectError, type Target } from './target/target.ts';

/** A backup whose files are all in the target and have the right size. Their checksums are compared as they are read. */
export type OpenBackup = Readonly<{ target: Target; key: BackupKey | null; manifest: Manifest; contents: Contents }>;

/** @throws PhxError STORE_CORRUPT naming a missing or damaged file, CONFIG_INVALID for a missing or wrong key */
export async function openBackup(
  target: Target,
  key: BackupKey | null,
  manifest: Manifest,
  signal?: AbortSignal,
): Promise<OpenBackup> {
  if (manifest.keyId !== null) requireKey(`Backup ${manifest.id}`, manifest.keyId, key);
  const folder = folderOf(manifest.id);
  const damaged = (name: string, why: string): PhxError =>
    new PhxError('STORE_CORRUPT', `${target.url}/${folder}${name} is damaged: ${why}.`);
  const { name, sha256 } = manifest.contents;
  const text = Buffer.concat(await Array.fromAsync(getPacked(target, folder + name, { key, sha256, signal })));
  const { data: contents } = contentsSchema.safeParse(await Promise.try(JSON.parse, text.toString()).catch(() => null));
  if (contents === undefined || spansOfPieces(contents.files, contents.pieceBytes).length !== contents.pieces.length) {
    throw damaged(name, 'it does not describe a data directory');
  }
  const sizes = new Map((await target.list(folder, signal)).map((object) => [object.name, object.bytes]));
  for (const piece of contents.pieces) {
    const bytes = sizes.get(folder + piece.name);
    if (bytes === undefined) throw new MissingObjectError(target, folder + piece.name);
    if (bytes !== piece.bytes) throw damaged(piece.name, `it has ${bytes} bytes instead of ${piece.bytes}`);
  }
  return { target, key, manifest, contents };
}

/** Creates `datadir` and syncs it. After a failure the caller has to remove it. */
export async function downloadBackup(backup: OpenBackup, datadir: string, watched: Watched = {}): Promise<void> {
  const { target, key, manifest, contents } = backup;
  const { signal, onProgress } = watched;
  let doneBytes = 0;
  const report = (): void => onProgress?.({ stage: 'unpacking', doneBytes, totalBytes: manifest.dataBytes });
  try {
    await mkdir(datadir, { mode: 0o700 });
    for (const folder of contents.folders) await mkdir(join(datadir, folder), { recursive: true, mode: 0o700 });
    for (const { path } of contents.files) await writeFile(join(datadir, path), '', { flag: 'wx', mode: 0o600 });
    report();
    await inParallel(spansOfPieces(contents.files, contents.pieceBytes), PIECES_AT_ONCE, async (spans, index) => {
      const { name, sha256 } = contents.pieces[index] as Contents['pieces'][number];
      const stored = folderOf(manifest.id) + name;
      if (!(await writeSpans(datadir, spans, getPacked(target, stored, { key, sha256, signal })))) {
        throw new PhxError('STORE_CORRUPT', `${target.url}/${stored} is damaged: its content has the wrong size.`);
      }
      doneBytes += spans.reduce((sum, { bytes }) => sum + bytes, 0);
      report();
    });
    await inParallel(contents.files, PIECES_AT_ONCE, async ({ path }) => {
      await using file = await open(join(datadir, path), 'r');
      await file.sync();
    });
    for (const folder of [...contents.folders, '.']) await syncDirectory(join(datadir, folder));
  } catch (cause) {
    if (cause instanceof PhxError || signal?.aborted) throw cause;
    throw new PhxError('STORE_IO', `Cannot unpack the backup into ${datadir}: ${reasonOf(cause)}`, { cause });
  }
}

/** Reads `content` to its end, where its checksum is compared. Returns whether it filled the spans exactly. */
async function writeSpans(datadir: string, spans: readonly Span[], content: AsyncGenerator<Buffer>): Promise<boolean> {
  try {
    let chunk: Buffer = Buffer.alloc(0);
    for (const { path, offset, bytes } of spans) {
      await using file = await open(join(datadir, path), 'r+');
      for (let done = 0; done < bytes; ) {
        if (chunk.length === 0) {
          const next = await content.next();
          if (next.done) return false;
          chunk = next.value;
        }
        const { bytesWritten } = await file.write(chunk, 0, Math.min(chunk.length, bytes - done), offset + done);
        chunk = chunk.subarray(bytesWritten);
        done += bytesWritten;
      }
    }
    return (await content.next()).done === true && chunk.length === 0;
  } finally {
    await content.return(undefined);
  }
}
