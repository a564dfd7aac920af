// Measures, erases or sets aside a MySQL data directory.

import { readdir, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { bytesUnder } from '../../../base/system/disk-space.ts';
import { exists, isMissing, syncDirectory, writeDurably } from '../../../base/system/durable-file.ts';

/** This file in a folder that was set aside says why. */
const REASON_FILE = 'REASON';
/** This file marks data that was only behind. Any other folder may hold the only copy of some rows. */
const DISPOSABLE_FILE = 'DISPOSABLE';

export type SetAside = Readonly<{ path: string; bytes: number; isDisposable: boolean }>;

/**
 * Measures, erases or sets aside a whole MySQL data directory. `mysql/` is in use. Replaced data becomes a folder such
 * as `mysql.set-aside-20261121T180000Z/`. Only an operator deletes it, unless it is disposable.
 */
export class DataFolder {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  bytes(): Promise<number> {
    return bytesUnder(this.#path);
  }

  async asidePaths(): Promise<readonly string[]> {
    const parent = dirname(this.#path);
    const prefix = `${basename(this.#path)}.set-aside-`;
    const entries = await readdir(parent, { withFileTypes: true }).catch((error: unknown) => {
      if (isMissing(error)) return [];
      throw error;
    });
    return entries
      .filter((entry) => entry.isDirectory() && entry.name.startsWith(prefix))
      .map(({ name }) => join(parent, name));
  }

  /** Lists what was set aside. */
  async asides(): Promise<readonly SetAside[]> {
    return await Promise.all(
      (await this.asidePaths()).map(async (path) => ({
        path,
        bytes: await bytesUnder(path),
        isDisposable: await exists(join(path, DISPOSABLE_FILE)),
      })),
    );
  }

  /** `folder` is a name such as set-aside-20261121T180000Z. A second call finishes an interrupted one. */
  async setAside(folder: string, reason: string, isDisposable: boolean): Promise<void> {
    const target = `${this.#path}.${folder}`;
    if (!(await exists(target)) && (await exists(this.#path))) {
      const marker = join(this.#path, DISPOSABLE_FILE);
      if (isDisposable) await writeDurably(marker, 'This data was only behind. The next re-clone may delete it.\n');
      // An operator may have moved a disposable folder back into use.
      else await rm(marker, { force: true });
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
    for (const older of await this.asides()) {
      if (older.isDisposable && older.path !== target) await rm(older.path, { recursive: true, force: true });
    }
  }

  /** True if the data in use is a folder that was once set aside. */
  wasSetAside(): Promise<boolean> {
    return exists(join(this.#path, REASON_FILE));
  }

  /** The folder is renamed first, because mysqld might start with half-erased data. */
  async erase(): Promise<void> {
    const doomed = `${this.#path}.erasing`;
    await rm(doomed, { recursive: true, force: true });
    await rename(this.#path, doomed).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
    await syncDirectory(dirname(this.#path));
    await rm(doomed, { recursive: true, force: true });
  }
}
