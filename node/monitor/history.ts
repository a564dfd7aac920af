import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Reply } from '../status/reply.ts';
import type { ClusterStatus } from '../status/status.ts';

/** How often the cluster is looked at, and for how long that is remembered. */
export const SAMPLE_MS = 5_000;
export const HISTORY_MS = 3_600_000;

/** One look at the cluster. */
export type HistoryPoint = Readonly<{
  /** Wall ms. */
  at: number;
  epoch: number;
  master: number | null;
  /** Transactions a second since the look before; null: not known. */
  tps: number | null;
  /** What a commit waited for its ack since then, mean; null: none was acknowledged, or another node was master. */
  ackMs: number | null;
  /** Milliseconds, by node. */
  lag: Readonly<Record<string, number>>;
}>;

type Look = Readonly<{ at: number; transactions: number; acks: Acks | null }>;
type Acks = Readonly<{ pid: number; count: number; ms: number }>;

/** What was seen of the cluster in the last hour: what the page draws. */
export class History {
  #points: HistoryPoint[] = [];
  #before: Look | null = null;

  get points(): readonly HistoryPoint[] {
    return this.#points;
  }

  sample(at: number, status: ClusterStatus, replies: ReadonlyMap<number, Reply>): void {
    const look: Look = { at, transactions: countOf(status.gtid), acks: acksOf(status.master, replies) };
    const before = this.#before;
    const lag = Object.fromEntries(
      status.nodes.flatMap(({ id, lagMs }) => (lagMs === null ? [] : [[String(id), lagMs] as const])),
    );
    this.#points.push({
      ...{ at, epoch: status.epoch, master: status.master, lag },
      tps: before === null ? null : rate(before, look),
      ackMs: before === null ? null : meanAck(before.acks, look.acks),
    });
    this.#before = look;
    // By number, not by time: the wall clock may have been set.
    this.#points = this.#points.slice(-HISTORY_MS / SAMPLE_MS);
  }
}

/** Nobody answered: what is in the log then is not known, and not none. */
function countOf(gtid: string): number {
  return gtid === '' ? Number.NaN : GtidSet.parse(gtid).count();
}

function rate(before: Look, now: Look): number | null {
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

/** Counters of another process begin anew. */
function meanAck(before: Acks | null, now: Acks | null): number | null {
  if (before === null || now === null || before.pid !== now.pid || now.count <= before.count) return null;
  return Math.round(((now.ms - before.ms) / (now.count - before.count)) * 100) / 100;
}
