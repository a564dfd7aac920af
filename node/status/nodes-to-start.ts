// Finds out whether starting stopped nodes would bring writes back. That harms nothing, so it is the first advice.

import { reserveBytes } from '../../base/disk-budget.ts';
import { CANDIDATES, type ClusterStatus, type NodeState, nodeFailureOf } from './status.ts';

/** A refused connection shows that the host is up, so the node can be started there. */
export const isStopped = (node: NodeState): boolean =>
  !node.reachable && nodeFailureOf(node).kind === 'refused' && node.pids.supervisor === null;

/** It answers but cannot vote, usually because it has started with an empty data directory. */
export const lacksVote = ({ notes }: NodeState): boolean => notes.some(({ about }) => about === 'vote');

const isFull = ({ id, disks = [] }: NodeState, { writesRefused }: ClusterStatus): boolean =>
  writesRefused?.nodes.includes(id) || disks.some((disk) => !disk.isTemporary && disk.freeBytes < reserveBytes(disk));

/** During a pause, only the last master can take writes. */
const mayLead = (node: NodeState, status: ClusterStatus): boolean =>
  status[CANDIDATES].includes(node.id) && (node.elected || status.pause === undefined);

/** Whether a node that answers is master or can become it, and has room for writes. */
export const hasCandidate = (status: ClusterStatus): boolean =>
  status.nodes.some((node) => node.reachable && mayLead(node, status) && !isFull(node, status));

const votersOf = ({ nodes }: ClusterStatus): readonly NodeState[] =>
  nodes.filter(({ kind, state }) => kind !== 'learner' && state !== 'removed');

export const fullVoters = (status: ClusterStatus): readonly number[] =>
  votersOf(status).flatMap((node) => (isFull(node, status) ? node.id : []));

/** Returns how many more voters with a vote and with room the writes need. */
export function missingVoters(status: ClusterStatus): number {
  const able = votersOf(status).filter((node) => node.reachable && !lacksVote(node) && !isFull(node, status));
  return Math.max(0, Math.floor(status.voters.total / 2) + 1 - able.length);
}

/** Returns the fewest stopped nodes with which writes resume. There are none if starting is not enough, or not needed. */
export function nodesToStart(status: ClusterStatus): readonly NodeState[] {
  const missing = missingVoters(status);
  const stopped = votersOf(status).filter(isStopped);
  if (stopped.length < missing) return [];
  if (hasCandidate(status)) return stopped.slice(0, missing);
  const leader = stopped.find((node) => mayLead(node, status));
  if (leader === undefined) return [];
  const others = stopped.filter((node) => node !== leader).slice(0, Math.max(0, missing - 1));
  return stopped.filter((node) => node === leader || others.includes(node));
}
