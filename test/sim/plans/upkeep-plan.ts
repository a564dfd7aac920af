// Decides how a world purges its log, how large its promises may be and which store faults it has.

import { Prng } from '../../../base/prng.ts';
import type { PurgePolicy } from '../../../binlogsvr/core/log/purge-policy.ts';
import { DEFAULT_BOUNDS, type PaxosBounds } from '../../../binlogsvr/core/paxos/bounds.ts';
import type { UpkeepPace } from '../../../binlogsvr/core/upkeep-pace.ts';
import { STORE_FAULTS } from './store-faults.ts';

/** Work that takes minutes or hours in production must happen within the few seconds of a seed. */
const SHORT: UpkeepPace = {
  needsMs: 150,
  purgeMs: 250,
  durableMs: 200,
  sampleInstances: 8,
  purgeMargin: 16,
  floorsMs: 300,
};
const NO_CAP = 1e9;
const HOUR_MS = 3_600_000;
/** The simulated values have tens or hundreds of bytes, so these limits make a promise come in parts. */
const PROMISE_BYTES = [100, 400, 1500] as const;
const EVERY_MS = [400, 1000, 2500] as const;

export type UpkeepPlan = Readonly<{
  /** If this is null, nothing is purged. */
  purge: PurgePolicy | null;
  /** The size of the store's disk, if it is so small that the disk budget lowers the cap. */
  diskBytes: number | undefined;
  pace: UpkeepPace | null;
  bounds: PaxosBounds;
  /** The mean time in ms between two faults of each kind in store-faults.ts. A kind that is absent is off. */
  everyMs: ReadonlyMap<string, number>;
}>;

/** This uses its own random stream. `purges` is true if the world can re-clone a node that the purge left behind. */
export function drawUpkeep(seed: number, purges: boolean): UpkeepPlan {
  const random = new Prng(seed ^ 0x75_70_6b_65);
  const purge = drawPurge(random);
  const everyMs = new Map<string, number>();
  for (const kind of STORE_FAULTS) if (random.chance(1, 6)) everyMs.set(kind, random.pick(EVERY_MS));
  return {
    purge: purges ? purge : null,
    pace: (purges && purge !== null) || everyMs.size > 0 ? SHORT : null,
    bounds: random.chance(1, 2) ? { ...DEFAULT_BOUNDS, promiseBytes: random.pick(PROMISE_BYTES) } : DEFAULT_BOUNDS,
    everyMs,
    diskBytes: purges && purge !== null && hasCap(purge) && random.chance(1, 2) ? purge.capBytes : undefined,
  };
}

function drawPurge(random: Prng): PurgePolicy | null {
  if (!random.chance(1, 3)) return null;
  const keepBytes = random.pick([800, 3_000]);
  const capBytes = random.chance(1, 3) ? 3 * keepBytes : NO_CAP;
  return random.chance(1, 4)
    ? { keepMs: 600, keepBytes: NO_CAP, capBytes: NO_CAP }
    : { keepMs: HOUR_MS, keepBytes, capBytes };
}

/** Tells whether the purge may remove entries that an absent member still needs. */
export function hasCap({ capBytes }: PurgePolicy): boolean {
  return capBytes < NO_CAP;
}
