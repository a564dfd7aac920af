import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { removeDurably, writeAtomically } from '../../base/system/durable-file.ts';
import type { StoreName } from '../../binlogsvr/core/state/store-name.ts';

/**
 * DATA_DIR/lost-voters.json lists the stores that an operator has declared lost with `phxsql force-quorum`. The file stays
 * for as long as the node keeps its history. It is harmless once the log has removed those stores, and it is needed again if the log is rebuilt
 * from its beginning.
 */
const pathOf = (dataDir: string): string => join(dataDir, 'lost-voters.json');
const schema = z.array(z.object({ node: z.int().min(1), storeId: z.string().min(1) }));

/**
 * Returns the lost voters, or an empty list if there is no file.
 * @throws PhxError CONFIG_INVALID if the file cannot be read, because continuing without it would be wrong
 */
export function readLostVoters(dataDir: string): readonly StoreName[] {
  const path = pathOf(dataDir);
  if (!existsSync(path)) return [];
  try {
    return schema.parse(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `read ${path}: ${reasonOf(error)}`, {
      hint: 'phxsql force-quorum wrote this file. The events of this node may show which nodes were removed (phxsql events --kind member)',
    });
  }
}

export function writeLostVoters(dataDir: string, lost: readonly StoreName[]): void {
  const known = readLostVoters(dataDir);
  const fresh = lost.filter(({ storeId }) => !known.some((each) => each.storeId === storeId));
  const all = [...known, ...fresh].map(({ node, storeId }) => ({ node, storeId }));
  writeAtomically(pathOf(dataDir), `${JSON.stringify(all, null, 2)}\n`, 'durable');
}

/** The stores that one history has given up may be the voters of another. */
export function forgetLostVoters(dataDir: string): Promise<void> {
  return removeDurably(pathOf(dataDir));
}
