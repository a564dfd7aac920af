/**
 * Tells which replicated transactions in a binlog came from a standby's source and not from the log.
 *
 * Recovery accepts a replicated transaction by its GTID alone, because it came from the log. One that a standby's
 * master took from the source may never have reached the log. The next master then fetches the same GTID again, perhaps
 * after a transaction of its own, which this mysqld would lack for ever if it kept its copy. So before a master starts
 * to follow, it notes what it has executed, and everything beyond that is compared by checksum like its own commits.
 */
import { ruleHolds } from '../../base/rules.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { TailTransaction } from '../../proto/binlogsvr-types.ts';

/** `fromLog` is that note, or null if this mysqld has not followed a source since its binlog was last compared. */
export function withOrigins(
  transactions: Iterable<TailTransaction>,
  fromLog: GtidSet | null,
): Iterable<TailTransaction> {
  if (fromLog === null || !ruleHolds('source-tail-is-compared')) return transactions;
  return Array.from(transactions, (each) => (fromLog.contains(each.gtid) ? each : { gtid: each.gtid, crc: each.crc }));
}
