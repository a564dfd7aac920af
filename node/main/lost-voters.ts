import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { StoreName } from '../../binlogsvr/state/store-name.ts';
import { writeAtomically } from '../files.ts';

/**
 * DATA_DIR/lost-voters.json: stores an operator has given up (phxsql force-quorum). It stays: once the log has removed them it says nothing new,
 * and a log that is rebuilt from its beginning needs it again.
 */
const pathOf = (dataDir: string): string => join(dataDir, 'lost-voters.json');
const schema = z.array(z.object({ node: z.int().min(1), storeId: z.string().min(1) }));

/** None where nobody ever gave one up. @throws PhxError CONFIG_INVALID: it cannot be read, and to go on without it would be wrong */
export function readLostVoters(dataDir: string): readonly StoreName[] {
  const path = pathOf(dataDir);
  if (!existsSync(path)) return [];
  try {
    return schema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read ${path}: ${reasonOf(error)}`, {
      hint: 'phxsql force-quorum wrote it; the log of this node may say who was removed (phxsql events --kind member)',
    });
  }
}

export function writeLostVoters(dataDir: string, lost: readonly StoreName[]): void {
  const known = readLostVoters(dataDir);
  const fresh = lost.filter(({ storeId }) => !known.some((each) => each.storeId === storeId));
  const all = [...known, ...fresh].map(({ node, storeId }) => ({ node, storeId }));
  writeAtomically(pathOf(dataDir), `${JSON.stringify(all, null, 2)}\n`, 'durable');
}
