// Decides in which order candidates campaign.

import type { Random } from '../../base/ports.ts';
import { CAMPAIGN_TURN_MS } from '../../base/timing.ts';
import type { NodeAddress } from '../../base/topology.ts';
import type { View } from '../../proto/binlogsvr-types.ts';

/** Jitter keeps two candidates that see different masters from colliding again and again. */
const CAMPAIGN_JITTER_MS = 10;

type Candidate = Readonly<{ nodes: readonly Pick<NodeAddress, 'id'>[]; self: Pick<NodeAddress, 'id'>; random: Random }>;

/** Returns how long this candidate lets others campaign first. `view` shows whose epoch has ended. */
export function campaignDelayMs({ nodes, self, random }: Candidate, view: Pick<View, 'master'> | null): number {
  return campaignTurn({ nodes, self }, view) * CAMPAIGN_TURN_MS + random.below(CAMPAIGN_JITTER_MS);
}

/** How many candidates campaign before this one. */
export function campaignTurn(
  { nodes, self }: Pick<Candidate, 'nodes' | 'self'>,
  view: Pick<View, 'master'> | null,
): number {
  const turn = nodes.filter(({ id }) => id !== view?.master).findIndex(({ id }) => id === self.id);
  return Math.max(0, turn);
}
