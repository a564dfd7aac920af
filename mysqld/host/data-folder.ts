// Measures, erases or sets aside a MySQL data directory.

import { readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { exists, isMissing, syncDirectory, writeDurably } from '../../base/system/durable-file.ts';

/** This file in a folder that was set aside says why. */
const REASON_FILE = 'REASON';

/**
 * Measures, erases or sets aside a whole MySQL data directory. `mysql/` is in use. Replaced data becomes a folder such
 * as `mysql.set-aside-20261121T180000Z/`, of which the newest is kept for the operator.
 */
export class DataFolder {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  bytes(): Promise<number> {
    return bytesOf(this.#path);
  }

  /** The size of everything that was set aside; null if nothing was. */
  async asideBytes(): Promise<number | null> {
    const folders = await this.#aside();
    if (folders.length === 0) return null;
    const sizes = await Promise.all(folders.map(bytesOf));
    return sizes.reduce((sum, each) => sum + each, 0);
  }

  /** `folder` is a name such as set-aside-20261121T180000Z. A second call finishes an interrupted one. */
  async setAside(folder: string, reason: string): Promise<void> {
    const target = `${this.#path}.${folder}`;
    if (!(await exists(target)) && (await exists(this.#path))) {
      await writeDurably(join(this.#path, REASON_FILE), `${reason}\n`);
      try {
        await rename(this.#path, target);
      } catch (error) {
        throw new PhxError('STORE_IO', `set ${this.#path} aside: ${reasonOf(error)}`, {
          cause: error,
          hint: 'a data directory that is a mount point cannot be renamed: mount the directory above it',
        });
      }
      await syncDirectory(dirname(this.#path));
    }
    for (const older of await this.#aside()) {
      if (older !== target) await rm(older, { recursive: true, force: true });
    }
  }

  async erase(): Promise<void> {
    await rm(this.#path, { recursive: true, force: true });
    await syncDirectory(dirname(this.#path));
  }

  async #aside(): Promise<readonly string[]> {
    const parent = dirname(this.#path);
    const prefix = `${basename(this.#path)}.set-aside-`;
    const names = await readdir(parent).catch((error: unknown) => {
      if (isMissing(error)) return [];
      throw error;
    });
    return names.filter((name) => name.startsWith(prefix)).map((name) => join(parent, name));
  }
}

/** The disk space of all files under `path`. Files that vanish meanwhile are not counted. */
async function bytesOf(path: string): Promise<number> {
  let bytes = 0;
  const entries = await readdir(path, { withFileTypes: true }).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  for (const entry of entries) {
    const child = join(path, entry.name);
    if (entry.isDirectory()) bytes += await bytesOf(child);
    else
      bytes += await stat(child).then(
        ({ blocks }) => blocks * 512,
        () => 0,
      );
  }
  return bytes;
}
