/** Reads a backup from a target into a data directory. */
import { mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError, reasonOf } from '../base/errors.ts';
import { inParallel } from '../base/parallel.ts';
import { syncDirectory } from '../base/system/durable-file.ts';
import { type Contents, contentsSchema, factsSchema, folderOf, MANIFEST, type Manifest } from './manifest.ts';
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
  if (contents.facts !== undefined && JSON.stringify(contents.facts) !== JSON.stringify(factsSchema.parse(manifest))) {
    throw damaged(MANIFEST, 'it differs from its encrypted copy');
  }
  const sizes = new Map((await target.list(folder, signal)).map((object) => [object.name, object.bytes]));
  for (const piece of contents.pieces) {
    const bytes = sizes.get(folder + piece.name);
    if (bytes === undefined) throw new MissingObjectError(target, folder + piece.name);
    if (bytes !== piece.bytes) throw damaged(piece.name, `it has ${bytes} bytes instead of ${piece.bytes}`);
  }
  return { target, key, manifest, contents };
}

export const bytesIn = (parts: readonly Readonly<{ bytes: number }>[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0);

/** Creates `datadir` and syncs it. After a failure the caller has to remove it. */
export async function downloadBackup(backup: OpenBackup, datadir: string, watched: Watched = {}): Promise<void> {
  await downloadFiles(backup, backup.contents.files, datadir, watched);
}

/** Adds some of the backup's files to `datadir`, and fetches only the pieces that hold them. It overwrites no file. */
export async function downloadFiles(
  backup: OpenBackup,
  files: Contents['files'],
  datadir: string,
  watched: Watched,
): Promise<void> {
  const { target, key, manifest, contents } = backup;
  const { signal, onProgress } = watched;
  const paths = new Set(files.map(({ path }) => path));
  const totalBytes = bytesIn(files);
  let doneBytes = 0;
  const report = (): void => onProgress?.({ stage: 'unpacking', doneBytes, totalBytes });
  try {
    await mkdir(datadir, { recursive: true, mode: 0o700 });
    for (const folder of contents.folders) await mkdir(join(datadir, folder), { recursive: true, mode: 0o700 });
    for (const { path } of files) await writeFile(join(datadir, path), '', { flag: 'wx', mode: 0o600 });
    report();
    await inParallel(spansOfPieces(contents.files, contents.pieceBytes), PIECES_AT_ONCE, async (spans, index) => {
      const wanted = spans.filter(({ path }) => paths.has(path));
      if (wanted.length === 0) return;
      const { name, sha256 } = contents.pieces[index] as Contents['pieces'][number];
      const stored = folderOf(manifest.id) + name;
      if (!(await writeSpans(datadir, spans, paths, getPacked(target, stored, { key, sha256, signal })))) {
        throw new PhxError('STORE_CORRUPT', `${target.url}/${stored} is damaged: its content has the wrong size.`);
      }
      doneBytes += bytesIn(wanted);
      report();
    });
    await inParallel(files, PIECES_AT_ONCE, async ({ path }) => {
      await using file = await open(join(datadir, path), 'r');
      await file.sync();
    });
    for (const folder of [...contents.folders, '.']) await syncDirectory(join(datadir, folder));
  } catch (cause) {
    if (cause instanceof PhxError || signal?.aborted) throw cause;
    throw new PhxError('STORE_IO', `Cannot unpack the backup into ${datadir}: ${reasonOf(cause)}`, { cause });
  }
}

/**
 * Writes the spans that belong to `paths`, and reads `content` to its end, where its checksum is compared. Returns
 * whether it had exactly the size of all spans.
 */
async function writeSpans(
  datadir: string,
  spans: readonly Span[],
  paths: ReadonlySet<string>,
  content: AsyncGenerator<Buffer>,
): Promise<boolean> {
  try {
    let chunk: Buffer = Buffer.alloc(0);
    for (const { path, offset, bytes } of spans) {
      await using file = paths.has(path) ? await open(join(datadir, path), 'r+') : null;
      for (let done = 0; done < bytes;) {
        if (chunk.length === 0) {
          const next = await content.next();
          if (next.done) return false;
          chunk = next.value;
        }
        const length = Math.min(chunk.length, bytes - done);
        const taken = file === null ? length : (await file.write(chunk, 0, length, offset + done)).bytesWritten;
        chunk = chunk.subarray(taken);
        done += taken;
      }
    }
    return (await content.next()).done === true && chunk.length === 0;
  } finally {
    await content.return(undefined);
  }
}
