/** What the agents do when nodes are slow but alive. All checkers of the simulator watch meanwhile. */
import { describe, expect, test } from 'vitest';
import { count } from '../support/tier.ts';
import { NO_FATE } from './machine/process.ts';
import type { SimNode } from './node.ts';
import { ScriptedWorld } from './scripted-world.ts';

const LEASE_MS = 1500;
const OVERLOAD_MS = 60_000;
const RECOVERY_MS = 10_000;
/** With seed 8, memory pressure on all nodes makes the next master miss a probe during its promotion. */
const SEEDS = [8, 1, 2, 3, 4, 5, 6, 7].slice(0, count(8, 2));

/** How long a process waits at most before it runs, and for how long it runs then. */
type Turns = Readonly<{ waitsMs: number; runsMs: number }>;
/** Each process gets a fiftieth of a processor. */
const STARVED: Turns = { waitsMs: 400, runsMs: 4 };
/** Each process stops now and then until its pages have been read back from disk. */
const SWAPPING: Turns = { waitsMs: 1200, runsMs: 150 };
const SLOW_SYNC_MS = 300;

class OverloadedWorld extends ScriptedWorld {
  #isOverloaded = false;

  get voters(): readonly SimNode[] {
    return this.nodes.filter(({ inUse }) => inUse);
  }

  get epoch(): number {
    return this.newest()?.epoch ?? 0;
  }

  pidOf(id: number): number | undefined {
    return this.sides.get(id)?.mysqld.child?.pid;
  }

  /** Returns a set that from now on collects the masters whose term has ended. */
  watchDeposed(): ReadonlySet<number> {
    const deposed = new Set<number>();
    const poll = (master: number, epoch: number): void => {
      if (this.epoch > epoch) deposed.add(master);
      const next =
        this.epoch > epoch ? ([this.newest()?.master ?? 0, this.epoch] as const) : ([master, epoch] as const);
      this.kernel.post(50, () => poll(...next));
    };
    poll(this.master, this.epoch);
    return deposed;
  }

  takeTurns(node: SimNode, turns: Turns): void {
    const { kernel, random } = this;
    this.#isOverloaded = true;
    const busyUntil = new Map<string, number>();
    const schedule = (): void => {
      if (!this.#isOverloaded) return;
      for (const [name, process] of node.processes) {
        if (kernel.now < (busyUntil.get(name) ?? 0)) continue;
        const waitMs = random.below(turns.waitsMs);
        process.freeze(waitMs);
        busyUntil.set(name, kernel.now + waitMs + turns.runsMs);
      }
      kernel.post(turns.runsMs, schedule);
    };
    schedule();
  }

  slowDisk(node: SimNode): void {
    this.#isOverloaded = true;
    const extraMs = (): number => (this.#isOverloaded ? this.random.below(SLOW_SYNC_MS) : 0);
    node.fate = (what) => (what.startsWith('write ') ? { ...NO_FATE, extraMs: extraMs() } : NO_FATE);
    Object.assign(this.sides.get(node.id)?.mysqld.times ?? {}, { sync: () => 0.5 + extraMs() });
  }

  relieve(): void {
    this.#isOverloaded = false;
  }
}

const OVERLOADS: readonly [string, (world: OverloadedWorld, node: SimNode) => void][] = [
  ['Starved processors', (world, node) => world.takeTurns(node, STARVED)],
  ['Memory pressure', (world, node) => world.takeTurns(node, SWAPPING)],
  ['A slow disk', (world, node) => world.slowDisk(node)],
];

describe.each(OVERLOADS)('%s', (_, overload) => {
  describe.each(['a replica', 'the master', 'all nodes'])('on %s', (where) => {
    test.each(SEEDS)('kills no mysqld but that of a deposed master (seed %i)', async (seed) => {
      const world = await new OverloadedWorld({ seed, nodes: 3 }).begin();
      const { master, epoch, voters } = world;
      const replicas = voters.filter(({ id }) => id !== master);
      const pids = new Map(voters.map(({ id }) => [id, world.pidOf(id)]));
      const deposed = world.watchDeposed();
      const victims =
        where === 'a replica'
          ? replicas.slice(0, 1)
          : voters.filter(({ id }) => where === 'all nodes' || id === master);
      for (const node of victims) overload(world, node);
      const gapMs = await world.longestGapMs(OVERLOAD_MS);
      world.relieve();
      await world.longestGapMs(RECOVERY_MS);

      expect(await world.longestGapMs(3000)).toBeLessThan(LEASE_MS / 2);
      if (where !== 'all nodes') expect(world.epoch - epoch).toBeLessThanOrEqual(where === 'a replica' ? 0 : 1);
      // The mysqld of a master that lost its lease is killed if commits were waiting on it.
      for (const [id, pid] of pids) if (!deposed.has(id)) expect(world.pidOf(id)).toBe(pid);
      if (where === 'a replica') expect(gapMs).toBeLessThan(LEASE_MS);
    });
  });
});
