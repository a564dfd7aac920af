import { onTestFinished } from 'vitest';
import type { Epoch } from '../../base/brands.ts';
import { type Rule, switchOff } from '../../base/rules.ts';
import type { Applied } from '../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../binlogsvr/core/state/values.ts';
import { World } from '../unit/binlogsvr/log-world.ts';

/** Helpers that the scripts share. A schedule is a function that returns what can be observed at its end. */

/** Switches the rules off for the rest of this test. */
export function without(...rules: readonly Rule[]): void {
  onTestFinished(switchOff(...rules));
}

/** Starts a cluster in which node 1 is master of epoch 1. */
export async function mastered(size = 3): Promise<World> {
  const world = await World.start(size);
  await world.elect(1);
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  return world;
}

/** Returns the nodes that currently claim to hold the lease. */
export function holders(world: World): readonly number[] {
  return [...world.replicas]
    .filter(([, replicatedLog]) => replicatedLog.leaseRemainingMs > 0)
    .map(([node]) => Number(node))
    .sort();
}

/** Returns `epoch: master` as each running node sees it. */
export function masters(world: World): Readonly<Record<number, string>> {
  return Object.fromEntries(
    [...world.replicas].map(([node, { state }]) => [node, `${state.epoch}: node ${state.master}`]),
  );
}

/** Waits for a proposal and returns 'accepted', or the code of the refusal or error. */
export async function fate(world: World, work: Promise<object>): Promise<string> {
  try {
    const outcome = (await world.done(work)) as Partial<Applied>;
    return outcome.accepted === true ? 'accepted' : String(outcome.code);
  } catch (error) {
    return String((error as { code?: unknown }).code ?? error);
  }
}

export function propose(world: World, node: number, value: LogValue, ms = 3000): Promise<Applied> {
  return world.at(node).propose(value, value.kind === 'append' ? 'data' : 'lease', ms);
}

/** Waits until the node's clock allows a takeover, then fences the epoch. Returns the elapsed time in ms. */
export async function takeOver(world: World, node: number, epoch: Epoch | number, ms = 15_000): Promise<number> {
  const began = world.clock.now();
  for (;;) {
    await world.until('takeover due', () => world.at(node).takeoverInMs === 0, ms);
    const outcome = await world.done(world.lease(node).fence(epoch, false, 1000));
    if (outcome.accepted || outcome.code === 'WRONG_EPOCH') return world.clock.now() - began;
    if (world.clock.now() - began > ms) throw new Error(`not fenced: ${outcome.reason}`);
    await world.run(50);
  }
}
