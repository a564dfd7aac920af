import type { NodeId } from '../../base/brands.ts';
import { compareSeries, seriesOf } from '../../binlogsvr/election/mysql-series.ts';
import type { Reply } from '../../node/status/reply.ts';
import { type ClusterStatus, membersIn, type NodeState } from '../../node/status/status.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';

/** The status together with what each node said (StatusCollector.look). */
type Looked = Readonly<{ status: ClusterStatus; replies: ReadonlyMap<NodeId, Reply> }>;

/** A slave that lags more is not back yet. */
const LAG_MS_MAX = 1000;

/** Pure: why the cluster cannot do without `node` for a while, or null. */
export function restartRefusal(node: number, replies: ReadonlyMap<NodeId, Reply>): string | null {
  const voters = membersIn(replies).filter(({ kind }) => kind !== 'learner');
  if (voters.length === 0) return 'no node tells who belongs to the cluster';
  const missing: string[] = [];
  let up = 0;
  for (const { node: voter } of voters) {
    if (voter === node) continue;
    const reply = replies.get(voter as NodeId);
    if (reply === undefined || 'error' in reply) missing.push(`node ${voter} does not answer`);
    else if (!reply.status.view.voting) missing.push(`node ${voter} does not vote: ${reply.status.view.votingReason}`);
    else up += 1;
  }
  if (up * 2 > voters.length || !voters.some((voter) => voter.node === node)) return null;
  const rest = missing.length === 0 ? '' : ` (${missing.join('; ')})`;
  return `without node ${node} only ${up} of ${voters.length} voters are left, which is no majority${rest}`;
}

/**
 * Pure: the series of MySQL that `node` runs if all other voters that can lead have a newer one, else ''. None of them takes over while it is
 * there (binlogsvr/election/mysql-series.ts), so an upgrade ends with a node that cannot hand over.
 */
export function lastOlderSeries(node: number, replies: ReadonlyMap<NodeId, Reply>): string {
  const seriesOfNode = (id: number): string => {
    const reply = replies.get(id as NodeId);
    return reply === undefined || 'error' in reply ? '' : seriesOf(reply.status.view.agent?.mysqlVersion ?? '');
  };
  const own = seriesOfNode(node);
  const others = membersIn(replies)
    .filter((member) => member.kind === 'voter' && member.node !== node)
    .map((member) => seriesOfNode(member.node))
    .filter((series) => series !== '');
  return own !== '' && others.length > 0 && others.every((series) => compareSeries(series, own) > 0) ? own : '';
}

/**
 * Pure: why `node`, started with a configuration of that checksum, would be refused by those that run, or null. One by one no such
 * change can be made: the first node would come back to others that do not talk to it.
 */
export function agreementRefusal(node: number, checksum: string, replies: ReadonlyMap<NodeId, Reply>): string | null {
  const others = [...replies].flatMap(([id, reply]) => {
    const runsWith = 'status' in reply ? (reply.status.configChecksum ?? '') : '';
    return id === node || runsWith === '' || runsWith === checksum ? [] : [id];
  });
  if (others.length === 0) return null;
  const them = `node${others.length === 1 ? '' : 's'} ${others.join(', ')}`;
  return `its configuration differs from what ${them} run with, in what all must agree on (cluster, [lease])`;
}

/** Pure: which of `left` comes next: the master last, so that there is one switchover. */
export function nextToRestart(left: readonly number[], master: number | null): number {
  return left.find((node) => node !== master) ?? (left[0] as number);
}

/**
 * Pure: what a restarted node still lacks, or null. What it is by the cluster's own will holds nobody up: a learner has no vote, a
 * witness no MySQL, and who is in maintenance takes no readers.
 */
export function notBack({ status, replies }: Looked, id: number): string | null {
  const node = status.nodes.find((each) => each.id === id);
  if (node === undefined) return `node ${id} is not in the status`;
  const reply = replies.get(id as NodeId);
  const why = reply === undefined || 'error' in reply ? `is ${node.state}: ${node.reason}` : lacks(node, reply.status);
  return why === null ? null : `node ${id} ${why}`;
}

function lacks({ state, reason, lagMs }: NodeState, { view }: NodeStatus): string | null {
  if (state === 'master') return null;
  if (state !== 'slave' && state !== 'witness') return `is ${state}${reason === '' ? '' : `: ${reason}`}`;
  if (!view.voting && view.membership?.kind !== 'learner') return `does not vote: ${view.votingReason}`;
  if (state === 'witness') return null;
  if (!view.agent?.servingReads) return `follows, but ${view.agent?.reason || 'does not serve reads yet'}`;
  return lagMs === null || lagMs > LAG_MS_MAX ? `is ${lagMs ?? '?'} ms behind` : null;
}

/** Whether the node has its role, however far behind it is. */
export function isServing({ status }: Looked, id: number): boolean {
  return status.nodes.some((node) => node.id === id && ['master', 'slave', 'witness'].includes(node.state));
}

/** Why the node's mysqld runs with its last good settings instead of the configured ones. '' if it does not. */
export function rollbackOf({ replies }: Looked, id: number): string {
  const reply = replies.get(id as NodeId);
  return reply === undefined || 'error' in reply ? '' : (reply.status.view.agent?.settings?.rollback ?? '');
}
