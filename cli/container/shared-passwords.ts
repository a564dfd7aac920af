// Keeps the password files in one volume that all nodes can write, so that `phxsql account` changes them for all.
// The read-only directory of each node has links to them.

import { existsSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';

const SHARED_DIR = '/passwords';
const ROOT = 'root.password';
const NAMES = [ROOT, 'replica.password'];

function copyIfThere(from: string, to: string): void {
  if (existsSync(from)) writeAtomically(to, readFileSync(from, 'utf8'), 'durable');
}

/** `phxsql init` gives the nodes the password in `caDir`, which would undo a change. */
export function recordPresentPassword(caDir: string): void {
  if (existsSync(caDir)) copyIfThere(join(SHARED_DIR, ROOT), join(caDir, ROOT));
}

export function sharePasswords(nodeDirs: readonly string[]): void {
  for (const dir of nodeDirs) {
    for (const name of NAMES) {
      const [own, shared] = [join(dir, name), join(SHARED_DIR, name)];
      if (!existsSync(shared)) copyIfThere(own, shared);
      // A running node may read the file at any time, so a rename replaces it.
      rmSync(`${own}.link`, { force: true });
      symlinkSync(shared, `${own}.link`);
      renameSync(`${own}.link`, own);
    }
  }
}

export function forgetPasswords(caDir: string): void {
  for (const file of [join(caDir, ROOT), ...NAMES.map((name) => join(SHARED_DIR, name))]) rmSync(file, { force: true });
}
