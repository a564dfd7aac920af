import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type Acks, type ClusterSample, SAMPLE_MS } from './cluster-sample.ts';

// This file keeps recent samples of the cluster for the status page's graphs.

/** How long the samples are kept. */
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

/** The samples of the last hour, from which the status page draws its graphs. */
export class History {
  #points: HistoryPoint[] = [];
  #before: Counters | null = null;

  get points(): readonly HistoryPoint[] {
    return this.#points;
  }

  add({ at, epoch, master, gtid, acks, nodes }: ClusterSample): void {
    const counters: Counters = { at, transactions: countOf(gtid), acks };
    const before = this.#before;
    const lag = Object.fromEntries(
      nodes.flatMap(({ id, lagMs }) => (lagMs === null ? [] : [[String(id), lagMs] as const])),
    );
    this.#points.push({
      at,
      epoch,
      master,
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

/** The counters restart with their process, so they can be compared only for the same pid. */
function meanAck(before: Acks | null, now: Acks | null): number | null {
  if (before === null || now === null || before.pid !== now.pid || now.count <= before.count) return null;
  return Math.round(((now.ms - before.ms) / (now.count - before.count)) * 100) / 100;
}
