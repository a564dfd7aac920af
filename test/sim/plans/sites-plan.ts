// Decides how far apart the nodes of a world are, how much their links carry, and which lease they use.

import { Prng } from '../../../base/prng.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { LeaseTimes } from '../../../base/topology.ts';
import { type Links, NEAR_LINKS } from '../machine/network.ts';

export type SitesPlan = Readonly<{
  links: Links;
  /** If this is null, the world uses a short lease, so that it sees more elections. */
  lease: LeaseTimes | null;
  /** Faults last this many times as long, and they and the clients' requests are this many times as far apart. */
  stretch: number;
}>;

export const ONE_SITE: SitesPlan = { links: NEAR_LINKS, lease: null, stretch: 1 };

const BYTES_PER_MS_AT_1_MBIT = 125;

/** A third of the seeds have the production lease, and most of those have distant nodes. It uses its own random stream. */
export function drawSites(seed: number): SitesPlan {
  const random = new Prng(seed ^ 0x73_69_74_65);
  if (!random.chance(1, 3)) return ONE_SITE;
  const links: Links = {
    roundTripMs: random.pick([0, 20, 80, 200, 400]),
    bytesPerMs: BYTES_PER_MS_AT_1_MBIT * random.pick([10, 20, 50, Number.POSITIVE_INFINITY]),
    onlyOf: random.chance(1, 3) ? 1 + random.below(3) : null,
  };
  return { links, lease: DEFAULT_LEASE, stretch: 2 };
}
