// Finds the GTIDs that a mysqld has executed although its gtid_executed does not list them.

import { instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { isEmptyTransaction } from '../../mysql/binlog/empty-transaction.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LogSource } from '../core/log/log-source.ts';
import { apply } from '../core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../core/state/state-types.ts';
import { knowsAllXa } from '../core/state/unresolved-xa.ts';
import type { LogValue } from '../core/state/values.ts';

/** The number of bytes read from the log at a time. */
const READ_BYTES = 4 * 1024 * 1024;

/**
 * The prefix rule: every mysqld of the cluster commits in log order, so its data holds the log up to the last
 * transaction in its gtid_executed, even where that set has holes. Holes come from three things:
 *
 * - A batch commits under the GTID of its last member only (mysql/gtid/batch-gtids.ts).
 * - A statement that changes nothing in InnoDB has its GTID only in the binlog, which recovery may have removed.
 * - A replica keeps the GTID of an XA PREPARE in memory only (log_replica_updates=OFF; measured on 9.7.4).
 *
 * An empty transaction does not count as that last one. If a standby's filter leaves nothing of a transaction, the
 * applier stores its GTID in InnoDB at once, while the one before it may still wait for its ack, and logs an empty
 * transaction afterwards (measured on 8.4.2 and 9.7.4). A CLONE or a crash in between keeps only the later GTID.
 *
 * The exception is an XA PREPARE that is still unresolved at that last transaction. A restart or a CLONE has rolled it
 * back, so the log must send it again:
 *
 *      log           PREPARE x  p1 │ COMMIT x  e1 │ PREPARE y  p2 │ t        p1 is a hole to close
 *      gtid_executed               │           e1 │               │ t        p2 is sent again
 *
 * Returns the GTIDs that such a mysqld must count as executed before it is attached. Only the stretches of the log that
 * use XA, and the one with the last executed transaction, are read.
 * @throws PhxError PURGED if holes lie in the purged part of the log and its prepared XA transactions are unknown
 */
export async function prefixHoles(source: LogSource, mysqldSet: GtidSet): Promise<GtidSet> {
  let executed = mysqldSet.intersect(source.state.gtidSet);
  // The baseline is never replayed, so a mysqld that lacks part of it holds different data.
  if (!GtidSet.parse(source.state.baseline?.gtidSet ?? '').isSubsetOf(executed)) return GtidSet.EMPTY;
  for (;;) {
    const { holes, emptyTail } = await beforeLastOf(source, executed);
    if (holes.isEmpty || emptyTail.isEmpty || !ruleHolds('empty-transaction-closes-no-hole')) return holes;
    executed = executed.subtract(emptyTail);
  }
}

/** `emptyTail` has the empty transactions with which the executed ones end, as far back as they were read. */
type Found = Readonly<{ holes: GtidSet; emptyTail: GtidSet }>;

async function beforeLastOf(source: LogSource, executed: GtidSet): Promise<Found> {
  let emptyTail = GtidSet.EMPTY;
  let state = await startFor(source, executed);
  if (executed.isSubsetOf(state.gtidSet)) return { holes: GtidSet.EMPTY, emptyTail };
  const unresolved = new UnresolvedPrepares(state);
  for (;;) {
    const { appliedIndex, xa } = state;
    const canSkipTo = (later: ReplicatedState): boolean =>
      later.appliedIndex <= appliedIndex ||
      (later.xa.last === xa.last && later.xa.told === xa.told && !executed.isSubsetOf(later.gtidSet));
    const skipped = await source.sampleWhile(canSkipTo);
    if (skipped !== null && skipped.appliedIndex > appliedIndex) {
      unresolved.passed(state, skipped);
      state = skipped;
      emptyTail = GtidSet.EMPTY;
    }
    const from = instanceId(state.appliedIndex + 1);
    const entries = await source.readLog(from, READ_BYTES);
    if (entries[0]?.instance !== from) {
      throw new PhxError('UNAVAILABLE', `look for holes in gtid_executed: the log cannot be read at log entry ${from}`);
    }
    for (const { instance, value } of entries) {
      const step = apply(state, instance, value);
      unresolved.passed(state, step.state);
      let prefix = state.gtidSet;
      state = step.state;
      const empty = emptyTransactionsIn(value);
      for (const transaction of step.applied.transactions) {
        const { gtid } = transaction;
        unresolved.follow(transaction);
        prefix = prefix.add(gtid);
        if (executed.contains(gtid)) emptyTail = empty.has(gtid) ? emptyTail.add(gtid) : GtidSet.EMPTY;
        if (executed.isSubsetOf(prefix))
          return { holes: prefix.subtract(executed).subtract(unresolved.gtids), emptyTail };
      }
    }
  }
}

function emptyTransactionsIn(value: LogValue): ReadonlySet<string> {
  const parts = value.kind === 'append' ? value.items.filter((item) => item.kind === 'part') : [];
  return new Set(
    parts.filter(({ first, last, events }) => first && last && isEmptyTransaction(events)).map(({ gtid }) => gtid),
  );
}

/** Returns a state of the log before the first hole, or the state that the log begins with if that hole is purged. */
async function startFor(source: LogSource, executed: GtidSet): Promise<ReplicatedState> {
  try {
    return (await source.sampleFor(executed)).state;
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'PURGED') throw error;
    const { state } = await source.sampleFor(null);
    if (!knowsAllXa(state.xa)) throw error;
    return state;
  }
}

/** Follows the log and remembers every transaction that is, or may be, an unresolved XA PREPARE. */
class UnresolvedPrepares {
  readonly #byXid: Map<string, string>;
  #unknown = GtidSet.EMPTY;

  constructor({ xa }: ReplicatedState) {
    this.#byXid = new Map(xa.prepared.map(({ xid, gtid }) => [xid, gtid]));
  }

  get gtids(): GtidSet {
    if (!ruleHolds('only-resolved-xa-is-filled-in')) return GtidSet.EMPTY;
    return this.#unknown.union(GtidSet.of(...this.#byXid.values()));
  }

  /** Old logs do not say which of their transactions are XA PREPAREs. */
  passed(from: ReplicatedState, to: ReplicatedState): void {
    if (!to.xa.told) this.#unknown = this.#unknown.union(to.gtidSet.subtract(from.gtidSet));
  }

  follow({ gtid, xa }: Applied['transactions'][number]): void {
    if (xa === undefined) return;
    if (xa.kind === 'unclear') this.#unknown = this.#unknown.add(gtid);
    else if (xa.kind === 'prepare') this.#byXid.set(xa.xid, gtid);
    else this.#byXid.delete(xa.xid);
  }
}
