import { existsSync } from 'node:fs';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type InstanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { acceptorPath, type StoreOptions } from '../../../../../binlogsvr/core/store/directory.ts';
import { decodeIdentity, IDENTITY_KEY } from '../../../../../binlogsvr/core/store/identity.ts';
import { listSegments, segmentPath, segmentsPath } from '../../../../../binlogsvr/core/store/segment-files.ts';
import { HEADER_BYTES, type ParsedRecord, parseSegment } from '../../../../../binlogsvr/core/store/segment-format.ts';
import { type Database, openDatabase } from '../../../../../binlogsvr/core/store/store-database.ts';

export function storeOptions(dir: string): StoreOptions {
  return { dir, cluster: 'alpha', node: nodeId(1), log: silentLogger, clockWall: () => 1_700_000_000_000 };
}

export class TempDir implements AsyncDisposable {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** `inMemory` is for tests that open a store thousands of times and need no real fsync. */
  static async make(inMemory = false): Promise<TempDir> {
    const parent = inMemory && existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
    return new TempDir(await mkdtemp(join(parent, 'phxsql-store-')));
  }

  async copyOf(name: string, from: string): Promise<string> {
    const to = join(this.path, name);
    await rm(to, { recursive: true, force: true });
    await cp(from, to, { recursive: true });
    return to;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return rm(this.path, { recursive: true, force: true });
  }
}

/** The last byte of the ballot in a record. */
export const BALLOT_BYTE = HEADER_BYTES - 1;

export const segmentsOf = (dir: string): string => segmentsPath(acceptorPath(dir));

/** Runs `work` on the index of a closed store. */
export async function withIndex<T>(dir: string, work: (db: Database) => Promise<T>): Promise<T> {
  const db = await openDatabase(acceptorPath(dir), false);
  return work(db).finally(() => db.close());
}

/** Returns all records in the segment files of a closed store. */
export async function recordsOf(dir: string): Promise<ParsedRecord[]> {
  const identity = await withIndex(dir, async (db) => decodeIdentity((await db.get(IDENTITY_KEY)) as Uint8Array));
  const records: ParsedRecord[] = [];
  for (const segment of await listSegments(segmentsOf(dir))) {
    const bytes = await readFile(segmentPath(segmentsOf(dir), segment));
    for (const record of parseSegment(bytes, identity?.marker as number, segment, 0)) records.push(record);
  }
  return records;
}

/** Changes the bytes of the newest record of a closed store that `which` accepts. */
async function changeRecord(
  dir: string,
  which: (record: ParsedRecord) => boolean,
  change: (bytes: Buffer) => void,
): Promise<void> {
  const { segment, offset, length } = ((await recordsOf(dir)).findLast(which) as ParsedRecord).slot;
  const path = segmentPath(segmentsOf(dir), segment);
  const file = await readFile(path);
  change(file.subarray(offset, offset + HEADER_BYTES + length));
  await writeFile(path, file);
}

/** Flips a bit in byte `at` of an instance's newest record in a closed store. A negative `at` counts from the end. */
export function damageEntry(dir: string, instance: InstanceId, at = -1): Promise<void> {
  return changeRecord(
    dir,
    (record) => record.instance === instance,
    (bytes) => {
      const byte = at < 0 ? bytes.length + at : at;
      bytes[byte] = (bytes[byte] as number) ^ 1;
    },
  );
}

/** Turns the newest record with this sequence number back into zeros, as if the disk had never written it. */
export function loseRecord(dir: string, seq: number): Promise<void> {
  return changeRecord(
    dir,
    (record) => record.seq === seq,
    (bytes) => bytes.fill(0),
  );
}
