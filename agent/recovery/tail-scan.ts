// Finds the transactions at the end of the local binlog that the log does not hold.

import { basename } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { BinlogFileScanner, type ScannedTransaction } from '../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { BinlogIndex } from '../../mysqld/datadir/binlog-index.ts';
import type { Tail } from '../../mysqld/datadir/binlog-truncation.ts';
import type { LocalBinlog } from '../../mysqld/mysqld-server.ts';
import type { TailTransaction } from '../../proto/binlogsvr-types.ts';

/** The number of transactions compared in one call. It limits the memory that a long binlog file needs. */
const COMPARE_BATCH = 4096;

/** What the store holds of a binlog: see BinlogsvrClient.compareTail. */
export interface TailComparer {
  compareTail(transactions: Iterable<TailTransaction>): Promise<{ matching: number; reason: string }>;
}

/**
 * Reads the local binlog backwards, file by file, until it finds one whose transactions are all in the store. The log
 * holds a prefix of what this server wrote, so all earlier files are in it too. An empty file decides nothing. Throws
 * BINLOG_ENCRYPTED, BINLOG_CORRUPT (not a binlog at all), MYSQL_UNSUITABLE, STORE_IO, and any error of the comparison.
 */
export async function findTail(
  index: BinlogIndex,
  binlog: Pick<LocalBinlog, 'read'>,
  store: TailComparer,
): Promise<Tail> {
  let tail = null as Extract<Tail, { held: false }> | null;
  let compared = 0;
  for (let line = index.lines.length - 1; line >= 0; line -= 1) {
    const scan = await scanFile(index.lines[line]!, (name) => binlog.read(index, name), store);
    compared += scan.count;
    if (scan.truncateAt === null && scan.unreadable) {
      // mysqld died while it created this file, and would not start with it.
      tail = {
        held: false,
        line,
        offset: 0,
        transactions: tail?.transactions ?? 0,
        firstGtid: tail?.firstGtid ?? '',
        gtids: tail?.gtids ?? GtidSet.EMPTY,
        reason: scan.reason,
      };
      continue;
    }
    if (scan.truncateAt !== null) {
      tail = {
        held: false,
        line,
        offset: scan.truncateAt,
        transactions: scan.lost + (tail?.transactions ?? 0),
        firstGtid: scan.firstLost === '' ? (tail?.firstGtid ?? '') : scan.firstLost,
        gtids: scan.gtidsLost.union(tail?.gtids ?? GtidSet.EMPTY),
        reason: scan.reason,
      };
    }
    if (scan.held > 0) break;
  }
  return tail ?? { held: true, transactions: compared };
}

type FileScan = {
  /** The number of complete transactions. Those after the first one that the store lacks all count as not held. */
  count: number;
  held: number;
  lost: number;
  firstLost: string;
  gtidsLost: GtidSet;
  /** Offset of the first transaction not held, or of damage; null = keep the whole file. */
  truncateAt: number | null;
  /** The file does not even have a format description event. */
  unreadable: boolean;
  reason: string;
};

/** Keeps exactly the transactions that the store holds. */
function keptOf(matching: number): number {
  if (!ruleHolds('truncation-no-less')) return matching + 1;
  if (!ruleHolds('truncation-no-more')) return Math.max(0, matching - 1);
  return matching;
}

async function scanFile(
  line: string,
  read: (line: string) => AsyncIterable<Buffer>,
  store: TailComparer,
): Promise<FileScan> {
  const scan: FileScan = {
    count: 0,
    held: 0,
    lost: 0,
    firstLost: '',
    gtidsLost: GtidSet.EMPTY,
    truncateAt: null,
    unreadable: false,
    reason: '',
  };
  const scanner = new BinlogFileScanner();
  let batch: ScannedTransaction[] = [];
  const compare = async (): Promise<void> => {
    const transactions = batch;
    batch = [];
    scan.count += transactions.length;
    let matching = 0;
    let reason = '';
    if (scan.truncateAt === null && transactions.length > 0)
      ({ matching, reason } = await store.compareTail(transactions));
    scan.held += matching;
    const kept = keptOf(matching);
    const first = transactions[kept];
    if (matching === transactions.length || first === undefined) return;
    scan.lost += transactions.length - kept;
    scan.gtidsLost = scan.gtidsLost.union(GtidSet.of(...transactions.slice(kept).map(({ gtid }) => gtid)));
    if (scan.truncateAt !== null) return;
    scan.truncateAt = first.startOffset;
    scan.firstLost = first.gtid;
    scan.reason = `${first.gtid} is not in the store${reason === '' ? '' : ` (${reason})`}`;
  };

  try {
    for await (const piece of read(line)) {
      for (const transaction of scanner.push(piece)) batch.push(transaction);
      while (batch.length >= COMPARE_BATCH) await compare();
    }
  } catch (error) {
    if (error instanceof PhxError)
      throw new PhxError(error.code, `${basename(line)}: ${error.message}`, { cause: error });
    throw error;
  }
  scanner.end();
  await compare();
  scan.unreadable = scanner.formatDescription === null;
  if (scan.unreadable) scan.reason = `${basename(line)} has no format description`;
  const damage = scanner.corrupt;
  if (damage !== null && !scan.unreadable && scan.truncateAt === null) {
    // This is damage from an OS crash. What follows it was never acknowledged, and mysqld might stop at it. A
    // transaction that is merely incomplete is not damage, and mysqld rolls it back by itself.
    scan.truncateAt = scanner.truncatedAt ?? damage.offset;
    scan.reason = `${basename(line)} is damaged at ${damage.offset}: ${damage.reason}`;
  }
  return scan;
}
