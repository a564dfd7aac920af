/**
 * Decides what a node's own files may take of a disk, and when the cluster refuses writes. It does no I/O. The agent
 * asks about the disk of the data, and binlogsvr about that of the store, which may be the same.
 *
 * Binlogs and relay logs give way first, because the log has all their transactions. No limit is a mere share of the
 * disk, because a large shared disk may stay nearly full for years.
 */
const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

export type Space = Readonly<{ freeBytes: number; sizeBytes: number }>;

export type DiskUse =
  | 'data'
  | 'log'
  | 'binlogs'
  | 'relay_logs'
  | 'redo_and_undo'
  | 'temporary'
  | 'log_files'
  | 'set_aside'
  | 'ballast'
  | 'other';

/** A node that is `short` purges early. One that is `tight` would soon be full if it became the master. */
export type Room = 'ample' | 'short' | 'tight' | 'full';

/** The log leaves this much free for a burst of writes, or half of its room if that is less. */
const HEADROOM_BYTES = GIB;
const LOG_SHARE_MAX = 0.85;
/** Binlogs are purged in whole files, so they begin to go two files before the log does. */
const BINLOG_LEAD_BYTES = 256 * MIB;
const FREE_BYTES_ENOUGH = 4 * GIB;
const RESERVE_BYTES_MIN = 96 * MIB;
/** Three times this must be less than the headroom. Otherwise the log alone could keep writes from resuming. */
export const RESERVE_BYTES_MAX = 256 * MIB;
/** mysqld and the store do not start with less free space than this. */
export const MYSQLD_START_BYTES = 64 * MIB;
export const STORE_START_BYTES = 32 * MIB;
export const BALLAST_BYTES = MYSQLD_START_BYTES + STORE_START_BYTES;
/** On a disk that is short of space, a replica gets about this much ahead of what it has applied. */
export const RELAY_BYTES_MAX = 64 * MIB;

const shareOf = (sizeBytes: number, share: number, least: number): number =>
  Math.max(least, Math.min(FREE_BYTES_ENOUGH, sizeBytes * share));

/** A store closes when its disk is full, and only an open store can purge. */
export function logBytesMax(logBytes: number, freeBytes: number): number {
  const room = logBytes + freeBytes;
  return Math.floor(Math.min(room * LOG_SHARE_MAX, Math.max(room / 2, room - HEADROOM_BYTES)));
}

/** Returns how many bytes of binlogs should go before they expire. */
export const binlogBytesToFree = ({ freeBytes, sizeBytes }: Space): number =>
  Math.max(0, shareOf(sizeBytes, 0.2, HEADROOM_BYTES + BINLOG_LEAD_BYTES) - freeBytes);

/** Returns how many of the oldest files should go. The last of `fileBytes` is the file that mysqld writes. */
export function binlogFilesToPurge(space: Space, fileBytes: readonly number[]): number {
  let [count, wanted] = [0, binlogBytesToFree(space)];
  for (; count < fileBytes.length - 1 && wanted > 0; count += 1) wanted -= fileBytes[count] ?? 0;
  return count;
}

/** A disk counts as full with less free space than this. The rest is for running commits, a DROP and a restart. */
export const reserveBytes = ({ sizeBytes }: Space): number =>
  Math.floor(Math.min(RESERVE_BYTES_MAX, sizeBytes / 8, Math.max(RESERVE_BYTES_MIN, sizeBytes / 16)));

/** A full disk stays so until this much is free. Purging the last seconds of the log seldom frees that much. */
export const resumeBytes = (space: Space): number => Math.floor(Math.min(3 * reserveBytes(space), space.sizeBytes / 4));

/** Tells whether an operator should act. */
export const isLow = (space: Space): boolean => space.freeBytes < shareOf(space.sizeBytes, 0.1, resumeBytes(space));

/** Only a closed binlog file can be purged, so a node that is low on space closes them sooner. */
export const openBinlogBytesMax = (space: Space): number =>
  space.freeBytes < resumeBytes(space) ? 16 * MIB : Number.POSITIVE_INFINITY;

/** `disks` are those of the data and of the store. */
export function roomOf(disks: readonly Space[], before: Room): Room {
  if (disks.some((disk) => disk.freeBytes < reserveBytes(disk))) return 'full';
  if (disks.some((disk) => disk.freeBytes < resumeBytes(disk))) return before === 'full' ? 'full' : 'tight';
  return disks.some((disk) => binlogBytesToFree(disk) > 0) ? 'short' : 'ample';
}

/** `room` is null if the voter is not connected, unless it was last known to be full. */
export type NodeRoom = Readonly<{ node: number; room: Room | null }>;

export const hasRoom = ({ room }: NodeRoom): boolean => room === 'ample' || room === 'short';

/** Returns the full nodes if writes have to stop. A full replica does not stop them while a majority can do without it. */
export function blockingNodes(master: number, voters: readonly NodeRoom[]): readonly number[] {
  const full = voters.filter(({ room }) => room === 'full').map(({ node }) => node);
  const able = voters.filter(({ room }) => room !== null && room !== 'full');
  return full.includes(master) || able.length * 2 <= voters.length ? full : [];
}

/** Tells whether a change of master would let writes go on. */
export const othersHaveRoom = (master: number, voters: readonly NodeRoom[]): boolean =>
  voters.filter((voter) => voter.node !== master && hasRoom(voter)).length * 2 > voters.length;

/** Ballast is of use only if purging the log would free more than that. */
export function decideBallast(space: Space, logBytes: number): 'create' | 'release' | 'leave' {
  if (space.freeBytes < MYSQLD_START_BYTES) return 'release';
  return logBytes >= 2 * BALLAST_BYTES && space.freeBytes >= resumeBytes(space) + BALLAST_BYTES ? 'create' : 'leave';
}
