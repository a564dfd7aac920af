/** Files that must be whole or absent after a power cut. */

import { closeSync, fchownSync, fsyncSync, openSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { PhxError, reasonOf } from '../errors.ts';

/**
 * Replaces the file atomically: it writes a temporary file, syncs it, renames it and syncs the folder. A disk that hangs
 * does not stop the caller's event loop, which the agent and binlogsvr depend on.
 */
export async function writeDurably(path: string, text: string, mode = 0o600): Promise<void> {
  const fresh = `${path}.new`;
  const file = await open(fresh, 'w', mode);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(fresh, path);
  await syncDirectory(dirname(path));
}

/**
 * Is like writeDurably, but it blocks the event loop until it is done. A `fleeting` write is not
 * synced. The file gets mode 0600. If root writes it, it keeps its owner, or gets the folder's owner if it is new,
 * because `sudo phxsql …` must not lock the service out.
 */
export function writeAtomically(path: string, text: string, durability: 'durable' | 'fleeting'): void {
  const temporary = `${path}.tmp`;
  rmSync(temporary, { force: true });
  const file = openSync(temporary, 'wx', 0o600);
  try {
    if (process.getuid?.() === 0) {
      const { uid, gid } = statSync(path, { throwIfNoEntry: false }) ?? statSync(dirname(path));
      if (uid !== 0 || gid !== 0) fchownSync(file, uid, gid);
    }
    writeFileSync(file, text);
    if (durability === 'durable') fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(temporary, path);
  if (durability === 'durable') syncDirectorySync(dirname(path));
}

/** A file's name is durable only after its folder has been synced. */
export function syncDirectorySync(path: string): void {
  const folder = openSync(path, 'r');
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}

export async function removeDurably(path: string): Promise<void> {
  await rm(path, { force: true });
  await syncDirectory(dirname(path));
}

export async function syncDirectory(path: string): Promise<void> {
  const folder = await open(path, 'r');
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

/** Returns null if the file does not exist. */
export async function readIfThere(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (isMissing(error)) return null;
    throw new PhxError('STORE_IO', `read ${path}: ${reasonOf(error)}`, { cause: error });
  }
}

export function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | null)?.code === 'ENOENT';
}

export function exists(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    (error: unknown) => {
      if (isMissing(error)) return false;
      throw new PhxError('STORE_IO', `look at ${path}: ${reasonOf(error)}`, { cause: error });
    },
  );
}

export async function makePrivateDirectory(path: string): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 });
}

/**
 * Parses the JSON of a file that writeDurably wrote, and checks it with `sound`. Such a file is written atomically, so
 * damage means a damaged disk, and `remedy` says what to do.
 *
 * @throws PhxError STORE_CORRUPT
 */
export function parseDurable<T>(
  text: string,
  {
    path,
    what,
    remedy,
    sound,
  }: Readonly<{ path: string; what: string; remedy: string; sound: (content: T) => boolean }>,
): T {
  const bad = (cause?: unknown): PhxError =>
    new PhxError('STORE_CORRUPT', `read ${path}: it is not a valid ${what} for this version`, {
      cause,
      hint: `this file is written atomically, so the disk may be damaged; ${remedy}`,
    });
  let content: T;
  try {
    content = JSON.parse(text) as T;
  } catch (cause) {
    throw bad(cause);
  }
  if (!sound(content)) throw bad();
  return content;
}
