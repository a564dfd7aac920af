// Decides which nodes stay down after the faults have ended.

import { Prng } from '../../../base/prng.ts';
import { drawMembers } from './members-plan.ts';
import { drawUpkeep, hasCap } from './upkeep-plan.ts';

/**
 * Tells whether some nodes stay down after the world is healed, so that the others must go on without them. That never
 * happens in a world with an operator, who may remove nodes too. Nor does it happen when the log has a size cap,
 * because a node that falls behind might have no other donor to clone from. The choice uses its own random stream.
 */
export function someStayAway(seed: number, purges: boolean): boolean {
  const { purge } = drawUpkeep(seed, purges);
  if (drawMembers(seed).operator !== null || (purge !== null && hasCap(purge))) return false;
  return new Prng(seed ^ 0x61_77_61_79).chance(1, 2);
}

/** Picks at most a minority of `nodes`. The nodes in `hurt` may have lost data, so they count towards that minority. */
export function drawAway<T>(seed: number, nodes: readonly T[], hurt: readonly T[]): readonly T[] {
  const random = new Prng(seed ^ 0x67_6f_6e_65);
  const minority = Math.floor((nodes.length - 1) / 2);
  const count = 1 + random.below(minority);
  const away = new Set<T>();
  while (away.size < count) away.add(random.pick(nodes));
  return new Set([...hurt, ...away]).size > minority ? hurt : [...away];
}
