// Tells which files another process means. In a container or a chroot, the same path can name another file.

import { lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** Linux follows no more symbolic links in one path. */
const LINKS_MAX = 40;

/**
 * Returns true if the absolute `path` names the same file for process `pid` as for us, and false if that is unknown.
 * Comparing the mount namespaces is not enough, because systemd gives each start of a node a new one.
 */
export function sharesPath(pid: number, path: string): boolean {
  try {
    // The usual case needs no permission, and does not touch a disk that may hang.
    if (firstMountOf(pid) === firstMountOf('self')) return true;
    return isSameFile(resolveIn(`/proc/${pid}/root`, path), path);
  } catch {
    return false; // The process is gone, belongs to another user, or has no such file.
  }
}

/** The line has the mount's id, which no other namespace uses, and its place as seen from the process's root. */
function firstMountOf(pid: number | 'self'): string | undefined {
  return readFileSync(`/proc/${pid}/mountinfo`, 'utf8').split('\n', 1)[0];
}

/** Follows the symbolic links in `path` below `root`. The kernel would follow an absolute link from our own root. */
function resolveIn(root: string, path: string): string {
  const names = path.split('/');
  let reached = '/';
  let links = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const next = resolve(reached, name);
    if (!lstatSync(root + next).isSymbolicLink()) {
      reached = next;
      continue;
    }
    if (++links > LINKS_MAX) throw new Error(`${path} has too many symbolic links`);
    const target = readlinkSync(root + next);
    if (target.startsWith('/')) reached = '/';
    names.unshift(...target.split('/'));
  }
  return root + reached;
}

/** Returns false if either file cannot be examined. */
export function isSameFile(one: string, other: string): boolean {
  try {
    const [a, b] = [statSync(one, { bigint: true }), statSync(other, { bigint: true })];
    return a.dev === b.dev && a.ino === b.ino;
  } catch {
    return false;
  }
}

/** `path` is the process's own name for the file, and `link` leads to that file from any namespace. */
export type OpenFile = Readonly<{ path: string; link: string }>;

/** Returns null if the process is gone, or if we may not see its files. */
export function openFilesOf(pid: number): readonly OpenFile[] | null {
  const folder = `/proc/${pid}/fd`;
  try {
    return readdirSync(folder).flatMap((name) => {
      const link = join(folder, name);
      try {
        return [{ path: readlinkSync(link), link }];
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []; // The file was closed meanwhile.
        throw error;
      }
    });
  } catch {
    return null;
  }
}
