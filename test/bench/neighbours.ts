// The set-ups that wait for their turn take processor time from the one that is measured.

import { totalOf, watchCpu } from './proc-usage.ts';
import type { SetUp } from './set-up.ts';

const BURN_EVERY_MS = 25;
/** A set-up that takes more than this was not at rest, and this process needs time for its own work. */
const HANDICAP_CORES_MAX = 0.5;

/**
 * The set-up that takes the most at rest has the quietest neighbours. This must not favour PhxSQL, so its runs lose
 * the difference to the lightest set-up. Returns that difference in cores.
 */
export function handicapOf(rig: string, restingCores: ReadonlyMap<string, number>): number {
  const own = restingCores.get(rig);
  if (!rig.startsWith('phxsql') || own === undefined) return 0;
  return Math.min(own - Math.min(...restingCores.values()), HANDICAP_CORES_MAX);
}

/** Keeps this share of a core busy until it is disposed of. */
export function burn(cores: number): Disposable {
  const usedMs = (): number => totalOf({ ...process.cpuUsage() }) / 1000;
  return setInterval(() => {
    const end = usedMs() + cores * BURN_EVERY_MS;
    while (usedMs() < end);
  }, BURN_EVERY_MS);
}

/** Returns a function that gives the cores which each of these set-ups has used since now. */
export function watchNeighbours(setUps: readonly SetUp[]): () => Record<string, number> {
  const cpu = watchCpu(setUps.flatMap(({ name, processes }) => processes.map(({ pid }) => ({ role: name, pid }))));
  const began = performance.now();
  return () => {
    const seconds = (performance.now() - began) / 1000;
    return Object.fromEntries(Object.entries(cpu()).map(([name, used]) => [name, used / seconds]));
  };
}
