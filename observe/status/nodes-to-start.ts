// Finds the nodes to start, and whatever else writes need, with the least harm. That is the first advice.

import { reserveBytes } from '../../base/disk-budget.ts';
import { nodeList } from '../../base/text/wording.ts';
import { CANDIDATES, type ClusterStatus, type NodeState, nodeFailureOf } from './status.ts';
import type { Candidate } from './write-status.ts';

/** A refused connection shows that the host is up, so the node can be started there. */
export const isStopped = (node: NodeState): boolean =>
  !node.reachable && nodeFailureOf(node).kind === 'refused' && node.pids.supervisor === null;

/** It answers but cannot vote, usually because it has started with an empty data directory. */
export const lacksVote = ({ notes }: NodeState): boolean => notes.some(({ about }) => about === 'vote');

const isFull = ({ id, disks = [] }: NodeState, { writesRefused }: ClusterStatus): boolean =>
  writesRefused?.nodes.includes(id) || disks.some((disk) => !disk.isTemporary && disk.freeBytes < reserveBytes(disk));

/**
 * The harm of each kind of step. The steps work in this order, because the last three are stored in the log, which takes
 * a majority. Those also undo what an operator has decided, so they are the last choice.
 */
const HARM = { start: 1, bringBack: 1e3, free: 100, endMaintenance: 2e4, allowElection: 4e4, resume: 1e4 } as const;
/** Starting more nodes is better than electing a suspect. */
const SUSPECT_HARM = 10;

export type Step = Readonly<{ kind: keyof typeof HARM; node: NodeState }>;

/** After these steps, `leader` can be master, and a majority of the voters has a vote and room. */
export type Plan = Readonly<{ leader: Candidate; steps: readonly Step[] }>;

export const isReturn = ({ kind }: Step): boolean => kind === 'start' || kind === 'bringBack';
const isOverride = ({ kind }: Step): boolean => HARM[kind] >= HARM.resume;
const harmOf = (steps: readonly Step[]): number => steps.reduce((sum, { kind }) => sum + HARM[kind], 0);

/**
 * Returns the most harmless plan, or none if no step is known to help. If that plan has to overrule no operator, but
 * depends on a node that is away or full, it is followed by a plan that does the opposite.
 */
export function plansOf(status: ClusterStatus): readonly Plan[] {
  const voters = status.nodes.filter((node) => node.kind !== 'learner' && node.state !== 'removed' && !lacksVote(node));
  const first = bestPlan(status, voters);
  if (first === undefined) return [];
  const others = voters.filter(({ id }) => id !== first.leader.node);
  const isInDoubt = !first.steps.some(isOverride) && first.steps.some(({ node }) => node.id === first.leader.node);
  const second = isInDoubt ? bestPlan(status, others) : undefined;
  return second?.steps.some(isOverride) ? [first, second] : [first];
}

function bestPlan(status: ClusterStatus, voters: readonly NodeState[]): Plan | undefined {
  const harm = ({ leader, steps }: Plan): number => harmOf(steps) + (leader.suspect === '' ? 0 : SUSPECT_HARM);
  return status[CANDIDATES]
    .flatMap((leader) => planFor(leader, status, voters) ?? [])
    .toSorted((a, b) => harm(a) - harm(b))[0];
}

function planFor(leader: Candidate, status: ClusterStatus, voters: readonly NodeState[]): Plan | null {
  const stepsOf = (node: NodeState): readonly Step[] => [
    ...(node.reachable ? [] : [{ kind: isStopped(node) ? 'start' : 'bringBack', node } as const]),
    ...(isFull(node, status) ? [{ kind: 'free', node } as const] : []),
  ];
  const node = voters.find(({ id }) => id === leader.node);
  const needed = Math.floor(status.voters.total / 2);
  if (node === undefined || voters.length <= needed) return null;
  const others = voters.filter((each) => each !== node).map(stepsOf);
  const isPausedOut = status.pause !== undefined && !leader.wasMaster;
  const steps: readonly Step[] = [
    ...stepsOf(node),
    ...others
      .toSorted((a, b) => harmOf(a) - harmOf(b))
      .slice(0, needed)
      .flat(),
    ...(leader.inMaintenance ? [{ kind: 'endMaintenance', node } as const] : []),
    ...(leader.isNeverElected ? [{ kind: 'allowElection', node } as const] : []),
    ...(isPausedOut ? [{ kind: 'resume', node } as const] : []),
  ];
  if (leader.suspect !== '' && !node.elected && status.nodes.some((each) => keepsSuspectOut(each, steps, status)))
    return null;
  const rank = ({ kind }: Step): number => Object.keys(HARM).indexOf(kind);
  return { leader, steps: steps.toSorted((a, b) => rank(a) - rank(b) || a.node.id - b.node.id) };
}

/** A full node that is master, or is elected first, does not switch over to a suspect. */
function keepsSuspectOut(node: NodeState, steps: readonly Step[], status: ClusterStatus): boolean {
  const goesFirst = status[CANDIDATES].some(
    (each) =>
      each.node === node.id && (node.elected || (each.suspect === '' && !each.inMaintenance && !each.isNeverElected)),
  );
  const isFreed = steps.some((step) => step.kind === 'free' && step.node === node);
  return node.reachable && goesFirst && isFull(node, status) && !isFreed;
}

/** Says when writes resume, and then names every step. `howToReturn` is the advice about a node that does not answer. */
export function planText({ steps }: Plan, where: string, howToReturn: (node: NodeState) => string): string {
  const those = (counts: (step: Step) => boolean, one: string, many = one): readonly string[] => {
    const ids = steps.filter(counts).map(({ node }) => node.id);
    return ids.length === 0 ? [] : [`${nodeList(ids.toSorted((a, b) => a - b))} ${ids.length === 1 ? one : many}`];
  };
  const conditions = [
    ...those(isReturn, 'runs again', 'run again'),
    ...those(({ kind }) => kind === 'free', 'has room', 'have room'),
    ...those(({ kind }) => kind === 'endMaintenance', 'is out of maintenance'),
    ...those(({ kind }) => kind === 'allowElection', 'may be elected'),
    ...(steps.some(({ kind }) => kind === 'resume') ? ['automatic failover is no longer paused'] : []),
  ];
  const action = ({ kind, node }: Step): string => {
    const then = steps[0]?.kind === kind ? 'Run' : 'Then run';
    switch (kind) {
      case 'start':
        return steps.length === 1
          ? howToReturn(node)
          : howToReturn(node).replace(/^Start it /, `Start node ${node.id} `);
      case 'bringBack':
        return `Bring back node ${node.id}.`;
      case 'free':
        return `${then} \`phxsql disk free${where}\`, or add space.`;
      case 'endMaintenance':
        return `${then} \`phxsql maintenance off ${node.id}${where}\`.`;
      case 'allowElection':
        return `${then} \`phxsql member set ${node.id} --election neutral${where}\`.`;
      case 'resume':
        return `${then} \`phxsql resume${where}\`.`;
    }
  };
  return `when ${conditions.join(' and ')}. ${[...new Set(steps.map(action))].join(' ')}`;
}
