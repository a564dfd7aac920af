// Tells a directory from its copies, under whatever path it is reached.

import { statSync } from 'node:fs';

/** Returns '' if the directory cannot be reached. */
export function directoryId(path: string): string {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return '';
  }
}
