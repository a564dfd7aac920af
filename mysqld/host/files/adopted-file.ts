/** The file adopted.json, in which `phxsql init --adopt` or `--follow` records the server that a node began with. */
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { readIfThere } from '../../../base/system/durable-file.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';

/** The cluster begins with `gtidSet`: all that the server had executed, including the adoption's own transactions. */
export type Adopted = Readonly<{
  gtidSet: string;
  serverUuid: string;
  version: string;
  /** What the cluster follows, if it begins as a standby (mysqld/standby-source.ts). */
  source?: string;
}>;

/** A binlog index file and its lines. */
export type Index = Readonly<{ path: string; lines: readonly string[] }>;

export type AdoptedFile = Adopted & Readonly<{ format: 1; binlogs: Index }>;

/**
 * A standby has its own format number, because a release that ignored the source would accept writes.
 * Format 3 is for a source with ignored tables, which such a release would try to apply.
 */
export type StandbyFile = Required<Adopted> & Readonly<{ format: 2 | 3 }>;

/** The file is written before the data is moved into the node's directory. */
export const adoptedFileOf = (nodeDir: string): string => join(nodeDir, 'adopted.json');

/** Returns null if the node was not adopted. @throws PhxError CONFIG_INVALID if the file is damaged */
export async function readAdopted(nodeDir: string): Promise<Adopted | null> {
  const path = adoptedFileOf(nodeDir);
  const text = await readIfThere(path);
  if (text === null) return null;
  try {
    const file = JSON.parse(text) as AdoptedFile | StandbyFile;
    const { gtidSet, serverUuid, version } = file;
    const isValid = GtidSet.parse(gtidSet).toString() === gtidSet;
    if (isValid && file.format === 1) return { gtidSet, serverUuid, version };
    if (isValid && (file.format === 2 || file.format === 3) && file.source.length > 0)
      return { gtidSet, serverUuid, version, source: file.source };
  } catch {
    // The error below covers this case too.
  }
  throw new PhxError('CONFIG_INVALID', `read ${path}: the file is not as phxsql init --adopt wrote it`);
}
