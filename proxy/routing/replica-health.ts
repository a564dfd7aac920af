/** Decides which nodes are healthy replicas, and which have been unhealthy for so long that their sessions must end. */

import type { MonoMs } from '../../base/brands.ts';
import { ownSuspicion } from '../../base/check/trust.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { behindMsOf, isCutOff, lagBoundOf } from '../../proto/view-lag.ts';
import type { ClusterKnown, MasterViewTimes, NodeKnown } from './cluster-knowledge.ts';
import type { LostReplica, ReplicaBackend } from './view.ts';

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

/** Returns why readers are kept away from the data of the node that sent `view`, or ''. */
function whyAvoided(known: ClusterKnown, view: View, now: MonoMs): string {
  const why = ownSuspicion(view);
  if (why === '' || !known.fallsBackToSuspects) return why;
  const isTrustedReplica = (node: NodeKnown): boolean =>
    node.view !== null && ownSuspicion(node.view) === '' && isReadable(known, node, now);
  return known.nodes.some(isTrustedReplica) ? why : '';
}

/**
 * Returns the lag by which readers are routed, or null if it has no bound. A proxy that hears of no majority cannot
 * tell whether there is none, or whether it is cut off itself. It has nothing better to offer then, so only the lag
 * behind the node's own log counts.
 */
function routedLagOf(known: ClusterKnown, view: View, now: MonoMs): number | null {
  if (!view.staleness) return view.lagMs;
  const hasMajority = (node: NodeKnown): boolean =>
    node.view?.quorum === true && !isCutOff(node.view) && isFresh(known.times, node, now);
  const isLastResort = known.readsWithoutMajority && isCutOff(view) && !known.nodes.some(hasMajority);
  return isLastResort ? view.lagMs : lagBoundOf(view);
}

/** A node that is cut off, or whose lag has no bound, keeps its readers for this long. */
const UNKNOWN_LAG_MS_MAX = 10_000;

/** Returns why the sessions on the node must end although it serves reads, or null. */
function whyTooOld(known: ClusterKnown, view: View, now: MonoMs): string | null {
  if (behindMsOf(view) <= UNKNOWN_LAG_MS_MAX) return null;
  if (isCutOff(view) && !known.readsWithoutMajority) return 'it is cut off from the majority';
  const isKnownReplica = (node: NodeKnown): boolean =>
    node.view !== null && !node.view.staleness && isReadable(known, node, now);
  const hasBetter = routedLagOf(known, view, now) === null && known.nodes.some(isKnownReplica);
  return hasBetter ? 'it has not caught up since it started' : null;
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
    if (view === null || !isReadable(known, node, now) || whyAvoided(known, view, now) !== '') continue;
    const lagMs = routedLagOf(known, view, now);
    if (lagMs === null || whyTooOld(known, view, now) !== null) continue;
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

/**
 * Returns the replicas that are stopped, frozen, suspect or being cloned. A short interruption, such as a restarted
 * agent or a broken stream, ends no session.
 */
export function lostReplicasOf(known: ClusterKnown, now: MonoMs): readonly LostReplica[] {
  const { times } = known;
  const lost: LostReplica[] = [];
  for (const node of known.nodes) {
    if (node.view === null || node.servedAt === null || isElected(known, node)) continue;
    const reason = whyAvoided(known, node.view, now) || whyTooOld(known, node.view, now);
    if (reason !== null) lost.push({ node: node.address.id, reason });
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
