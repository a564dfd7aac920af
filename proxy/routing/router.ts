import type { MonoMs } from '../../base/brands.ts';
import type { Backend, ProxyView, ReplicaBackend } from './view.ts';

export type Route =
  /** `guarded`: it is the master, and what it says may be sent on only while it is (I5). */
  | Readonly<{ kind: 'target'; target: Backend; epoch: number; guarded: boolean }>
  /** Nothing to go to now; `reason` says what is waited for. */
  | Readonly<{ kind: 'wait'; reason: string }>;

/** Where a read-write connection goes. The view may be old (its supervisor frozen), so its lease bound is looked at here too. */
export function routeWrite(view: ProxyView, now: MonoMs, wall: number): Route {
  const { master } = view;
  if (master === null) return { kind: 'wait', reason: view.reason };
  if (now > view.readUntil || wall > view.readUntilWall) {
    return { kind: 'wait', reason: `the lease of node ${master.node} (epoch ${view.epoch}) is not confirmed any more` };
  }
  return { kind: 'target', target: master, epoch: view.epoch, guarded: true };
}

/** Slaves this much further behind than the least-lagged one are as good as it. */
const SAME_LAG_MS = 1000;

/**
 * Where a read-only connection goes: of the slaves that are about as close to the log as the least-lagged one the local one,
 * else the one with the fewest connections (`sessionsOf`, this worker's count); never one that lags more than `lagMsMax` or is in
 * `avoid` (just tried in vain).
 */
export function routeRead(
  view: ProxyView,
  lagMsMax: number,
  sessionsOf: (node: number) => number,
  avoid: ReadonlySet<number>,
): Route {
  const near = view.slaves.filter((slave) => slave.lagMs <= lagMsMax);
  const usable = near.filter((slave) => !avoid.has(slave.node));
  if (usable.length === 0) return { kind: 'wait', reason: whyNone(view, lagMsMax, avoid) };
  const least = Math.min(...usable.map((slave) => slave.lagMs));
  const best = usable
    .filter((slave) => slave.lagMs <= least + SAME_LAG_MS)
    .reduce((a, b) => {
      if (a.local !== b.local) return a.local ? a : b;
      return sessionsOf(b.node) < sessionsOf(a.node) ? b : a;
    });
  return { kind: 'target', target: best, epoch: view.epoch, guarded: false };
}

export const hasHealthyReplica = ({ slaves }: ProxyView, lagMsMax: number): boolean =>
  slaves.some(({ lagMs }) => lagMs <= lagMsMax);

/** Slaves beyond the bound while another one is within it: whoever reads there would be served better elsewhere. */
export function lateReplicas({ slaves }: ProxyView, lagMsMax: number): readonly ReplicaBackend[] {
  const late = slaves.filter(({ lagMs }) => lagMs > lagMsMax);
  return late.length < slaves.length ? late : [];
}

function whyNone({ slaves, closed }: ProxyView, lagMsMax: number, avoid: ReadonlySet<number>): string {
  const details: string[] = [];
  for (const { node, lagMs } of slaves) {
    if (lagMs > lagMsMax) {
      details.push(`node ${node} is ${(lagMs / 1000).toFixed(1)} s behind (bound ${lagMsMax / 1000} s)`);
    } else if (avoid.has(node)) details.push(`mysqld of node ${node} does not answer`);
  }
  return closed ?? (details.length === 0 ? 'no node reports a healthy slave' : details.join('; '));
}
