import type { Harm, NodeFacts } from '../../history/event.ts';

// This file finds the nodes that can still form a majority under the active faults.

/** Returns the voters that belong to some majority in which every two can talk. This function is pure. */
export function talkingVoters(voters: readonly NodeFacts[], harms: readonly Harm[]): readonly NodeFacts[] {
  const cuts = harms.flatMap((harm) => harm.cuts ?? []);
  const canTalk = (a: NodeFacts, b: NodeFacts): boolean =>
    !cuts.some((cut) => cut.includes(a.id) && cut.includes(b.id));
  const up = voters.filter(({ id, votes }) => votes && !harms.some(({ down }) => down?.includes(id)));
  const groups: (readonly NodeFacts[])[] = [[]];
  for (const node of up) {
    const joined = groups.filter((group) => group.every((member) => canTalk(member, node)));
    groups.push(...joined.map((group) => [...group, node]));
  }
  return [...new Set(groups.filter(({ length }) => 2 * length > voters.length).flat())];
}

/** Returns what the faults add at most to a round trip between two of these nodes. This function is pure. */
export function addedRoundTripMs(nodes: readonly NodeFacts[], harms: readonly Harm[]): number {
  const felt = harms.filter(({ slow }) => nodes.some(({ id }) => slow?.includes(id)));
  return felt.reduce((sum, { roundTripMs = 0 }) => sum + roundTripMs, 0);
}
