// Finds a node's disks, and measures what uses them.

import { readdir, stat, statfs } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { DiskUse } from '../../base/disk-budget.ts';
import { bytesUnder, diskSpace } from '../../base/system/disk-space.ts';
import { BALLAST_FILE } from '../../binlogsvr/core/store/ballast.ts';
import type { DiskStatus } from '../../proto/binlogsvr-types.ts';

/** The first pattern that matches a path in the node's directory gives its use. */
const USES: readonly (readonly [RegExp, DiskUse])[] = [
  [/^mysql\/binlog\./, 'binlogs'],
  [/^mysql\/relay[.-]/, 'relay_logs'],
  [/^mysql\/(#innodb_redo$|ib_logfile\d|undo_\d|.*\.dblwr$)/, 'redo_and_undo'],
  [/^(mysql\/(ibtmp1|#innodb_temp)|tmp|backup-copy|copy-of-source)$/, 'temporary'],
  [/set-aside-|^(cut|adopted-binlogs)$/, 'set_aside'],
  [/^(log|journal)$|^mysql\/.*\.log$/, 'log_files'],
  [/^mysql\//, 'data'],
  [new RegExp(`^store/${BALLAST_FILE}$`), 'ballast'],
  [/^store\//, 'log'],
];

/** A disk is named by the first of the node's folders that lies on it. */
export type UsedDisk = Pick<DiskStatus, 'path' | 'uses' | 'isTemporary'>;

/** This reads the size of every file. `tmpdir` is the option of that name, which may list several folders. */
export async function measureUses(dataDir: string, tmpdir: string): Promise<readonly UsedDisk[]> {
  const disks = new Map<number, Readonly<{ path: string; isTemporary: boolean; uses: Map<DiskUse, number> }>>();
  const essential = ['.', 'mysql', 'store'];
  for (const folder of [...essential, ...(tmpdir || 'tmp').split(':')]) {
    const path = resolve(dataDir, folder);
    const device = await deviceOf(path);
    if (device === null || disks.has(device)) continue;
    disks.set(device, { path, isTemporary: !essential.includes(folder), uses: new Map() });
  }
  for (const folder of essential) {
    for (const name of await readdir(join(dataDir, folder)).catch(() => [])) {
      const path = join(dataDir, folder, name);
      const use = USES.find(([pattern]) => pattern.test(join(folder, name)))?.[1];
      const uses = disks.get((await deviceOf(path)) ?? -1)?.uses;
      // A file system's lost+found cannot be read.
      if (use !== undefined) uses?.set(use, (uses.get(use) ?? 0) + (await bytesUnder(path).catch(() => 0)));
    }
  }
  return [...disks.values()].map(({ uses, ...disk }) => ({
    ...disk,
    uses: [...uses].map(([use, bytes]) => ({ use, bytes })),
  }));
}

/** Adds the free space of this moment, and what the node's own files do not explain. The largest use comes first. */
export async function withSpace(disk: UsedDisk): Promise<DiskStatus> {
  const space = await diskSpace(disk.path);
  // The blocks that a file system reserves for root are not free for us, but no file uses them.
  const stats = await statfs(disk.path);
  const other = disk.uses.reduce((rest, { bytes }) => rest - bytes, (stats.blocks - stats.bfree) * stats.frsize);
  const uses = [...disk.uses, { use: 'other', bytes: Math.max(0, other) } as const];
  return { ...disk, ...space, uses: uses.sort((a, b) => b.bytes - a.bytes) };
}

const deviceOf = async (path: string): Promise<number | null> => (await stat(path).catch(() => null))?.dev ?? null;
