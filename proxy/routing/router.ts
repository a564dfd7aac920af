/** Chooses the server for a new connection from a view, without I/O. */
import { createHash } from 'node:crypto';
import type { MonoMs } from '../../base/brands.ts';
import type { Backend, ProxyView } from './view.ts';

export type Route =
  /** `guarded` means that the target is the master, whose answers may be forwarded only while it is master (I5). */
  | Readonly<{ kind: 'target'; target: Backend; epoch: number; guarded: boolean }>
  /** There is no target now, and `reason` says what is missing. */
  | Readonly<{ kind: 'wait'; reason: string }>;

/**
 * Routes a read-write connection. The view is old if the supervisor is frozen, so the lease bound is checked here too.
 */
export function routeWrite(view: ProxyView, now: MonoMs, wall: number): Route {
  const { master } = view;
  if (master === null) return { kind: 'wait', reason: view.reason };
  if (now > view.readUntil || wall > view.readUntilWall) {
    return { kind: 'wait', reason: `the lease of node ${master.node} (epoch ${view.epoch}) is not confirmed any more` };
  }
  return { kind: 'target', target: master, epoch: view.epoch, guarded: true };
}

/** A replica counts as equal to the least-lagged one if it is at most this much further behind. */
const SAME_LAG_MS = 1000;

/** A worker hears of each node more often than this, so a smaller limit is not broken by the time between reports. */
const REPORT_AGE_MS_MAX = 3000;

/**
 * Returns why the node must not answer a read now, or null. A replica may have applied nothing since its last report,
 * so the age of that report counts as lag. That also covers a supervisor that is frozen.
 */
export function whyTooOld(view: ProxyView, node: number, lagMsMax: number, now: MonoMs): string | null {
  const report = view.lags?.find((each) => each.node === node);
  const atMostMs = report === undefined ? 0 : report.ms + now - report.at;
  const knownMs = report?.ms ?? view.replicas.find((each) => each.node === node)?.lagMs ?? 0;
  const lagMs = atMostMs > REPORT_AGE_MS_MAX ? atMostMs : knownMs;
  return lagMs > lagMsMax ? `node ${node} is ${(lagMs / 1000).toFixed(1)} s behind (bound ${lagMsMax / 1000} s)` : null;
}

/**
 * Routes a read-only connection. Among the replicas with about the least lag it prefers the local one, and then the one
 * with the fewest connections from this worker (`sessionsOf`). It never chooses one that may lag more than `lagMsMax`,
 * or one in `avoid`, which holds those that have just failed.
 */
export function routeRead(
  view: ProxyView,
  lagMsMax: number,
  sessionsOf: (node: number) => number,
  avoid: ReadonlySet<number>,
  now: MonoMs,
): Route {
  const whyNot = ({ node }: Backend): string | null =>
    whyTooOld(view, node, lagMsMax, now) ?? (avoid.has(node) ? `mysqld of node ${node} does not answer` : null);
  const usable = view.replicas.filter((replica) => whyNot(replica) === null);
  if (usable.length === 0) {
    const reason = view.closed ?? (view.replicas.map(whyNot).join('; ') || 'no node reports a healthy replica');
    return { kind: 'wait', reason };
  }
  const least = Math.min(...usable.map((replica) => replica.lagMs));
  const best = usable
    .filter((replica) => replica.lagMs <= least + SAME_LAG_MS)
    .reduce((a, b) => {
      if (a.local !== b.local) return a.local ? a : b;
      return sessionsOf(b.node) < sessionsOf(a.node) ? b : a;
    });
  return { kind: 'target', target: best, epoch: view.epoch, guarded: false };
}

export const hasHealthyReplica = ({ replicas }: ProxyView, lagMsMax: number): boolean =>
  replicas.some(({ lagMs }) => lagMs <= lagMsMax);

/**
 * Sends all read-only connections from one client address to the same replica.
 *
 * A client cancels a statement by opening a second connection and sending KILL QUERY with the first one's id. Each
 * replica counts its own ids, so on another replica that KILL would miss, or hit somebody else. Within TLS the proxy
 * cannot see the KILL. So the choice depends on the address alone, and every worker makes the same one.
 *
 * This ranks the nodes for an address: the lowest rank wins. When a replica leaves or joins, only the addresses that rank it
 * first move (rendezvous hashing).
 */
export function rankByAddress(address: string): (node: number) => number {
  return (node) => createHash('sha256').update(`${node} ${address}`).digest().readUInt32LE();
}
