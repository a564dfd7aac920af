// Runs one seed of the simulator.

import { reasonOf } from '../../base/errors.ts';
import { type Rule, switchOff } from '../../base/rules.ts';
import { type Checker, noticedBy, silence } from './checkers/check.ts';
import { FullWorld } from './full-world.ts';
import { HistoryWorld } from './history/history-world.ts';
import { LogWorld } from './log-world.ts';
import type { FaultEvent } from './plans/faults.ts';
import { ProofWorld } from './proof/proof-world.ts';
import { TrustWorld } from './trust-world.ts';
import type { WorldOptions, WorldResult } from './world.ts';

/**
 * `log` is the replicated log with scripted masters. `full` has whole nodes with agent, sync and a scripted mysqld.
 * `trust` adds planted differences and re-clones to that, and `proof` adds statements that replicate wrongly, the check
 * and its repairs. In `history` an operator loses, rolls back and copies disks.
 */
export const WORLD_NAMES = ['log', 'full', 'trust', 'proof', 'history'] as const;
const WORLDS = { log: LogWorld, full: FullWorld, trust: TrustWorld, proof: ProofWorld, history: HistoryWorld };
export type WorldName = (typeof WORLD_NAMES)[number];

export type SeedJob = Readonly<{
  seed: number;
  /** By default the seed decides. */
  world?: WorldName;
  nodes?: 3 | 5;
  rulesOff?: readonly Rule[];
  checkersOff?: readonly Checker[];
  /** The numbers of the fault events to skip. */
  skip?: readonly number[];
  trace?: boolean;
}>;

export type SeedOutcome = Readonly<{
  seed: number;
  world: WorldName;
  /** This is null if the seed passed. */
  failure: string | null;
  /** The checker that reported the failure. */
  noticedBy: Checker | 'code' | null;
  result: WorldResult | null;
  /** For a failed seed, the fault events that were scheduled up to the failure. */
  faults: readonly FaultEvent[];
  /** The last lines of the trace, if there is one. */
  trace: readonly string[];
}>;

/** Whole nodes cost several times as much as the log world, so only every fourth seed runs them. */
export function worldOf({ seed, world }: SeedJob): WorldName {
  return world ?? (seed % 4 !== 0 ? 'log' : seed % 32 === 12 ? 'trust' : seed % 128 === 28 ? 'proof' : 'full');
}

/** Runs a seed to its end. The same job gives the same outcome in any process. */
export async function runSeed(job: SeedJob): Promise<SeedOutcome> {
  const world = worldOf(job);
  const options: WorldOptions = {
    seed: job.seed,
    trace: job.trace ?? false,
    ...(job.nodes === undefined ? {} : { nodes: job.nodes }),
    ...(job.skip === undefined ? {} : { skip: new Set(job.skip) }),
  };
  const restore = switchOff(...(job.rulesOff ?? []));
  const stackTraceLimit = Error.stackTraceLimit;
  // Capturing a stack costs more than most events do. To get stacks, run the seed again with a trace.
  if (job.trace !== true) Error.stackTraceLimit = 0;
  const simulated = new WORLDS[world](options);
  try {
    silence(job.checkersOff ?? []);
    const result = await simulated.run();
    return {
      seed: job.seed,
      world,
      failure: null,
      noticedBy: null,
      result,
      faults: [],
      trace: simulated.kernel.traceLines,
    };
  } catch (error) {
    const { faultEvents: faults, kernel } = simulated;
    const failed = { failure: reasonOf(error), noticedBy: noticedBy(error), result: null };
    return { seed: job.seed, world, ...failed, faults, trace: kernel.traceLines };
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
    silence([]);
    restore();
  }
}
