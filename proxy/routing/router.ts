/** Chooses the server for a new connection from a view, without I/O. */
import { createHash } from 'node:crypto';
import type { MonoMs } from '../../base/brands.ts';
import type { Backend, ProxyView, ReplicaBackend } from './view.ts';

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

/**
 * Routes a read-only connection. Among the replicas with about the least lag it prefers the local one, and then the one
 * with the fewest connections from this worker (`sessionsOf`). It never chooses one that lags more than `lagMsMax`, or
 * one in `avoid`, which holds those that have just failed.
 */
export function routeRead(
  view: ProxyView,
  lagMsMax: number,
  sessionsOf: (node: number) => number,
  avoid: ReadonlySet<number>,
): Route {
  const near = view.replicas.filter((replica) => replica.lagMs <= lagMsMax);
  const usable = near.filter((replica) => !avoid.has(replica.node));
  if (usable.length === 0) return { kind: 'wait', reason: whyNone(view, lagMsMax, avoid) };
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

/** Returns the replicas that lag more than the bound, provided that another one is within it and would serve better. */
export function lateReplicas({ replicas }: ProxyView, lagMsMax: number): readonly ReplicaBackend[] {
  const late = replicas.filter(({ lagMs }) => lagMs > lagMsMax);
  return late.length < replicas.length ? late : [];
}

function whyNone({ replicas, closed }: ProxyView, lagMsMax: number, avoid: ReadonlySet<number>): string {
  const details: string[] = [];
  for (const { node, lagMs } of replicas) {
    if (lagMs > lagMsMax) {
      details.push(`node ${node} is ${(lagMs / 1000).toFixed(1)} s behind (bound ${lagMsMax / 1000} s)`);
    } else if (avoid.has(node)) details.push(`mysqld of node ${node} does not answer`);
  }
  return closed ?? (details.length === 0 ? 'no node reports a healthy replica' : details.join('; '));
}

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
