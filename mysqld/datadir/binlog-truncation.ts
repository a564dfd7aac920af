// Plans how a former master's binlog loses the transactions that the log does not hold.

import { join } from 'node:path';
import { ruleHolds } from '../../base/rules.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { BinlogIndex } from './binlog-index.ts';

/**
 * The place where the local binlog and the store begin to differ.
 *
 *   binlog.000007   binlog.000008          binlog.000009
 *   [t1 t2 t3]      [t4 │ t5 t6]           [t7]
 *                       ▲ first transaction the store does not hold with this checksum: all from here on goes
 */
export type Tail =
  | Readonly<{ held: true; transactions: number }>
  | Readonly<{
      held: false;
      /** The line in the index, and the offset in that file, of the first byte to remove. */
      line: number;
      offset: number;
      /** The number of complete transactions from there on, in all files. `firstGtid` is '' if there are none. */
      transactions: number;
      firstGtid: string;
      gtids: GtidSet;
      reason: string;
    }>;

/**
 * A binlog truncation is planned on disk first, so that the same steps are repeated after a crash:
 *
 *   write plan ─► keep a copy aside ─► new server_uuid ─► note GTIDs ─► index ─► truncate + flag ─► delete files ─► remove plan
 *       │                                   │                  │          │            │
 *       │ from here on the cut is decided:  │                  │          │            └ marks the now last file as not closed, so
 *       │ the log was asked behind a        │                  │          │              that mysqld resolves its prepared ones by it
 *       │ barrier, with the epoch closed    │                  │          └ later files hold Previous_gtids that name what goes
 *       │                                   │                  └ mysqld must not have executed any of them (settle, recovery.ts)
 *       │                                   └ before anything goes: the numbers of what is cut must never be used for
 *       │                                     something else (docs/SCHEDULES.md 10)
 */
export type TruncationPlan = Readonly<{
  version: 1;
  index: string;
  /** Index lines that stay; the last of them is the file that is truncated. */
  keep: readonly string[];
  /** The new length of that file; null if only later files are removed. */
  length: number | null;
  drop: readonly string[];
  /** null: nothing complete is removed, the server keeps its identity. */
  serverUuid: string | null;
  aside: string | null;
  /** For the agent's log only. */
  transactions: number;
  firstGtid: string;
  /** The GTIDs that are truncated. Plans of earlier releases lack this field. */
  gtids?: string;
  reason: string;
}>;

/**
 * Plans to remove a tail that the log does not hold. `identity` has the new server_uuid, and a time for file names.
 */
export function planTruncation(
  index: BinlogIndex,
  tail: Extract<Tail, { held: false }>,
  { truncatedDir }: Readonly<{ truncatedDir: string }>,
  identity: Readonly<{ serverUuid: string; wallMs: number }>,
): TruncationPlan {
  const wholeFile = tail.offset === 0;
  const keep = index.lines.slice(0, wholeFile ? tail.line : tail.line + 1);
  const drop = index.lines.slice(keep.length);
  const removes = tail.transactions > 0 || !wholeFile;
  const stamp = new Date(identity.wallMs).toISOString().replaceAll(':', '').replaceAll('.', '');
  return {
    version: 1,
    index: index.path,
    keep,
    length: wholeFile ? null : tail.offset,
    drop,
    serverUuid: removes && ruleHolds('numbers-are-never-reused') ? identity.serverUuid : null,
    aside: removes ? join(truncatedDir, `${stamp}.bin`) : null,
    transactions: tail.transactions,
    firstGtid: tail.firstGtid,
    gtids: tail.gtids.toString(),
    reason: tail.reason,
  };
}
