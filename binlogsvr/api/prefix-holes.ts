// Finds the GTIDs that a mysqld has executed although its gtid_executed does not list them.

import { instanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LogSource } from '../log/log-source.ts';
import { apply } from '../state/state-machine.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import { knowsAllXa } from '../state/unresolved-xa.ts';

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
  const executed = mysqldSet.intersect(source.state.gtidSet);
  // The baseline is never replayed, so a mysqld that lacks part of it holds different data.
  if (!GtidSet.parse(source.state.baseline?.gtidSet ?? '').isSubsetOf(executed)) return GtidSet.EMPTY;
  let state = await startFor(source, executed);
  if (executed.isSubsetOf(state.gtidSet)) return GtidSet.EMPTY;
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
      for (const transaction of step.applied.transactions) {
        unresolved.follow(transaction);
        prefix = prefix.add(transaction.gtid);
        if (executed.isSubsetOf(prefix)) return prefix.subtract(executed).subtract(unresolved.gtids);
      }
    }
  }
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
