// Decides which of the recorded changes a power cut loses.

import type { Prng } from '../../../base/prng.ts';
import type { DataChange, Journal, NameChange } from './journal.ts';

/** How much of the unsynced data reaches the disk: none, or whatever the kernel happened to write back. */
export type Mercy = 'none' | 'some';

/** The kernel writes each page back separately, so a write of several pages may survive in part. */
export const PAGE_BYTES = 4096;

/** A piece of a change that is on the disk after the power cut. */
export type Kept = Readonly<{ offset: number; length: number }>;

/** The changes of one file, from the first that did not fully survive, each with the part that did. */
export type FileLoss = Readonly<{
  ino: number;
  /** The file's size before the first of `changes`. */
  sizeBefore: number;
  changes: readonly Readonly<{ change: DataChange; kept: 'all' | readonly Kept[] }>[];
}>;

export type Losses = Readonly<{
  files: readonly FileLoss[];
  /** The lost name changes, newest first. */
  names: readonly NameChange[];
  counts: Readonly<{ changes: number; lost: number; torn: number; names: number }>;
}>;

/**
 * Computes what a power cut loses, once all processes are dead.
 *
 * Data is on disk if it was written with O_DSYNC, or if the write ended before a sync of the file began. Otherwise,
 * with 'some', each page survives by chance.
 *
 * A name change is on disk if it ended before a sync of its folder began. A name given by create or rename is also made
 * durable by the next sync of the file itself, as on ext4, XFS and btrfs. With 'some', a folder keeps a prefix of its
 * other name changes, because file systems preserve their order.
 *
 * `mine` tells whether a change belongs to the folder that loses power.
 */
export function lossesOf(
  journal: Journal,
  mercy: Mercy,
  random: Prng,
  mine: Readonly<{ ino: (ino: number) => boolean; path: (path: string) => boolean }>,
): Losses {
  const counts = { changes: 0, lost: 0, torn: 0, names: 0 };
  const syncedBy = (ino: number, seq: number): boolean => {
    const end = journal.ended.get(seq);
    return end !== undefined && end <= (journal.synced.get(ino) ?? 0);
  };

  const byFile = new Map<number, DataChange[]>();
  for (const change of journal.data) {
    if (!mine.ino(change.ino)) continue;
    const list = byFile.get(change.ino) ?? [];
    list.push(change);
    byFile.set(change.ino, list);
  }
  const files: FileLoss[] = [];
  for (const [ino, changes] of byFile) {
    counts.changes += changes.length;
    const kept = changes.map((change): 'all' | readonly Kept[] => {
      if (journal.durable.has(change.seq) || syncedBy(ino, change.seq)) return 'all';
      const pieces = mercy === 'none' ? [] : survivors(change, random);
      if (pieces !== 'all') counts[pieces.length === 0 ? 'lost' : 'torn'] += 1;
      return pieces;
    });
    const first = kept.findIndex((each) => each !== 'all');
    if (first < 0) continue;
    const list = changes.map((change, i) => ({ change, kept: kept[i] as 'all' | readonly Kept[] })).slice(first);
    files.push({ ino, sizeBefore: sizeAfter(changes.slice(0, first), changes[first] as DataChange), changes: list });
  }

  const open = journal.names.filter((change) => {
    const path = change.type === 'rename' ? change.to : change.path;
    if (!mine.path(path) || journal.failed.has(change.seq)) return false;
    if (change.type !== 'unlink' && syncedBy(change.ino, change.seq)) return false;
    return !change.folders.every((folder) => syncedBy(folder, change.seq));
  });
  const byFolder = Map.groupBy(open, ({ folders }) => folders[0] ?? 0);
  const names = [...byFolder.values()]
    .flatMap((list) => list.slice(mercy === 'none' ? 0 : random.below(list.length + 1)))
    .sort((a, b) => b.seq - a.seq);
  counts.names = names.length;
  return { files, names, counts };
}

/** Draws the pages of a change that were written back in time. A size change survives entirely or not at all. */
function survivors(change: DataChange, random: Prng): 'all' | readonly Kept[] {
  if (change.type === 'size') return random.chance(1, 2) ? 'all' : [];
  const end = change.offset + change.length;
  const kept: Kept[] = [];
  let whole = true;
  for (let at = change.offset; at < end;) {
    const next = Math.min(end, (Math.floor(at / PAGE_BYTES) + 1) * PAGE_BYTES);
    if (random.chance(1, 2)) kept.push({ offset: at, length: next - at });
    else whole = false;
    at = next;
  }
  return whole ? 'all' : kept;
}

/** Returns a file's size after `changes`, which are all on disk, and before `next`. */
function sizeAfter(changes: readonly DataChange[], next: DataChange): number {
  let size = changes[0]?.sizeBefore ?? next.sizeBefore;
  for (const change of changes) {
    size = change.type === 'size' ? change.sizeAfter : Math.max(size, change.offset + change.length);
  }
  // Two concurrent writes that extend the file both record the size from before either of them.
  return Math.max(size, next.sizeBefore);
}
