// Words the fault of a master that has written a row which it cannot send to sync.

import type { SyncStatus } from './binlogsvr-types.ts';

/** Returns null if sync has met no such row in `epoch`. */
export function oversizedRowFault(sync: SyncStatus | null | undefined, epoch: number): string | null {
  const row = sync?.oversizedRow;
  if (row?.epoch !== epoch) return null;
  return `connection ${row.connectionId} has written a row above 1 GiB, which MySQL cannot replicate`;
}
