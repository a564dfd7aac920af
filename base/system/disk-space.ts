/** Measures and checks free disk space. */
import { readdir, stat, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PhxError } from '../errors.ts';
import { runCommand } from './run-command.ts';

const MIB = 1024 * 1024;
/** btrfs counts a deleted file as free only at its next commit, up to 30 s later. XFS frees it in the background. */
const FREEING_LATE: ReadonlySet<number> = new Set([0x9123683e, 0x58465342]);
const SYNC_MS_MAX = 30_000;

/** Returns the size of the file system of `path`, and how much of it an unprivileged user can still write. */
export async function diskSpace(path: string): Promise<Readonly<{ freeBytes: number; sizeBytes: number }>> {
  // statfs counts in `frsize`. `bsize` is only the best size for I/O, 256 times as large in Docker Desktop's shared folders.
  const stats = await statfs(path);
  return { freeBytes: stats.bavail * stats.frsize, sizeBytes: stats.blocks * stats.frsize };
}

/**
 * Returns the bytes that an unprivileged user can still write at `path`, or at its nearest existing parent. An answer
 * below `wantedBytes` includes the space of files that were just deleted.
 */
export async function freeDiskBytes(path: string, wantedBytes = 0): Promise<number> {
  for (let at = path; ; at = dirname(at)) {
    try {
      const { freeBytes } = await diskSpace(at);
      if (freeBytes >= wantedBytes || !FREEING_LATE.has((await statfs(at)).type)) return freeBytes;
      // If this fails, the answer is only too low.
      await runCommand(['sync', '--file-system', '--', at], { timeoutMs: SYNC_MS_MAX }).catch(() => {});
      return (await diskSpace(at)).freeBytes;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || dirname(at) === at) throw error;
    }
  }
}

export const hasFreeDisk = async (path: string, wantedBytes: number): Promise<boolean> =>
  (await freeDiskBytes(path, wantedBytes)) >= wantedBytes;

/** Returns one path on each of a node's disks: its data_dir, and its log store if that is on another file system. */
export async function disksUnder(dataDir: string): Promise<readonly string[]> {
  const store = join(dataDir, 'store');
  const [data, log] = await Promise.all([dataDir, store].map((path) => stat(path).catch(() => null)));
  return !log || log.dev === data?.dev ? [dataDir] : [dataDir, store];
}

/**
 * Throws DISK_TOO_SMALL unless `neededBytes` are free at `path`, which need not exist. `purpose` follows "needed for".
 */
export async function requireFreeDisk(path: string, neededBytes: number, purpose: string): Promise<void> {
  const free = await freeDiskBytes(path, neededBytes);
  if (free >= neededBytes) return;
  throw new PhxError(
    'DISK_TOO_SMALL',
    `check disk of ${path}: ${Math.floor(free / MIB)} MiB free, ${Math.ceil(neededBytes / MIB)} MiB needed for ${purpose}`,
    { hint: 'free some space there, or choose a directory on a larger disk' },
  );
}

/** Where a temporary data directory goes by default. /tmp is often held in memory. */
export const scratchFolder = (): string => process.env['TMPDIR'] || '/var/tmp';

/** Returns the space that a file or a folder takes. A file that is deleted meanwhile counts as empty. */
export async function bytesUnder(path: string): Promise<number> {
  const ofFile = async (file: string): Promise<number> => ((await stat(file).catch(() => null))?.blocks ?? 0) * 512;
  const entries = await readdir(path, { withFileTypes: true }).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
    throw error;
  });
  let bytes = entries === null ? await ofFile(path) : 0;
  for (const entry of entries ?? []) bytes += await (entry.isDirectory() ? bytesUnder : ofFile)(join(path, entry.name));
  return bytes;
}

export async function isOnSameDisk(...paths: readonly [string, string]): Promise<boolean> {
  const [one, other] = await Promise.all(paths.map((path) => stat(path).catch(() => null)));
  return one?.dev === other?.dev;
}
