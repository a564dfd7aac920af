import { roomOf } from '../../base/disk-budget.ts';
import { nodeList } from '../../base/text/wording.ts';
import { type ClusterStatus, hasMajority, nodeFailureOf, tooFewVoters } from '../status/status.ts';
import type { JournalEntry } from './entry.ts';

/** Works out why writes stopped, from the status and the journals shortly afterwards. */

/** The master that accepted writes last. With `drains`, they stopped for the drain of a switchover. */
export type LastMaster = Readonly<{ node: number; epoch: number; drains?: boolean }>;

export type OutageCause = Readonly<{
  text: string;
  /** Only this node's ports are known to be affected: the rest of the cluster may still accept writes. */
  local: boolean;
  majorityLost: boolean;
}>;

/** Names the nodes that timed out, because they may be only slow. */
export function lostMajorityText({ voters, nodes }: ClusterStatus): string {
  const late = nodes.filter((node) => !node.reachable && nodeFailureOf(node).kind === 'timeout');
  if (late.length === 0) return tooFewVoters(voters);
  return `${tooFewVoters(voters)}; ${nodeList(late.map(({ id }) => id))} did not answer in time`;
}

/** `recent` holds what the nodes recorded since shortly before writes stopped, oldest first. */
export function causeOfOutage(
  self: number,
  last: LastMaster,
  status: ClusterStatus,
  recent: readonly JournalEntry[],
): OutageCause {
  const cause = (text: string, local = false): OutageCause => ({ text, local, majorityLost: false });
  const master = `the master, node ${last.node},`;
  const ofMaster = recent.filter(({ node }) => node === last.node);
  if (ofMaster.some(({ kind, facts }) => kind === 'node' && 'signal' in facts)) return cause(`${master} was stopped`);
  // A node that cannot even ask itself in time is overloaded, and knows nothing about the others.
  if (status.unknown !== undefined && status.voters.reachable === 0)
    return cause('this host is overloaded, or its binlogsvr does not answer', true);
  if (!hasMajority(status)) {
    return {
      text: status.voters.reachable === 0 ? 'no node is reachable' : lostMajorityText(status),
      local: self !== last.node,
      majorityLost: true,
    };
  }
  const left = ofMaster.findLast(({ kind, facts }) => kind === 'role' && facts['from'] === 'master');
  // The switchover that made this node master may be recent too.
  const isSwitchover = ({ kind, facts, at }: JournalEntry): boolean =>
    kind === 'switchover' && facts['side'] === 'former' && at >= (left?.at ?? 0);
  const former = status.nodes.find(({ id }) => id === last.node);
  if (last.drains || ofMaster.some(isSwitchover)) {
    // A master with a full disk switches over by itself, and the operator needs to know why.
    const disks = former?.disks?.filter(({ isTemporary }) => !isTemporary) ?? [];
    const isFull = roomOf(disks, 'full') === 'full';
    return cause(`planned switchover from node ${last.node}${isFull ? ', whose disk is nearly full' : ''}`);
  }
  if (left !== undefined) return cause(`node ${last.node} stopped being the master: ${String(left.facts['reason'])}`);
  if (former?.reachable !== true) return cause(`${master} is unreachable`);
  if (status.epoch > last.epoch) return cause(`${master} failed and was replaced`);
  if (status.writesStopped !== null) return cause(status.writesStopped);
  return cause(`${master} did not confirm its lease in time`, self !== last.node);
}
