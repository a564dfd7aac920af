// Gives a simulated mysqld a finite disk, which its binlogs share with another program.

import type { Space } from '../../../../base/disk-budget.ts';
import type { MysqldDisk } from './disk.ts';

/** Each byte of a simulated binlog counts as this many, so that the real budget acts within the seconds of a seed. */
export const BYTE_SCALE = 32 * 1024;

export function spaceOf({ files, roomBytes }: MysqldDisk): Space {
  const binlogBytes = [...files.values()].reduce((sum, { length }) => sum + length * BYTE_SCALE, 0);
  return { sizeBytes: 2 ** 31, freeBytes: Math.max(0, roomBytes - binlogBytes) };
}
