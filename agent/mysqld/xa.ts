/**
 * Handles XA transactions that are prepared and not yet resolved. A replica does not log what it replicates, so MySQL
 * would commit or roll them back there without writing to the binlog. That could happen for a client of the read-only
 * port, or for any client after a promotion (docs/SCHEDULES.md 1).
 */

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import type { View, XaView } from '../../proto/binlogsvr-types.ts';

/** A difference between XA RECOVER and the log counts as divergence once it has lasted this long. */
export const XA_DOUBT_MS = 2_000;
/** Candidates restart for XA this far apart, so that readers always have a replica. */
export const XA_TURN_MS = 5_000;
/** The same in a switchover, where the master waits only half of its 10 s and may ask just one node. */
export const XA_ASKED_TURN_MS = 2_000;

type Prepared = Pick<Probe, 'gtidExecuted' | 'prepared'>;

/**
 * How mysqld's prepared XA transactions differ from the log's. 'gone': somebody resolved one here, so the data has
 * diverged. 'more': one was never logged because it wrote nothing, and a restart of mysqld rolls it back.
 */
export type XaDifference = Readonly<{ kind: 'gone' | 'more'; words: string }>;

/**
 * Returns null if no difference can be shown. `log` is newer than the probe and holds all that mysqld has executed. A
 * transaction that mysqld has not executed yet is not expected. One that the log has resolved may still be prepared
 * until mysqld has executed the log's newest XA step.
 */
export function xaDifference(
  { gtidExecuted, prepared = [] }: Prepared,
  log: XaView | null | undefined,
): XaDifference | null {
  if (!log || (log.prepared.length === 0 && prepared.length === 0)) return null;
  const executed = GtidSet.parse(gtidExecuted);
  const here = new Set(prepared);
  const gone = log.prepared.find(({ xid, gtid }) => !here.has(xid) && executed.contains(gtid));
  if (gone !== undefined) {
    const where = `the log holds XA transaction ${gone.xid} prepared (${gone.gtid}), but mysqld does not`;
    return { kind: 'gone', words: `${where}: it was resolved here alone` };
  }
  if (!log.complete || (log.last !== '' && !executed.contains(log.last))) return null;
  const known = new Set(log.prepared.map(({ xid }) => xid));
  const more = prepared.find((xid) => !known.has(xid));
  if (more === undefined) return null;
  return { kind: 'more', words: `mysqld holds XA transaction ${more} prepared, but the log does not` };
}

/** A difference, and whether it has lasted. XA RECOVER shows a step only a moment after it was executed. */
export type XaVerdict = Readonly<{ difference: XaDifference | null; sure: boolean }>;

export class XaJudge {
  #since = 0;
  #verdict: XaVerdict = { difference: null, sure: false };

  get verdict(): XaVerdict {
    return this.#verdict;
  }

  update(difference: XaDifference | null, now: number): void {
    if (difference?.words !== this.#verdict.difference?.words) this.#since = now;
    this.#verdict = { difference, sure: difference !== null && now - this.#since >= XA_DOUBT_MS };
  }
}

/** Returns why this mysqld cannot become master without a restart, or null if it would log every XA commit. */
export function xaUnlogged(
  { logsReplicated = false, prepared = [] }: Pick<Probe, 'logsReplicated' | 'prepared'>,
  view: Pick<View, 'xa'>,
): string | null {
  if (logsReplicated) return null;
  const found = new Set([...prepared, ...(view.xa?.prepared ?? []).map(({ xid }) => xid)]);
  if (found.size === 0) return null;
  const [first] = found;
  return `XA transactions are prepared (${first}${found.size > 1 ? ` and ${found.size - 1} more` : ''}), and this mysqld would not write their commit or rollback to its binlog until it has restarted; if a switchover is refused for that, give it a longer --timeout`;
}
