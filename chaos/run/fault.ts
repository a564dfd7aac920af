import type { Disk, Means, ProcessKind } from '../target/target.ts';

// This file lists the kinds of faults that a chaos run can inject.

/** The role of the node that a fault targets. The node itself is chosen when the fault begins. */
export type Who = 'master' | 'slave' | 'any';

export type FaultKind = Readonly<{
  name: string;
  /** The fault can be injected only if the target provides all of these. */
  needs: readonly (keyof Means)[];
  /** The process or disk that the fault affects. Not every target has all of them. */
  of?: ProcessKind | Disk;
  /** The shortest and the longest duration of the fault. [0, 0] means that it is instantaneous. */
  holdMs: readonly [number, number];
  /** The frequency of this kind relative to the others. */
  weight: number;
}>;

const HOLD: readonly [number, number] = [4_000, 15_000];
const MOMENT: readonly [number, number] = [0, 0];
const PROCESSES: readonly ProcessKind[] = ['mysqld', 'binlogsvr', 'agent', 'proxy', 'monitor', 'supervisor', 'node'];

const kind = (
  name: string,
  needs: readonly (keyof Means)[],
  holdMs: readonly [number, number] = HOLD,
  weight = 1,
): FaultKind => ({ name, needs, holdMs, weight });

const process = (verb: string, of: ProcessKind, holdMs = MOMENT, weight = 1): FaultKind => ({
  ...kind(`${verb}-${of}`, ['signal'], holdMs, weight),
  of,
});
const fullDisk = (of: Disk): FaultKind => ({ ...kind(`disk-full-${of}`, ['fill', 'free']), of });

/**
 * A `supervisor` fault signals only the supervisor. When it dies, the kernel ends all processes that it started. A
 * `node` fault signals every process of the node at once.
 */
export const FAULT_KINDS: readonly FaultKind[] = [
  ...PROCESSES.map((each) => process('kill', each, MOMENT, each === 'mysqld' || each === 'node' ? 2 : 1)),
  ...PROCESSES.map((each) => process('term', each)),
  // A frozen supervisor is detected only after 20 seconds.
  ...PROCESSES.filter((each) => each !== 'node').map((each) =>
    process('stop', each, each === 'supervisor' ? [3_000, 30_000] : HOLD),
  ),
  kind('pause-node', ['freeze', 'thaw'], HOLD, 2),
  kind('starve-node', ['starve'], [8_000, 20_000]),
  kind('starve-all', ['starve'], [8_000, 20_000]),
  kind('low-memory', ['lowMemory'], [8_000, 20_000]),
  kind('throttle-disk', ['throttleDisk'], [8_000, 20_000]),
  kind('partition-node', ['cut'], [5_000, 20_000], 2),
  kind('partition-bridge', ['cut'], [5_000, 20_000]),
  kind('partition-one-way', ['cut'], [5_000, 20_000], 2),
  kind('partition-ring', ['cut'], [5_000, 20_000]),
  kind('partition-flapping', ['cut'], [8_000, 20_000]),
  kind('slow-links', ['slow'], [8_000, 20_000], 2),
  // The master is cut off while the other nodes are far apart, or frozen while they are at their CPU limit.
  kind('failover-far', ['slow', 'cut'], [8_000, 20_000]),
  kind('failover-busy', ['limitCpu', 'freeze', 'thaw'], [10_000, 14_000]),
  kind('clock-forward', ['clock'], HOLD),
  kind('clock-back', ['clock'], HOLD),
  fullDisk('data'),
  fullDisk('store'),
  kind('restart-all', ['restartAll'], MOMENT),
  kind('switchover', ['switchover'], MOMENT, 2),
  kind('members', ['addMember', 'removeMember'], [5_000, 10_000]),
];

const OVERLOAD = /^(starve-|low-memory|throttle-disk)/;

/** The group names that --faults accepts as shorthands. */
export const FAULT_GROUPS: Readonly<Record<string, (name: string) => boolean>> = {
  all: () => true,
  none: () => false,
  kill: (name) => name.startsWith('kill-'),
  term: (name) => name.startsWith('term-'),
  stop: (name) => name.startsWith('stop-') || name === 'pause-node',
  starve: (name) => name.startsWith('starve-'),
  overload: (name) => OVERLOAD.test(name),
  partition: (name) => name.startsWith('partition-'),
  failover: (name) => name.startsWith('failover-'),
  clock: (name) => name.startsWith('clock-'),
  disk: (name) => name.startsWith('disk-'),
  // These faults also apply to a cluster of plain mysqlds, so one seed gives the same schedule for both targets.
  common: (name) =>
    !/^(members|failover-)/.test(name) &&
    !OVERLOAD.test(name) &&
    !/-(binlogsvr|agent|proxy|monitor|supervisor|store)$/.test(name),
};

export const possible = (kinds: readonly FaultKind[], means: Means): readonly FaultKind[] =>
  kinds.filter(
    ({ needs, of }) =>
      needs.every((need) => means[need] !== undefined) && (of === undefined || means.lacks?.includes(of) !== true),
  );
