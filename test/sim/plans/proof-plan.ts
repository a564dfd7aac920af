// Decides which statements the clients of the world `proof` run, and what happens around them.

import { Prng } from '../../../base/prng.ts';

/** The number of chunks in which each table is read. */
export const TABLES: Readonly<Record<string, number>> = { customers: 1, orders: 4, items: 1, visits: 1 };
/** Like a table with a stored column that depends on the time zone, every write makes it differ. */
export const RISKY_TABLE = 'visits';

export const PROOF_FAULTS = [
  'DDL',
  'DDL that replicates wrongly',
  'write to a table',
  'write that replicates wrongly',
  'plain switchover',
  'named switchover',
  'forced switchover',
  "master's crash",
  "monitor's crash",
  'data directory wiped',
] as const;
export type ProofFault = (typeof PROOF_FAULTS)[number];

/** Timers alone would seldom hit these moments. */
export const MOMENTS = ['wrong DDL', 'switchover', 'clone', 'wipe'] as const;
export type Moment = (typeof MOMENTS)[number];

export type ProofPlan = Readonly<{
  /** The mean time in ms between two faults of each kind. A kind that is absent is off. */
  everyMs: ReadonlyMap<ProofFault, number>;
  /** What may follow each moment, within `soonMs`. */
  sequels: Readonly<Record<Moment, readonly ProofFault[]>>;
  soonMs: number;
  /** The most statements that replicate wrongly, apart from writes to RISKY_TABLE. */
  wrongMax: number;
  chunkMs: number;
  cloneMs: number;
}>;

/** It uses its own random stream. */
export function drawProof(seed: number): ProofPlan {
  const random = new Prng(seed ^ 0x70_72_6f_66);
  const everyMs = new Map<ProofFault, number>([['DDL that replicates wrongly', random.pick([1_500, 4_000])]]);
  const maybe = (fault: ProofFault, oneIn: number, ...ms: number[]): void => {
    if (random.chance(1, oneIn)) everyMs.set(fault, random.pick(ms));
  };
  maybe('DDL', 2, 700, 4_000);
  maybe('write to a table', 2, 500, 4_000);
  maybe('write that replicates wrongly', 6, 1_000, 6_000);
  maybe('plain switchover', 2, 2_000, 5_000);
  maybe('named switchover', 3, 2_000, 5_000);
  maybe('forced switchover', 4, 6_000);
  maybe("master's crash", 4, 9_000);
  maybe("monitor's crash", 3, 1_500, 5_000);
  maybe('data directory wiped', 4, 7_000);
  const some = (...faults: ProofFault[]): readonly ProofFault[] => faults.filter(() => random.chance(1, 3));
  return {
    everyMs,
    sequels: {
      'wrong DDL': some('plain switchover', 'named switchover', 'forced switchover', "master's crash"),
      switchover: some('DDL', 'DDL that replicates wrongly', "monitor's crash"),
      clone: some('DDL that replicates wrongly', 'plain switchover', "master's crash", 'data directory wiped'),
      wipe: some('plain switchover', "monitor's crash"),
    },
    soonMs: random.pick([30, 300, 1_500]),
    wrongMax: random.pick([1, 1, 2, 4]),
    chunkMs: random.pick([1, 20, 120]),
    cloneMs: random.pick([300, 300, 4_000]),
  };
}
