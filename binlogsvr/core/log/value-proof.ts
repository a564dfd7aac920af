/** Decides from the peers' replies which value may replace a damaged one. value-repair.ts collects the replies. */
import type { Ballot, NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { Quorum } from '../paxos/quorum.ts';
import type { Holding, ValueBytes } from '../paxos/types.ts';
import { hasStore } from '../state/store-name.ts';
import type { Member } from '../state/values.ts';
import type { Remains } from '../store/store-port.ts';

/** One peer's reply, and the store that it comes from. */
export type Heard = Readonly<{ node: NodeId; storeId: string; holding: Holding }>;

export type ProofFacts = Readonly<{
  self: Member;
  /** The acceptors that decided the instance, or null if this node no longer knows them. */
  voters: readonly Member[] | null;
  /** What is still readable of this node's own record, or null if nothing is. */
  own: Remains | null;
  heard: readonly Heard[];
}>;

/** Either the value, with the kind of proof and an explanation, or a description of what is still missing. */
export type Proof = Readonly<
  { value: ValueBytes; by: 'chosen' | 'ballot' | 'majority'; because: string } | { waitsFor: string }
>;

type Accepted = Readonly<{ node: NodeId; ballot: Ballot; value: ValueBytes }>;

/**
 * Determines the value of an instance that this node knows to be chosen but can no longer read. It has no side effects.
 * Any one of three proofs is enough:
 *
 *   chosen     A peer knows the value to be chosen.
 *   ballot     A peer accepted it in the voting round of this node's record. A ballot has one value per instance.
 *   majority   A majority of the acceptors that decided the instance reported what they accepted, and this value has
 *              the highest ballot among them. That majority shares an acceptor with the one that chose the value,
 *              and every proposal at or above the choosing ballot has that value.
 *
 * The damage might be in the ballot of this node's record. So that ballot is trusted only if the record, with this
 * ballot and the candidate value, matches the checksum that the store keeps separately. The checksum alone proves
 * nothing. An acceptor that has lost its store does not count as one of those that decided.
 */
export function proveValue({ self, voters, own, heard }: ProofFacts): Proof {
  for (const { node, holding } of heard) {
    if (holding.kind !== 'chosen') continue;
    return { value: holding.value, by: 'chosen', because: `node ${node} knows it to be chosen` };
  }
  const accepted = acceptedOf(heard);
  const same = accepted.find(({ ballot, value }) => own?.ballot === ballot && own.fits(value));
  if (same !== undefined) {
    return {
      value: same.value,
      by: 'ballot',
      because: `node ${same.node} accepted it in the voting round of this node's record`,
    };
  }
  if (!ruleHolds('bad-value-needs-majority')) {
    const guess = highestOf(accepted);
    if (guess === null) return { waitsFor: 'a peer' };
    return { value: guess.value, by: 'majority', because: `node ${guess.node} accepted it` };
  }
  if (voters === null) return { waitsFor: `a peer that knows it to be chosen${atBallot(own)}` };
  return byMajority(self, voters, own, heard);
}

function byMajority(self: Member, voters: readonly Member[], own: Remains | null, heard: readonly Heard[]): Proof {
  const told = heard.filter((each) => each.holding.kind !== 'unknown' && hasStore(voters, each));
  const highest = highestOf(acceptedOf(told));
  const answered = new Set(told.map(({ node }) => node));
  // The value of this node's own record is unknown. That does not matter if its ballot is not above the highest one
  // that the peers reported.
  const counts = own !== null && highest !== null && own.ballot <= highest.ballot && own.fits(highest.value);
  if (counts && hasStore(voters, self)) answered.add(self.node);
  const quorum = new Quorum(voters.map(({ node }) => node));
  if (highest !== null && quorum.reached(answered)) {
    const nodes = [...answered].sort((a, b) => a - b).join(', ');
    return {
      value: highest.value,
      by: 'majority',
      because: `it is from the latest voting round among a majority (nodes ${nodes})`,
    };
  }
  const open = voters.filter(({ node }) => node !== self.node && !answered.has(node)).map(({ node }) => node);
  const missing = open.length === 0 ? '' : `; not yet: ${open.join(', ')}`;
  return {
    waitsFor: `${quorum.majority} of the ${voters.length} acceptors that decided it to say what they accepted, ${answered.size} did${missing}`,
  };
}

function acceptedOf(heard: readonly Heard[]): readonly Accepted[] {
  return heard.flatMap(({ node, holding }) => (holding.kind === 'accepted' ? [{ node, ...holding }] : []));
}

function highestOf(accepted: readonly Accepted[]): Accepted | null {
  let highest: Accepted | null = null;
  for (const each of accepted) if (highest === null || each.ballot > highest.ballot) highest = each;
  return highest;
}

const atBallot = (own: Remains | null): string =>
  own === null ? '' : `, or accepted it in voting round ${own.ballot}`;
