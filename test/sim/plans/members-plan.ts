// Decides whether a world has spare nodes and an operator who changes the membership.

import { Prng } from '../../../base/prng.ts';

/** The role that a spare node can take. A witness has no MySQL. */
export type SpareKind = 'voter' | 'witness';

export type OperatorPlan = Readonly<{
  /** The mean time in ms between two actions of the operator. */
  everyMs: number;
  /** The chance, out of 10, that a removed node is powered off at once. Otherwise it keeps running. */
  offIn10: number;
}>;

/** The spare nodes, and the operator who changes the membership. If `operator` is null, it never changes. */
export type MembersPlan = Readonly<{
  spares: readonly SpareKind[];
  operator: OperatorPlan | null;
  /** If true, the cluster starts with three nodes, because a spare costs as much to simulate as a member. */
  few: boolean;
}>;

const NOBODY: MembersPlan = { spares: [], operator: null, few: false };

/** This uses its own random stream, so that it does not affect worlds without membership changes. */
export function drawMembers(seed: number): MembersPlan {
  const random = new Prng(seed ^ 0x6d_65_6d_62);
  if (!random.chance(1, 3)) return NOBODY;
  const kind = (): SpareKind => (random.chance(1, 4) ? 'witness' : 'voter');
  return {
    spares: random.chance(1, 2) ? [kind()] : [kind(), kind()],
    operator: { everyMs: random.pick([150, 400, 1000]), offIn10: random.pick([0, 3, 8]) },
    few: random.chance(5, 6),
  };
}
