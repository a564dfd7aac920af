// Sends a view as its positions and times alone, if nothing else has changed since the previous view of the stream.

import type * as Wire from './binlogsvr.generated.ts';
import type { SyncStatus, View } from './binlogsvr-types.ts';

export type Progress = Readonly<Omit<Wire.Progress, 'sync'> & { sync: SyncStatus | null }>;

/** A message of the stream of views. The first one is always a whole view. */
export type ViewUpdate = (View & Readonly<{ progress?: null }>) | Readonly<{ progress: Progress }>;

/** Returns the smallest message from which a subscriber that has `before` gets exactly `view`. */
export function updateFor(before: View, view: View): ViewUpdate {
  const progress: Progress = {
    renewal: view.renewal,
    appliedIndex: view.appliedIndex,
    chosenIndex: view.chosenIndex,
    appendSeq: view.appendSeq,
    gtidSet: view.gtidSet,
    takeoverInMs: view.takeoverInMs,
    leaseRemainingMs: view.leaseRemainingMs,
    lagMs: view.lagMs,
    gtidExecuted: view.agent?.gtidExecuted ?? '',
    sync: view.sync === before.sync ? null : view.sync,
  };
  return isSameData(withProgress(before, progress), view) ? { progress } : view;
}

export function withProgress(before: View, progress: Progress): View {
  const { agent } = before;
  const { gtidExecuted } = progress;
  return {
    ...before,
    renewal: progress.renewal,
    appliedIndex: progress.appliedIndex,
    chosenIndex: progress.chosenIndex,
    appendSeq: progress.appendSeq,
    gtidSet: progress.gtidSet,
    takeoverInMs: progress.takeoverInMs,
    leaseRemainingMs: progress.leaseRemainingMs,
    lagMs: progress.lagMs,
    agent: agent === null || agent.gtidExecuted === gtidExecuted ? agent : { ...agent, gtidExecuted },
    sync: progress.sync ?? before.sync,
  };
}

/** Compares the plain objects and lists of two messages. Most parts of two views are the very same objects. */
export function isSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a))
    return Array.isArray(b) && a.length === b.length && a.every((each, i) => isSameData(each, b[i]));
  const one = a as Record<string, unknown>;
  const other = b as Record<string, unknown>;
  for (const key in one) if (one[key] !== other[key] && !isSameData(one[key], other[key])) return false;
  for (const key in other) if (!(key in one)) return false;
  return true;
}
