/**
 * Tells which replicated transactions in a binlog came from a standby's source and not from the log.
 *
 * Recovery accepts a replicated transaction by its GTID alone, because it came from the log. One that a standby's
 * master took from the source may never have reached the log. The next master then fetches the same GTID again, perhaps
 * after a transaction of its own, which this mysqld would lack for ever if it kept its copy. So before a master starts
 * to follow, it notes what it has executed, and everything beyond that is compared by checksum like its own commits.
 */
import { ruleHolds } from '../../base/rules.ts';
import type { FromLog } from '../../mysqld/mysqld-server.ts';
import type { TailTransaction } from '../../proto/binlogsvr-types.ts';

/** `fromLog` is that note, or null if this mysqld has not followed a source since it was last a replica. */
export function withOrigins(
  transactions: Iterable<TailTransaction>,
  fromLog: FromLog | null,
): Iterable<TailTransaction> {
  if (fromLog === null || !ruleHolds('source-tail-is-compared')) return transactions;
  return Array.from(transactions, (each) => {
    if (!each.replicated || fromLog.gtids.contains(each.gtid)) return each;
    // Beyond a stale note there may be transactions that came from the log. They have its sizes, but other bytes.
    return { gtid: each.gtid, crc: each.crc, content: fromLog.mayBeStale ? 0 : (each.content ?? 0) };
  });
}
