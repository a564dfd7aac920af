/** Manages the store's directory: it creates, opens, replaces and sets aside the acceptor's database. */
import { randomInt, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import { writeDurably } from '../../../base/system/durable-file.ts';
import {
  decodeIdentity,
  encodeIdentity,
  IDENTITY_KEY,
  META_AMNESIAC,
  STORE_FORMAT,
  STORE_FORMAT_FIRST,
} from './identity.ts';
import { emptyCheckpoint } from './ledger.ts';
import { LogIndex } from './log-index.ts';
import { segmentsPath, syncDirectory } from './segment-files.ts';
import { FIRST_PLACE, SegmentWriter } from './segment-writer.ts';
import { causeOf, type Database, dirInUse, faultOf, openDatabase, storeIo } from './store-database.ts';
import type { StoreIdentity } from './store-port.ts';
import { damagedTable } from './table-check.ts';

export type StoreOptions = Readonly<{
  /** The directory that contains `acceptor` and `state`. */
  dir: string;
  cluster: string;
  node: NodeId;
  log: Logger;
  clockWall: () => number;
  /** The previous process crashed while it had the store open, so every LevelDB block is checked first. */
  suspect?: boolean;
  /** Receives progress messages while a store of an older format is migrated. */
  onMigration?: (progress: string) => Promise<void>;
}>;

/** The open database DIR/acceptor and what its identity record says. */
export type Acceptor = Readonly<{ db: Database; identity: StoreIdentity; format: number; marker: number }>;

const ACCEPTOR = 'acceptor';
/** A store that is being built. It is discarded after a crash. */
const BUILDING = 'acceptor.building';
/** A complete store. It becomes the acceptor if there is none. */
const NEXT = 'acceptor.next';
/** The old store after a migration, until it is deleted. */
const MIGRATED = 'acceptor.migrated';
/**
 * This file in the acceptor's directory records that records were lost (amnesia). The store then stays marked even if
 * the damage can no longer be detected.
 */
const AMNESIA_FILE = 'AMNESIA';
/** This file beside it says that the store is whole, but has a history that an operator has given up. */
const GIVEN_UP_FILE = 'GIVEN_UP';
const FORGOTTEN = `${ACCEPTOR}.forgotten-`;

export const acceptorPath = (dir: string): string => join(dir, ACCEPTOR);
export const statePath = (dir: string): string => join(dir, 'state');

export function amnesiaError(path: string, reason: string, cause?: unknown): PhxError {
  return new PhxError('AMNESIA', `open store ${path}: ${reason}`, {
    cause,
    hint: 'the store has lost Paxos promises or votes: it must be set aside, and the node must rejoin with a new store',
  });
}

/** Opens the acceptor's database, which also locks the store. It makes a new store if there is none. */
export async function openAcceptor(options: StoreOptions): Promise<Acceptor> {
  const { dir } = options;
  const path = acceptorPath(dir);
  try {
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await keepPrivate(options);
    if (!existsSync(path)) {
      if (!existsSync(join(dir, NEXT))) await buildEmpty(options, {});
      await rename(join(dir, NEXT), path);
    }
  } catch (error) {
    throw error instanceof PhxError ? error : storeIo(`create store ${dir}`, error);
  }
  const db = await openExisting(path);
  try {
    const acceptor = { db, ...(await readIdentity(db, path, options)) };
    // LevelDB does not sync its folder after it names a new manifest, and an earlier process may have died right after
    // a rename.
    await syncDirectory(path);
    await syncDirectory(dir);
    await discardUnfinished(dir);
    return acceptor;
  } catch (error) {
    await db.close();
    throw error instanceof PhxError ? error : storeIo(`open store ${path}`, error);
  }
}

/** Deletes the leftovers of an interrupted migration or replacement. If there is no acceptor, it deletes nothing. */
export async function discardUnfinished(dir: string): Promise<void> {
  if (!existsSync(acceptorPath(dir))) return;
  await rm(join(dir, BUILDING), { recursive: true, force: true });
  if (existsSync(join(dir, NEXT))) {
    // A half-deleted store must not keep the name of a complete one.
    await rename(join(dir, NEXT), join(dir, BUILDING));
    await syncDirectory(dir);
    await rm(join(dir, BUILDING), { recursive: true });
  }
  await rm(join(dir, MIGRATED), { recursive: true, force: true });
}

/** Replaces the closed old store by the one that buildAcceptor made. The next opening deletes the old one. */
export async function swapInMigrated(dir: string): Promise<void> {
  await rename(acceptorPath(dir), join(dir, MIGRATED));
  await syncDirectory(dir);
  await rename(join(dir, NEXT), acceptorPath(dir));
  await syncDirectory(dir);
}

/** The store contains every user's rows and password hashes, and LevelDB makes its files world-readable. */
async function keepPrivate({ dir, log }: StoreOptions): Promise<void> {
  try {
    await chmod(dir, 0o700);
  } catch (error) {
    // The directory may be a mount point that another user owns.
    log.warn('the log store may be readable by other users', { dir, reason: reasonOf(error) });
  }
}

/**
 * Checks the table files before LevelDB reads them. A damaged state database is deleted, because it can be rebuilt.
 * @throws PhxError AMNESIA if the acceptor's database is damaged
 */
export async function refuseDamagedTables({ dir, log }: StoreOptions): Promise<void> {
  const path = acceptorPath(dir);
  log.warn('the previous process crashed while it had the store open: checking the whole store', { dir });
  const damage = await damagedTable(path);
  if (damage !== null) throw amnesiaError(path, damage);
  const damagedState = await damagedTable(statePath(dir));
  if (damagedState === null) return;
  log.warn('state database is damaged, rebuilding it', { dir, reason: damagedState });
  await rm(statePath(dir), { recursive: true, force: true });
}

/**
 * Sets a damaged acceptor aside and creates an empty one with a new store id. The new one learns the whole log again,
 * and votes only after the log has bound it as an acceptor. A store that is open or belongs to another node is refused.
 * Returns the path to which the old store was moved.
 */
export async function replaceAcceptor(options: StoreOptions, reason: string): Promise<string> {
  const { dir } = options;
  const path = acceptorPath(dir);
  const time = new Date(options.clockWall()).toISOString().replaceAll(/[:.]/g, '');
  const aside = join(dir, `${isGivenUp(dir) ? `${ACCEPTOR}.set-aside-` : FORGOTTEN}${time}`);
  await assertReplaceable(path, options);
  try {
    await mkdir(dir, { recursive: true });
    await rm(join(dir, NEXT), { recursive: true, force: true });
    await buildEmpty(options, { [META_AMNESIAC]: reason });
    if (existsSync(path)) await rename(path, aside);
    await rename(join(dir, NEXT), path);
    await rm(statePath(dir), { recursive: true, force: true });
    await syncDirectory(dir);
  } catch (error) {
    throw error instanceof PhxError ? error : storeIo(`replace store ${path}`, error);
  }
  options.log.warn('the store was set aside and replaced by an empty one', { setAside: aside, reason });
  return aside;
}

/** Only the newest damaged store is kept for inspection, because each one contains a whole log. */
export async function deleteOlderForgotten(dir: string): Promise<void> {
  const forgotten = (await readdir(dir)).filter((name) => name.startsWith(FORGOTTEN)).sort();
  for (const name of forgotten.slice(0, -1)) await rm(join(dir, name), { recursive: true, force: true });
}

/** Has the next process set this store aside, under a name that only an operator deletes. */
export async function markGivenUp(dir: string, log: Logger): Promise<void> {
  await writeDurably(join(acceptorPath(dir), GIVEN_UP_FILE), '');
  await markAmnesia(dir, 'an operator has chosen another history', log);
}

export const isGivenUp = (dir: string): boolean => existsSync(join(acceptorPath(dir), GIVEN_UP_FILE));

/** Returns the reason that markAmnesia recorded, or null. */
export function knownAmnesia(dir: string): Promise<string | null> {
  return readFile(join(acceptorPath(dir), AMNESIA_FILE), 'utf8').catch(() => null);
}

export async function markAmnesia(dir: string, reason: string, log: Logger): Promise<void> {
  try {
    const file = await open(join(acceptorPath(dir), AMNESIA_FILE), 'w');
    try {
      await file.writeFile(reason);
      await file.sync();
    } finally {
      await file.close();
    }
    await syncDirectory(acceptorPath(dir));
  } catch (error) {
    log.error('cannot mark the store as having lost records', { reason: reasonOf(error) });
  }
}

async function openExisting(path: string): Promise<Database> {
  try {
    return await openDatabase(path, false);
  } catch (error) {
    const fault = faultOf(error);
    if (fault === 'locked') throw dirInUse(path, error);
    if (fault === 'io') throw storeIo(`open store ${path}`, error);
    throw amnesiaError(path, `LevelDB: ${causeOf(error)}`, error);
  }
}

async function readIdentity(db: Database, path: string, options: StoreOptions): Promise<Omit<Acceptor, 'db'>> {
  let record: Uint8Array | undefined;
  try {
    record = await db.get(IDENTITY_KEY);
  } catch (error) {
    if (faultOf(error) === 'io') throw storeIo(`read store ${path}`, error);
    throw amnesiaError(path, `LevelDB: ${causeOf(error)}`, error);
  }
  const stored = record === undefined ? null : decodeIdentity(record);
  if (stored === null) throw amnesiaError(path, 'its identity record is missing or damaged');
  const { format, cluster, node, storeId, createdWallMs, marker = 0 } = stored;
  if (format < STORE_FORMAT_FIRST || format > STORE_FORMAT) {
    throw new PhxError(
      'STORE_FORMAT',
      `open store ${path}: format version ${format}, this program knows ${STORE_FORMAT}`,
      {
        hint: 'it was written by a newer version of the program; run that version, or move the store aside while the other nodes are healthy',
      },
    );
  }
  if (cluster !== options.cluster || node !== options.node) {
    throw new PhxError(
      'DIR_FOREIGN',
      `open store ${path}: it belongs to node ${node} of cluster ${cluster}, not to node ${options.node} of ${options.cluster}`,
      { hint: 'check the data directory in the configuration' },
    );
  }
  return { identity: { cluster, node, storeId, createdWallMs }, format, marker };
}

async function assertReplaceable(path: string, options: StoreOptions): Promise<void> {
  if (!existsSync(path)) return;
  // LevelDB could crash on such a store, so it is not opened.
  if (options.suspect === true && (await damagedTable(path)) !== null) return;
  try {
    const db = await openExisting(path);
    try {
      await readIdentity(db, path, options);
    } finally {
      await db.close();
    }
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'AMNESIA') throw error;
  }
}

