// Makes room on the volume of a removed node that is wanted again.

import { existsSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns the new place. Nothing is deleted, because a node may have kept rows that no other has. */
export function setNodeAside(dataDir: string): string {
  const first = join(dirname(dataDir), 'removed');
  let aside = first;
  for (let count = 2; existsSync(aside); count += 1) aside = `${first}-${count}`;
  renameSync(dataDir, aside);
  return aside;
}
