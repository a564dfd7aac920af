// Decides when a node runs an archiver process.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeConfig } from '../../config/config.ts';

/**
 * An archiver creates this file, and removes it once it has released its hold on the log. So the hold also ends if
 * [backup] is removed while the node is stopped.
 */
export const holdMarkerOf = ({ dataDir }: NodeConfig): string => join(dataDir, 'run', 'archive-hold');

/** A witness has no dump port from which to read the log. */
export function needsArchiver(config: NodeConfig): boolean {
  return config.join?.kind !== 'witness' && (config.backup != null || existsSync(holdMarkerOf(config)));
}
