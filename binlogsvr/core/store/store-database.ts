/** Opens the store's LevelDB databases and translates their errors. */
import { Level } from 'level';
import { PhxError, reasonOf } from '../../../base/errors.ts';

/** A LevelDB database with binary keys and values. The types of `level` omit the methods that browsers lack. */
export type Database = Level<Uint8Array, Uint8Array> & {
  /** Returns the bytes that this key range takes on disk. Data that is still in memory does not count. */
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>;
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
};
export type BatchOp =
  Readonly<{ type: 'put'; key: Uint8Array; value: Uint8Array }> | Readonly<{ type: 'del'; key: Uint8Array }>;

/**
 * 'corrupt' means that LevelDB detected damage, and 'locked' that this or another process has the database open. Every
 * other error is 'io'.
 */
export type DatabaseFault = 'corrupt' | 'locked' | 'io';

/**
 * These sizes limit memory use. LevelDB maps its open tables into memory, so whatever it has read of a table counts as
 * process memory until the table is closed. It keeps at least 64 tables open, plus ten other files.
 */
const OPEN_FILES_MAX = 74;
const TABLE_BYTES = 2 * 1024 * 1024;
/** Every version of the saved state stays in this buffer until it is full. A large one makes memory rise and fall. */
const WRITE_BUFFER_BYTES = 512 * 1024;

/**
 * Opens a database without compression. Binlog values are mostly small and recent, and a flipped "compressed" flag
 * would make LevelDB allocate whatever length it reads from the damaged block.
 */
export async function openDatabase(path: string, createIfMissing: boolean): Promise<Database> {
  const db = new Level<Uint8Array, Uint8Array>(path, { keyEncoding: 'view', valueEncoding: 'view' }) as Database;
  await db.open({
    createIfMissing,
    compression: false,
    writeBufferSize: WRITE_BUFFER_BYTES,
    maxFileSize: TABLE_BYTES,
    blockSize: 16 * 1024,
    maxOpenFiles: OPEN_FILES_MAX,
  });
  return db;
}

export function faultOf(error: unknown): DatabaseFault {
  for (let at: unknown = error; at instanceof Error; at = at.cause) {
    const code = (at as Error & { code?: string }).code;
    if (code === 'LEVEL_LOCKED') return 'locked';
    if (code === 'LEVEL_CORRUPTION' || code === 'LEVEL_NOT_FOUND') return 'corrupt';
    // A missing or truncated file counts as damage, not as a failing disk.
    if (/No such file or directory|Invalid argument|does not exist/.test(at.message)) return 'corrupt';
  }
  return 'io';
}

/** Returns LevelDB's own message, which is in the innermost cause. */
export function causeOf(error: unknown): string {
  let at = error;
  while (at instanceof Error && at.cause instanceof Error) at = at.cause;
  return reasonOf(at);
}

export function dirInUse(path: string, cause: unknown): PhxError {
  return new PhxError('DIR_IN_USE', `open store ${path}: another process has it open`, {
    cause,
    hint: 'stop the other process, or give this node a directory of its own',
  });
}

export function storeIo(what: string, cause: unknown): PhxError {
  return new PhxError('STORE_IO', `${what}: ${causeOf(cause)}`, {
    cause,
    hint: 'check the disk (space, errors); after a restart the node continues from what is on the disk',
  });
}

/** Returns undefined if the record is missing or LevelDB finds it damaged. @throws PhxError STORE_IO */
export async function readRecord(db: Database, key: Buffer): Promise<Uint8Array | undefined> {
  try {
    return await db.get(key);
  } catch (error) {
    if (faultOf(error) === 'io') throw storeIo('read log', error);
    return undefined;
  }
}
