// Chooses the next master for a switchover.

import type { NodeId } from '../../../base/brands.ts';
import type { Suspect } from '../../../base/check/trust.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { SUCCESSOR_LAG_MS_MAX } from '../../../base/timing.ts';
import type { SuccessorSays } from '../peers/peer-transport.ts';
import { electionOf, isElectable, unelectable } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';

/** What a master knows of another member. */
export type SuccessorFacts = Readonly<{
  /** The store the log names is connected. */
  connected: boolean;
  /** The index up to which that store has the log durably, by its own report. */
  chosenUpTo: number;
  /** Its answer about taking over; null if it gave none, and absent if it was not asked. */
  word?: Pick<SuccessorSays, 'executed' | 'lagMs' | 'refusal'> | null;
  /** It would refuse writes, because its disk is nearly full. So it is chosen last. */
  isFull?: boolean;
  /** It has yet to be compared with the master, so a proved node goes first. */
  isUnproved?: boolean;
}>;

/** A successor may lack this many log entries when it is chosen. It gets them before it becomes master. */
export const SUCCESSOR_LAG_MAX = 64;

/** Returns why the cluster may not choose that node as a successor by itself, or ''. */
export function trustObjection(suspects: readonly Suspect[], node: number): string {
  const own = suspects.filter((each) => each.node === node);
  const { why, differs } = own.find((each) => each.differs) ?? own[0] ?? {};
  if (why === undefined || !ruleHolds('suspect-must-be-named')) return '';
  return `node ${node} takes over only with phxsql switchover ${node}${differs ? ' --force' : ''}, because ${why}`;
}

/**
 * Ranks the trusted, electable and connected members that have the log and, if asked, agree. Those with disk space come
 * first, then proved ones, preferred ones, the furthest and the lowest number. `faults` says why the others are left out.
 */
export function rankSuccessors(
  state: ReplicatedState,
  from: NodeId,
  chosenUpTo: number,
  factsOf: (member: Member) => SuccessorFacts,
  suspects: readonly Suspect[],
): Readonly<{ nodes: readonly NodeId[]; faults: readonly string[] }> {
  const faults: string[] = [];
  const able: { member: Member; has: number }[] = [];
  for (const member of state.members) {
    if (member.node === from) continue;
    const { connected, chosenUpTo: has, word } = factsOf(member);
    const objection = trustObjection(suspects, member.node);
    if (!isElectable(member)) faults.push(`node ${member.node} is ${unelectable(member)}`);
    else if (objection !== '') faults.push(objection);
    else if (!connected) faults.push(`node ${member.node} is not connected`);
    else if (has + SUCCESSOR_LAG_MAX < chosenUpTo)
      faults.push(`node ${member.node} is ${chosenUpTo - has} values behind`);
    else if (word === null) faults.push(`node ${member.node} does not answer`);
    else if (word !== undefined && word.refusal !== '') faults.push(`node ${member.node}: ${word.refusal}`);
    else if (word !== undefined && word.lagMs > SUCCESSOR_LAG_MS_MAX)
      faults.push(`node ${member.node} is ${Math.round(word.lagMs)} ms behind`);
    else able.push({ member, has: word?.executed ?? has });
  }
  const rank = (member: Member): number => {
    const { isFull, isUnproved } = factsOf(member);
    return (isFull ? 4 : 0) + (isUnproved ? 2 : 0) + (electionOf(member) === 'prefer' ? 0 : 1);
  };
  able.sort((a, b) => rank(a.member) - rank(b.member) || b.has - a.has || a.member.node - b.member.node);
  return { nodes: able.map(({ member }) => member.node), faults };
}

/** The apply rule ensures that the MySQL of the chosen node has executed everything (I4). */
export function chooseSuccessor(
  ...facts: Parameters<typeof rankSuccessors>
): Readonly<{ node: NodeId } | { node: null; reason: string }> {
  const { nodes, faults } = rankSuccessors(...facts);
  if (nodes[0] !== undefined) return { node: nodes[0] };
  return { node: null, reason: faults.length === 0 ? 'there is no other member' : faults.join('; ') };
}
