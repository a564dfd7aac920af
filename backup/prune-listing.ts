/** Lists the files of only those large backups without which pruning cannot decide or remove, and of each at most once. */

import type { Fault } from '../base/check/fault.ts';
import { type BackupEntry, listWholly } from './catalog.ts';
import { folderOf, pieceName } from './manifest.ts';
import { ABANDONED_AFTER_MS, expiredBackups, lastRightBackup, type Retention } from './retention.ts';
import type { Target } from './target/target.ts';

/**
 * Returns the entries with all files of the backups that go. Before a finished one goes, the newest and the last right one
 * are listed too. If such a one lacks files, it no longer counts, and the next takes its place.
 */
export async function listForPruning(
  target: Target,
  found: readonly BackupEntry[],
  retention: Retention,
  wallMs: number,
  faults: readonly Fault[],
): Promise<readonly BackupEntry[]> {
  const entries = [...found];
  for (const [index, { id, state, objects }] of found.entries()) {
    if (state !== 'unfinished' || objects !== null) continue;
    if (await hasPieceSince(target, id, wallMs - ABANDONED_AFTER_MS)) continue;
    const entry = await listWholly(target, id);
    // One that has got its manifest meanwhile neither goes nor counts, because its history has not been checked.
    if (entry.state === 'unfinished') entries[index] = entry;
  }
  for (;;) {
    const expired = expiredBackups(entries, retention, wallMs, faults).filter(({ state }) => state !== 'unfinished');
    if (expired.length === 0) return entries;
    const newest = entries.filter(({ state }) => state === 'complete').slice(-1);
    const next = [...newest, ...lastRightBackup(entries, faults), ...expired].find(({ objects }) => objects === null);
    if (next === undefined) return entries;
    entries[entries.indexOf(next)] = await listWholly(target, next.id);
  }
}

/**
 * Pieces are written in the order of their numbers, so this bisects for the last thousand, with at most ten requests. It
 * can miss a recent file, so only a whole listing shows that a backup is abandoned.
 */
async function hasPieceSince(target: Target, id: string, sinceMs: number): Promise<boolean> {
  for (let [low, high] = [0, 999]; low <= high;) {
    const thousand = Math.floor((low + high) / 2);
    const pieces = await target.list(folderOf(id) + pieceName(thousand * 1000).slice(0, -3));
    if (pieces.some(({ modifiedMs }) => modifiedMs >= sinceMs)) return true;
    if (pieces.length === 0) high = thousand - 1;
    else low = thousand + 1;
  }
  return false;
}
