/** Decides which nodes are healthy replicas, and which have been unhealthy for so long that their sessions must end. */

import type { MonoMs } from '../../base/brands.ts';
import { ownSuspicion } from '../../base/check/trust.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { isCutOff, lagBoundOf } from '../../proto/view-lag.ts';
import type { ClusterKnown, MasterViewTimes, NodeKnown } from './cluster-knowledge.ts';
import type { LostReplica, ReplicaBackend, ReportedLag } from './view.ts';

/** A node serves reads if its agent is alive and says so, and the node is not in maintenance. */
export const servesReads = ({ agent, agentAlive, membership }: View): boolean =>
  agent !== null && agentAlive && agent.servingReads && agent.role !== 'master' && !membership?.maintenance;

/** A replica that stops takes no new readers, but its agent gives the present ones time to finish. */
const finishesReads = ({ agent, agentAlive }: View): boolean =>
  agentAlive && agent?.stopping === true && agent.role === 'replica';

export function isFresh(times: MasterViewTimes, node: NodeKnown, now: MonoMs): boolean {
  return node.view !== null && now <= freshUntil(times, node);
}

function freshUntil(times: MasterViewTimes, { viewAt, lostAt }: NodeKnown): number {
  return lostAt === null ? viewAt + times.silentMs : lostAt + times.streamLostMs;
}

function isReadable(known: ClusterKnown, node: NodeKnown, now: MonoMs): boolean {
  const { address, view } = node;
  if (view === null || address.mysql === 0 || !isFresh(known.times, node, now)) return false;
  // An empty mysqld counts as a replica for some seconds, until its agent begins the clone.
  return servesReads(view) && !view.needsClone && !isElected(known, node);
}

/**
 * Returns the lag by which readers are routed, or null if it has no bound. With `readsWithoutMajority`, only the lag
 * behind the node's own log counts while the proxy hears of no majority.
 */
export function routedLagOf(known: ClusterKnown, view: View, now: MonoMs): number | null {
  if (!view.staleness) return view.lagMs;
  const hasMajority = (node: NodeKnown): boolean =>
    node.view?.quorum === true && !isCutOff(node.view) && isFresh(known.times, node, now);
  const isLastResort = known.readsWithoutMajority && isCutOff(view) && !known.nodes.some(hasMajority);
  return isLastResort ? view.lagMs : lagBoundOf(view);
}

/** A node that has fallen silent does not count, or the last commit of a dead master could end all reads. */
function behindOthersMs({ nodes, times }: ClusterKnown, { view, behind }: NodeKnown, now: MonoMs): number {
  const isAhead = (other: NodeKnown): boolean =>
    (other.view?.appendSeq ?? 0) > (view?.appendSeq ?? 0) && isFresh(times, other, now);
  return behind !== null && nodes.some(isAhead) ? now - behind.since : 0;
}

export function replicasOf(known: ClusterKnown, now: MonoMs): readonly ReplicaBackend[] {
  const replicas: ReplicaBackend[] = [];
  for (const node of known.nodes) {
    const { address, view } = node;
    if (view === null || !isReadable(known, node, now) || ownSuspicion(view) !== '') continue;
    const lagMs = routedLagOf(known, view, now);
    if (lagMs === null) continue;
    replicas.push({
      node: address.id,
      host: address.host,
      port: address.mysql,
      lagMs: Math.max(lagMs, behindOthersMs(known, node, now)),
      local: address.id === known.self,
    });
  }
  return replicas;
}

export const lagsOf = (known: ClusterKnown, now: MonoMs): readonly ReportedLag[] =>
  known.nodes.flatMap((node) => {
    const { address, lag } = node;
    return lag === null ? [] : { node: address.id, ms: Math.max(lag.ms, behindOthersMs(known, node, now)), at: lag.at };
  });

/**
 * Returns the replicas that are stopped, frozen, suspect or being cloned. A short interruption, such as a restarted
 * agent or a broken stream, ends no session.
 */
export function lostReplicasOf(known: ClusterKnown, now: MonoMs): readonly LostReplica[] {
  const { times } = known;
  const lost: LostReplica[] = [];
  for (const node of known.nodes) {
    if (node.view === null || node.servedAt === null || isElected(known, node)) continue;
    const reason = ownSuspicion(node.view);
    if (reason !== '') lost.push({ node: node.address.id, reason });
    else if (now - healthyUntil(times, node) > times.replicaLostMs)
      lost.push({ node: node.address.id, reason: whyLost(times, node, now) });
  }
  return lost;
}

/** Returns when the node next falls silent, counts as lost or lags a second more, unless news arrives before. */
export function nextChangeOf(times: MasterViewTimes, node: NodeKnown, now: MonoMs): number {
  if (node.view === null) return Number.POSITIVE_INFINITY;
  const silentAt = freshUntil(times, node);
  const lostAt = healthyUntil(times, node) + times.replicaLostMs;
  const next = lostAt >= now ? lostAt : Number.POSITIVE_INFINITY;
  if (silentAt < now) return next;
  return Math.min(next, silentAt, node.behind === null ? next : now + 1000 - ((now - node.behind.since) % 1000));
}

function healthyUntil(times: MasterViewTimes, node: NodeKnown): number {
  const { view, servedAt } = node;
  return view !== null && (servesReads(view) || finishesReads(view)) ? freshUntil(times, node) : (servedAt ?? 0);
}

const isElected = ({ closed, elected }: ClusterKnown, { address }: NodeKnown): boolean =>
  !closed && address.id === elected;

function whyLost(times: MasterViewTimes, node: NodeKnown, now: MonoMs): string {
  if (!isFresh(times, node, now) || node.view === null) return 'no word from it';
  const { agent, agentAlive, membership } = node.view;
  if (membership?.maintenance) return 'it is in maintenance';
  if (agent === null || !agentAlive) return 'its agent says nothing';
  if (agent.role !== 'replica') return `it is ${agent.role}`;
  return agent.sqlRunning ? 'its MySQL does not answer' : 'it does not replicate';
}
