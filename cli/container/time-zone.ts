// Brings the TZ of the service `setup` to the nodes. It is fixed when the cluster is created, because NOW() must not
// depend on which node is master.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeAtomically } from '../../base/system/durable-file.ts';

const FILE = 'time-zone';

/** Returns '' if the cluster was created without TZ. */
export const timeZoneIn = (dir: string): string =>
  existsSync(join(dir, FILE)) ? readFileSync(join(dir, FILE), 'utf8').trim() : '';

export function recordTimeZone(dir: string, zone: string): void {
  if (zone !== timeZoneIn(dir)) writeAtomically(join(dir, FILE), `${zone}\n`, 'durable');
}
