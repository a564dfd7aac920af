// A simulated cluster in which nothing goes wrong but what a test does to it.

import { expect } from 'vitest';
import { type NodeId, nodeId } from '../../base/brands.ts';
import { FullWorld } from './full-world.ts';
import { ONE_SITE } from './plans/sites-plan.ts';
import type { WorldOptions } from './world.ts';

const STEP_MS = 10;
const WAIT_MS_MAX = 8000;

export class ScriptedWorld extends FullWorld {
  constructor(options: WorldOptions) {
    super({ sites: ONE_SITE, ...options });
  }

  async begin(): Promise<this> {
    this.faults.heal();
    for (const { id } of this.nodes.filter((node) => this.spares.has(node.id))) this.nodes[id - 1]?.takeOut();
    await this.setUp();
    await this.longestGapMs(6000);
    expect(this.history.acked).toBeGreaterThan(0);
    return this;
  }

  get master(): NodeId {
    return nodeId(this.newest()?.master ?? 0);
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    const { kernel } = this;
    const end = kernel.now + WAIT_MS_MAX;
    while (!holds()) {
      expect(kernel.now, what).toBeLessThan(end);
      await kernel.runUntil(kernel.now + STEP_MS);
    }
  }

  /** Runs for `ms`, and returns the longest time in which no client's write was acknowledged. */
  async longestGapMs(ms: number): Promise<number> {
    const { kernel, history } = this;
    let [ackedAt, acked, longest] = [kernel.now, history.acked, 0];
    for (const end = kernel.now + ms; kernel.now < end;) {
      await kernel.runUntil(kernel.now + STEP_MS);
      longest = Math.max(longest, kernel.now - ackedAt);
      if (history.acked > acked) [ackedAt, acked] = [kernel.now, history.acked];
    }
    if (kernel.failure !== null) throw kernel.failure;
    history.verify();
    return Math.round(longest);
  }
}
