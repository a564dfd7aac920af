/** What the agents do when a mysqld needs long to end its sessions. All checkers of the simulator watch meanwhile. */
import { expect, test } from 'vitest';
import type { ScriptedMysqld } from './mysqld/mysqld.ts';
import { ScriptedWorld } from './scripted-world.ts';

/** This is longer than the limit of any statement in a change of role. */
const SLOW_MS = 12_000;
/** The time that a change of role takes before its slow statement, and to recover from a kill. */
const SLACK_MS = 6_000;

class SlowWorld extends ScriptedWorld {
  get epoch(): number {
    return this.newest()?.epoch ?? 0;
  }

  mysqldOf(id: number): ScriptedMysqld {
    return this.sides.get(id)!.mysqld.mysqld!;
  }
}

type Closing = ScriptedMysqld['closing'];

const WORKS: Closing = { ms: SLOW_MS, cores: 0.5, threadsPerS: 0 };
const HANGS: Closing = { ms: 3_600_000, cores: 0.02, threadsPerS: 0 };

/** Each of these begins a change of role, and returns the mysqlds that are slow in it. */
function failOver(world: SlowWorld, closing: Closing): readonly ScriptedMysqld[] {
  const replicas = world.nodes.filter(({ id, inUse }) => inUse && id !== world.master);
  const slow = replicas.map(({ id }) => Object.assign(world.mysqldOf(id), { closing }));
  world.mysqldOf(world.master).process.kill();
  return slow;
}

function switchOver(world: SlowWorld, closing: Closing): readonly ScriptedMysqld[] {
  const { server } = world.nodes[world.master - 1]!;
  server?.process.deliver(() => void server.services.switchover(0, 60_000).catch(() => {}));
  return [Object.assign(world.mysqldOf(world.master), { closing })];
}

const begin = (): Promise<SlowWorld> => new SlowWorld({ seed: 1, nodes: 3 }).begin();

test.each([
  ['failover', failOver],
  ['switchover', switchOver],
])('a %s waits for a mysqld that keeps working', async (_, change) => {
  const world = await begin();
  const { master, epoch } = world;
  const slow = change(world, WORKS);
  expect(await world.longestGapMs(SLOW_MS + SLACK_MS)).toBeGreaterThan(SLOW_MS);
  expect(slow.filter(({ process }) => !process.alive)).toHaveLength(0);
  expect(world.master).not.toBe(master);
  expect(world.epoch).toBe(epoch + 1);
  expect(await world.longestGapMs(2000)).toBeLessThan(1000);
});

test('an elected mysqld that hangs is killed', async () => {
  const world = await begin();
  const slow = failOver(world, HANGS);
  await world.longestGapMs(5_000 + SLACK_MS);
  expect(slow.some(({ process }) => !process.alive)).toBe(true);
});

test('a switchover does not wait for a statement that hangs', async () => {
  const world = await begin();
  switchOver(world, HANGS);
  await world.longestGapMs(SLOW_MS);
  expect(await world.longestGapMs(2000)).toBeLessThan(1000);
});