function buildEmpty(options: StoreOptions, meta: Readonly<Record<string, string>>): Promise<void> {
  const { cluster, node } = options;
  const identity: StoreIdentity = { cluster, node, storeId: randomUUID(), createdWallMs: options.clockWall() };
  return buildAcceptor(options, identity, (index) => index.put([], { ...emptyCheckpoint(FIRST_PLACE), meta }));
}

/**
 * Builds a store under a temporary name and renames it to NEXT when it is complete and on disk. `fill` gets its index,
 * its segment folder and its marker, and must write the first checkpoint.
 */
export async function buildAcceptor(
  { dir }: StoreOptions,
  identity: StoreIdentity,
  fill: (index: LogIndex, folder: string, marker: number) => Promise<void>,
): Promise<void> {
  const building = join(dir, BUILDING);
  await rm(building, { recursive: true, force: true });
  // The marker's first byte is not zero, so the search for it passes quickly over preallocated space.
  const marker = randomInt(2 ** 24, 2 ** 32);
  const db = await openDatabase(building, true);
  try {
    const value = encodeIdentity({ format: STORE_FORMAT, ...identity, marker });
    await db.batch([{ type: 'put', key: IDENTITY_KEY, value }], { sync: true });
    await SegmentWriter.create(segmentsPath(building));
    await fill(new LogIndex(db), segmentsPath(building), marker);
  } finally {
    await db.close();
  }
  await syncDirectory(building);
  await rename(building, join(dir, NEXT));
  await syncDirectory(dir);
}
