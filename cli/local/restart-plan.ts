/** The decisions of a rolling restart, as pure functions of the nodes' status. */
import type { NodeId } from '../../base/brands.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import { isLeftBehind } from '../../observe/status/left-behind.ts';
import type { Reply } from '../../observe/status/reply.ts';
import { type ClusterStatus, membersIn, type NodeState } from '../../observe/status/status.ts';
import { upgradeObjection } from '../../observe/status/upgrade-status.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';

/** The status together with what each node said (StatusCollector.poll). */
type Looked = Readonly<{ status: ClusterStatus; replies: ReadonlyMap<NodeId, Reply> }>;

/** A replica that lags more than this does not count as back yet. */
const LAG_MS_MAX = 1000;

/** Why the cluster cannot do without `node` for a while, or null if it can. */
export function restartRefusal(node: number, replies: ReadonlyMap<NodeId, Reply>): string | null {
  const voters = membersIn(replies).filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) return 'no node answers with the list of members';
  const missing: string[] = [];
  const views = [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status.view] : []));
  let up = 0;
  for (const { node: voter } of voters) {
    if (voter === node) continue;
    const reply = replies.get(voter as NodeId);
    if (reply === undefined || 'error' in reply) missing.push(`node ${voter} does not answer`);
    else if (!reply.status.view.voting) missing.push(`node ${voter} does not vote: ${reply.status.view.votingReason}`);
    else if (reply.status.view.agent?.stopping) missing.push(`node ${voter} is stopping`);
    else if (isLeftBehind(reply.status.view, views))
      missing.push(`node ${voter} does not follow the log, so it may be cut off or its disk may hang`);
    else up += 1;
  }
  if (up * 2 > voters.length || !voters.some((voter) => voter.node === node)) return null;
  const rest = missing.length === 0 ? '' : ` (${missing.join('; ')})`;
  return `without node ${node} only ${up} of ${voters.length} voters are left, which is no majority${rest}`;
}

/**
 * The other voters whose MySQL must be back before `node` may go, so that a majority keeps serving. They vote long before
 * that. A node that does not serve takes nothing away, and a cluster without a master needs help that must not wait.
 */
export function awaitedRecoveries(looked: Looked, node: number): readonly number[] {
  const { status, replies } = looked;
  const voters = status.nodes.filter(({ kind, state }) => kind !== 'learner' && state !== 'removed');
  const others = voters.filter(({ id }) => id !== node);
  if (status.master === null || others.length === voters.length || !isServing(looked, node)) return [];
  if (others.filter(({ id }) => isServing(looked, id)).length * 2 > voters.length) return [];
  if (restartRefusal(node, replies) !== null) return [];
  return others.filter(({ state }) => state === 'recovering').map(({ id }) => id);
}

/** Returns '' if the node does not answer, or has no MySQL. */
export function mysqlVersionOf(node: number, replies: ReadonlyMap<NodeId, Reply>): string {
  const reply = replies.get(node as NodeId);
  return reply === undefined || 'error' in reply ? '' : (reply.status.view.agent?.mysqlVersion ?? '');
}

/**
 * Returns the node's MySQL series if every other voter has a newer one, else ''. A node with a newer MySQL cannot
 * become master while this one runs (binlogsvr/core/lease/mysql-series.ts), so the last node of an upgrade cannot switch
 * over.
 */
export function lastOlderSeries(node: number, replies: ReadonlyMap<NodeId, Reply>): string {
  const seriesOfNode = (id: number): string => seriesOf(mysqlVersionOf(id, replies));
  const own = seriesOfNode(node);
  const others = membersIn(replies)
    .filter((member) => member.kind === 'voter' && member.node !== node)
    .map((member) => seriesOfNode(member.node))
    .filter((series) => series !== '');
  return own !== '' && others.length > 0 && others.every((series) => compareSeries(series, own) > 0) ? own : '';
}

/**
 * Why the running nodes would refuse `node` with a configuration of this checksum, or null. Such a change cannot be
 * rolled out one node at a time, because the first node could not rejoin.
 */
export function agreementRefusal(node: number, checksum: string, replies: ReadonlyMap<NodeId, Reply>): string | null {
  const others = [...replies].flatMap(([id, reply]) => {
    const runsWith = 'status' in reply ? (reply.status.configChecksum ?? '') : '';
    return id === node || runsWith === '' || runsWith === checksum ? [] : [id];
  });
  if (others.length === 0) return null;
  const them = `node${others.length === 1 ? '' : 's'} ${others.join(', ')}`;
  return `all nodes must agree on cluster and [lease], but it differs from ${them}`;
}

/** A restart may upgrade the node's MySQL. Returns why it should not follow those that have a newer one, or null. */
export function upgradeRefusal(node: number, replies: ReadonlyMap<NodeId, Reply>): string | null {
  const own = mysqlVersionOf(node, replies);
  return own === ''
    ? null
    : upgradeObjection(replies, (version) => version.localeCompare(own, 'en', { numeric: true }) > 0);
}

/** The nodes whose mysqld needs a restart for a cluster-wide setting. */
export function awaitingRestart(replies: ReadonlyMap<NodeId, Reply>): readonly number[] {
  return [...replies]
    .filter(([, reply]) => 'status' in reply && (reply.status.view.agent?.settings?.pendingRestart.length ?? 0) > 0)
    .map(([id]) => id)
    .sort((a, b) => a - b);
}

/** The next node to restart. The master comes last, so that one switchover is enough. */
export function nextToRestart(left: readonly number[], master: number | null): number {
  return left.find((node) => node !== master) ?? (left[0] as number);
}

/**
 * Why a restarted node is not back yet, or null. What it lacks by design does not count: a learner has no vote, a
 * witness has no MySQL, and a node in maintenance takes no readers.
 */
export function notBack({ status, replies }: Looked, id: number): string | null {
  const node = status.nodes.find((each) => each.id === id);
  if (node === undefined) return `node ${id} is not in the status`;
  const reply = replies.get(id as NodeId);
  const why = reply === undefined || 'error' in reply ? `is ${node.state}: ${node.reason}` : lacks(node, reply.status);
  return why === null ? null : `node ${id} ${why}`;
}

function lacks({ state, reason, lagMs }: NodeState, { view }: NodeStatus): string | null {
  if (view.agent?.checksObjects && (state === 'master' || state === 'slave')) return 'is checking its objects';
  if (state === 'master') return null;
  if (state !== 'slave' && state !== 'witness') return `is ${state}${reason === '' ? '' : `: ${reason}`}`;
  if (!view.voting && view.membership?.kind !== 'learner') return `does not vote: ${view.votingReason}`;
  if (state === 'witness') return null;
  if (!view.agent?.servingReads) return `follows, but ${view.agent?.reason || 'does not serve reads yet'}`;
  if (lagMs === null) return 'has not caught up since it started';
  return lagMs > LAG_MS_MAX ? `is ${lagMs} ms behind` : null;
}

/** Whether the node has its role, however far behind it is. */
export function isServing({ status }: Looked, id: number): boolean {
  return status.nodes.some((node) => node.id === id && ['master', 'slave', 'witness'].includes(node.state));
}

/** Why the node's mysqld runs with its last good settings instead of the configured ones. '' if it does not. */
export function rollbackOf({ replies }: Looked, id: number): string {
  const reply = replies.get(id as NodeId);
  const agent = reply === undefined || 'error' in reply ? null : reply.status.view.agent;
  // The report of an agent that has stopped says nothing about the next mysqld.
  return agent?.stopping ? '' : (agent?.settings?.rollback ?? '');
}
