/** The file adopted.json, in which `phxsql init --adopt` records the server that a node began with. */
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { readIfThere } from './durable-file.ts';

/** The cluster begins with `gtidSet`: all that the server had executed, including the adoption's own transactions. */
export type Adopted = Readonly<{ gtidSet: string; serverUuid: string; version: string }>;

/** A binlog index file and its lines. */
export type Index = Readonly<{ path: string; lines: readonly string[] }>;

export type AdoptedFile = Adopted & Readonly<{ format: 1; binlogs: Index }>;

/** The file is written before the data is moved into the node's directory. */
export const adoptedFileOf = (nodeDir: string): string => join(nodeDir, 'adopted.json');

/** Returns null if the node was not adopted. @throws PhxError CONFIG_INVALID if the file is damaged */
export async function readAdopted(nodeDir: string): Promise<Adopted | null> {
  const path = adoptedFileOf(nodeDir);
  const text = await readIfThere(path);
  if (text === null) return null;
  try {
    const { format, gtidSet, serverUuid, version } = JSON.parse(text) as AdoptedFile;
    if (format === 1 && GtidSet.parse(gtidSet).toString() === gtidSet) return { gtidSet, serverUuid, version };
  } catch {
    // The error below covers this case too.
  }
  throw new PhxError('CONFIG_INVALID', `read ${path}: the file is not as phxsql init --adopt wrote it`);
}
