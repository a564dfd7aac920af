import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Reply } from '../status/reply.ts';
import type { ClusterStatus } from '../status/status.ts';

// This file keeps recent samples of the cluster for the status page's graphs.

/** How often the cluster is sampled, and how long the samples are kept. */
export const SAMPLE_MS = 5_000;
export const HISTORY_MS = 3_600_000;

/** One sample of the cluster. */
export type HistoryPoint = Readonly<{
  /** Wall-clock time in milliseconds. */
  at: number;
  epoch: number;
  master: number | null;
  /** Transactions per second since the previous sample, or null if that is unknown. */
  tps: number | null;
  /** The mean wait of a commit for its acknowledgement. Null if none was acknowledged or the master changed. */
  ackMs: number | null;
  /** Each node's replication lag in milliseconds. */
  lag: Readonly<Record<string, number>>;
}>;

type Counters = Readonly<{ at: number; transactions: number; acks: Acks | null }>;
type Acks = Readonly<{ pid: number; count: number; ms: number }>;

/** The samples of the last hour, from which the status page draws its graphs. */
export class History {
  #points: HistoryPoint[] = [];
  #before: Counters | null = null;

  get points(): readonly HistoryPoint[] {
    return this.#points;
  }

  sample(at: number, status: ClusterStatus, replies: ReadonlyMap<number, Reply>): void {
    const counters: Counters = { at, transactions: countOf(status.gtid), acks: acksOf(status.master, replies) };
    const before = this.#before;
    const lag = Object.fromEntries(
      status.nodes.flatMap(({ id, lagMs }) => (lagMs === null ? [] : [[String(id), lagMs] as const])),
    );
    this.#points.push({
      at,
      epoch: status.epoch,
      master: status.master,
      lag,
      tps: before === null ? null : rate(before, counters),
      ackMs: before === null ? null : meanAck(before.acks, counters.acks),
    });
    this.#before = counters;
    // Old samples are dropped by count rather than by time, because the wall clock may have been set.
    this.#points = this.#points.slice(-HISTORY_MS / SAMPLE_MS);
  }
}

/** An empty set means that no node answered, so the count is unknown rather than zero. */
function countOf(gtid: string): number {
  return gtid === '' ? Number.NaN : GtidSet.parse(gtid).count();
}

function rate(before: Counters, now: Counters): number | null {
  const seconds = (now.at - before.at) / 1000;
  const done = now.transactions - before.transactions;
  return Number.isFinite(done) && done >= 0 && seconds > 0 ? Math.round((done / seconds) * 10) / 10 : null;
}

function acksOf(master: number | null, replies: ReadonlyMap<number, Reply>): Acks | null {
  const reply = master === null ? undefined : replies.get(master);
  if (reply === undefined || 'error' in reply || reply.status.view.sync === null) return null;
  const { pid, ackedTransactions, ackedMs = 0 } = reply.status.view.sync;
  return { pid, count: ackedTransactions, ms: ackedMs };
}

/** The counters restart with their process, so they can be compared only for the same pid. */
function meanAck(before: Acks | null, now: Acks | null): number | null {
  if (before === null || now === null || before.pid !== now.pid || now.count <= before.count) return null;
  return Math.round(((now.ms - before.ms) / (now.count - before.count)) * 100) / 100;
}
