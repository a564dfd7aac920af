// Keeps a file that a node deletes when its disk is full, so that its store can open and purge the log.

import { randomBytes } from 'node:crypto';
import { open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { BALLAST_BYTES } from '../../../base/disk-budget.ts';

export const BALLAST_FILE = 'ballast';
/** Commits wait behind each write, so the file grows in small steps. */
const STEP_BYTES = 1024 * 1024;

export const releaseBallast = (storeDir: string): Promise<void> => rm(join(storeDir, BALLAST_FILE), { force: true });

export async function createBallast(storeDir: string): Promise<void> {
  const path = join(storeDir, BALLAST_FILE);
  const present = (await stat(path).catch(() => null))?.size ?? 0;
  if (present >= BALLAST_BYTES) return;
  await using file = await open(path, 'a', 0o600);
  for (let bytes = present; bytes < BALLAST_BYTES; bytes += STEP_BYTES) {
    await file.write(randomBytes(STEP_BYTES)); // A file system may compress zeros.
    await file.datasync();
  }
}
