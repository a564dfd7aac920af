/** A target in a directory, which may be on a network file system. Only its owner can read what is written there. */
import { randomBytes } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, mkdtemp, open, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { isMissing, syncDirectory } from '../../base/system/durable-file.ts';
import { type Bytes, byName, chunksOf, MissingObjectError, type StoredObject, type Target } from './target.ts';

const READ_BYTES = 1024 * 1024;
/** A file has this suffix until it is complete. */
const UNFINISHED = '.unfinished';
/** A page of a listing in S3 has this many. */
const FEW_FILES = 1000;

/** Tries a write in the directory, or in its nearest parent that exists, and leaves nothing behind. @throws PhxError */
export async function requireWritable(path: string): Promise<void> {
  let folder = path;
  while (!existsSync(folder) && folder !== dirname(folder)) folder = dirname(folder);
  try {
    await rmdir(await mkdtemp(join(folder, '.phxsql-')));
  } catch (error) {
    const why = /^E[A-Z]+: ([^,]+)/.exec(reasonOf(error))?.[1] ?? reasonOf(error);
    throw new PhxError('CONFIG_INVALID', `Backups cannot be written to ${path}: ${why} (in ${folder}).`, {
      hint: "Name a directory that the nodes' user can write to, and run the command as that user.",
    });
  }
}

export class DirectoryTarget implements Target {
  readonly url: string;

  constructor(path: string) {
    this.url = path;
  }

  async put(name: string, body: Bytes, signal?: AbortSignal): Promise<void> {
    const path = join(this.url, name);
    const fresh = `${path}.${randomBytes(6).toString('hex')}${UNFINISHED}`;
    const step = <T>(work: Promise<T>): Promise<T> =>
      work.catch((error: unknown) => Promise.reject(failure('write', path, error)));
    try {
      await step(makeFolder(dirname(path)));
      {
        await using file = await step(open(fresh, 'wx', 0o600));
        for await (const chunk of chunksOf(body)) {
          signal?.throwIfAborted();
          await step(file.writeFile(chunk));
        }
        await step(file.sync());
      }
      signal?.throwIfAborted();
      await step(rename(fresh, path));
      await step(syncDirectory(dirname(path)));
    } catch (error) {
      await rm(fresh, { force: true }).catch(() => {});
      throw error;
    }
  }

  async *get(name: string, signal?: AbortSignal): AsyncGenerator<Buffer> {
    const path = join(this.url, name);
    try {
      yield* createReadStream(path, { highWaterMark: READ_BYTES, signal });
    } catch (error) {
      signal?.throwIfAborted();
      throw isMissing(error) ? new MissingObjectError(this, name) : failure('read', path, error);
    }
  }

  async list(prefix: string): Promise<readonly StoredObject[]> {
    return finished(await this.#files(prefix));
  }

  async listFew(prefix: string): Promise<readonly StoredObject[] | null> {
    const files = await this.#files(prefix, FEW_FILES + 1);
    return files.length > FEW_FILES ? null : finished(files);
  }

  async folders(folder: string): Promise<readonly string[]> {
    try {
      const entries = await readdir(join(this.url, folder), { withFileTypes: true }).catch(unlessMissing);
      return (entries ?? []).flatMap((entry) => (entry.isFile() ? [] : entry.name)).sort();
    } catch (error) {
      throw failure('list', this.url, error);
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    try {
      for (const name of names) await rm(join(this.url, name), { force: true });
      for (const folder of new Set(names.map((name) => dirname(name)))) {
        await syncDirectory(join(this.url, folder)).catch(unlessMissing);
        // Only nested folders are removed once they are empty, because others may be about to write into the top ones.
        if (folder.includes('/')) await rmdir(join(this.url, folder)).catch(() => {});
      }
    } catch (error) {
      throw failure('remove files from', this.url, error);
    }
  }

  async removeUnfinished(prefix: string, beforeMs: number): Promise<void> {
    const files = await this.#files(prefix);
    const left = files.filter(({ name, modifiedMs }) => name.endsWith(UNFINISHED) && modifiedMs < beforeMs);
    await this.remove(left.map(({ name }) => name));
  }

  close(): void {}

  async #files(prefix: string, filesMax = Number.POSITIVE_INFINITY): Promise<StoredObject[]> {
    const found: StoredObject[] = [];
    const visit = async (folder: string): Promise<void> => {
      const entries = await readdir(join(this.url, folder)).catch(unlessMissing);
      for (const name of (entries ?? []).map((entry) => folder + entry)) {
        if (found.length >= filesMax) return;
        if (!name.startsWith(prefix)) continue;
        const facts = await stat(join(this.url, name)).catch(unlessMissing);
        if (facts?.isDirectory()) await visit(`${name}/`);
        else if (facts?.isFile()) found.push({ name, bytes: facts.size, modifiedMs: facts.mtimeMs });
      }
    };
    try {
      await visit(prefix.slice(0, prefix.lastIndexOf('/') + 1));
    } catch (error) {
      throw failure('list', this.url, error);
    }
    return found;
  }
}

const finished = (files: readonly StoredObject[]): readonly StoredObject[] =>
  files.filter(({ name }) => !name.endsWith(UNFINISHED)).sort(byName);

/** Creates the folder and its parents, so that they survive a power cut. */
async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncDirectory(dirname(made));
}

function unlessMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}

function failure(action: string, path: string, cause: unknown): PhxError {
  return new PhxError('UNAVAILABLE', `Cannot ${action} ${path}: ${reasonOf(cause)}`, {
    cause,
    hint: 'Check that the backup directory is mounted, has free space, and is accessible to this user.',
  });
}
