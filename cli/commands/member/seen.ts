// Reads from the nodes' replies who the members are, and which node to ask for a change.

import type { NodeId } from '../../../base/brands.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { membersIn } from '../../../observe/status/status.ts';
import type { MemberStatus, NodeStatus } from '../../../proto/binlogsvr-types.ts';
import { chooseProposer } from '../../proposer.ts';

/** What one poll of the nodes showed about the members. The functions in this file are pure. */
export type Seen = Readonly<{
  nodes: readonly NodeAddress[];
  members: readonly MemberStatus[];
  configVersion: number;
  replies: ReadonlyMap<NodeId, Reply>;
}>;

export function seenOf(nodes: readonly NodeAddress[], replies: ReadonlyMap<NodeId, Reply>): Seen {
  const versions = statuses(replies).map(({ configVersion }) => configVersion ?? 0);
  return { nodes, members: membersIn(replies), configVersion: Math.max(0, ...versions), replies };
}

export function memberIn(seen: Seen, node: number): MemberStatus | undefined {
  return seen.members.find((member) => member.node === node);
}

export function statusIn(seen: Seen, node: number): NodeStatus | null {
  const reply = seen.replies.get(node as NodeId);
  return reply !== undefined && 'status' in reply ? reply.status : null;
}

/**
 * Tells whether a majority of the voters has the newest membership change on disk, so that it survives the loss of a
 * removed node. A node can only lead under the new configuration once that is so
 * (binlogsvr/core/members/membership-change.ts).
 */
export function isSettled(seen: Seen): boolean {
  return statuses(seen.replies).some(({ view, configVersion }) => view.leader && configVersion === seen.configVersion);
}

/** Returns the node to ask for a change. If no voter has a majority, any voter is asked, so that it says why. */
export function whomToAsk(seen: Seen, leaves = 0, failed: readonly number[] = []): NodeId | null {
  const up = statuses(seen.replies).map(({ view }) => view);
  const asked =
    chooseProposer(up, failed, leaves) ??
    up.find(({ node, voting, baseline }) => voting && baseline && node !== leaves);
  return (asked?.node ?? null) as NodeId | null;
}

/** Returns how many log entries a node's store and its MySQL lack, or null if that is not known. */
export function behindOf(seen: Seen, node: number): Readonly<{ log: number; mysql: number | null }> | null {
  const status = statusIn(seen, node);
  if (status === null) return null;
  const furthest = Math.max(...statuses(seen.replies).map(({ view }) => view.chosenIndex));
  const hasMysql = status.view.agent !== null;
  return {
    log: Math.max(0, furthest - status.view.appliedIndex),
    mysql: hasMysql ? Math.max(0, furthest - status.executedIndex) : null,
  };
}

/** Says what a new node is still waiting for. Returns '' once its store votes and its MySQL serves. */
export function unfinished(seen: Seen, node: number, kind: MemberStatus['kind']): string {
  const reply = seen.replies.get(node as NodeId);
  if (reply === undefined) return 'not asked yet';
  if ('error' in reply) return `does not answer: ${reply.error}`;
  const { view } = reply.status;
  const behind = behindOf(seen, node);
  if (memberIn(seen, node) === undefined)
    return view.votingReason === '' ? 'has not been accepted yet' : view.votingReason;
  if (kind !== 'learner' && !view.voting) return behindText(behind?.log ?? 0, 'its log') || view.votingReason;
  if (kind === 'witness') return '';
  if (view.needsClone !== '') return `${view.needsClone}; it has to be cloned`;
  const { agent } = view;
  if (agent === null || !view.agentAlive) return 'its agent has not reported yet';
  if (agent.servingWrites || agent.servingReads) {
    return (behind?.mysql ?? 0) <= CAUGHT_UP_MAX ? '' : behindText(behind?.mysql ?? 0, 'its MySQL');
  }
  return `its MySQL is ${agent.role}${agent.reason === '' ? '' : `: ${agent.reason}`}`;
}

/** A MySQL that lacks at most this many entries has caught up. Under load it always lacks a few. */
const CAUGHT_UP_MAX = 64;

const behindText = (entries: number, what: string): string =>
  entries === 0 ? '' : `${what} lacks ${countOf(entries, 'entry', 'entries')}`;

function statuses(replies: ReadonlyMap<NodeId, Reply>): readonly NodeStatus[] {
  return [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status] : []));
}
