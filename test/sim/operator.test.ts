import { expect, it } from 'vitest';
import { PhxError } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import type { MemberChange } from '../../proto/binlogsvr-types.ts';
import { Kernel } from './machine/kernel.ts';
import { Machine, SimProcess } from './machine/process.ts';
import type { SimBinlogsvrClient } from './machine/rpc.ts';
import type { SimNode } from './node.ts';
import { Operator } from './operator.ts';
import { Tally } from './tally.ts';

const OUTCOMES = ['accepted', 'unknown'] as const;

/**
 * Returns the nodes that the operator removes or replaces in a cluster of three voters and a fourth member. All nodes
 * keep reporting the old membership.
 */
async function removedWhile(
  outcome: (typeof OUTCOMES)[number],
  seed: number,
  fourth: 'voter' | 'learner' = 'voter',
): Promise<ReadonlySet<number>> {
  const kernel = new Kernel(seed);
  const process = new SimProcess(kernel, 'operator', new Machine(kernel, 'operator'));
  const ids = [1, 2, 3, 4];
  const members = ids.map((node) => ({ node, kind: node === 4 ? fourth : 'voter', election: 'neutral' }));
  const removed = new Set<number>();
  const client = {
    status: async () => ({ configVersion: 7, members, view: { baseline: true, epoch: 1, open: true, master: 1 } }),
    switchover: async () => ({ accepted: false, code: 'MEMBER_REFUSED', reason: '' }),
    changeMember: async ({ change, node }: Extract<MemberChange, { node: number }>) => {
      const leaves = change === 'remove' || (change === 'replace' && removed.size === 0);
      if (!leaves) return { accepted: false, code: 'MEMBER_REFUSED', reason: '', ask: 0, configVersion: 7 };
      removed.add(node);
      if (outcome === 'unknown') throw new PhxError('UNAVAILABLE', 'the connection broke');
      return { accepted: true, code: '', reason: '', ask: 0, configVersion: 8 };
    },
  };
  const operator = new Operator({
    kernel,
    process,
    nodes: ids.map((id) => ({ id, inUse: true, startEmpty: () => {} }) as SimNode),
    clientOf: () => client as unknown as SimBinlogsvrClient,
    kinds: new Map(),
    plan: { everyMs: 150, offIn10: 0 },
    random: new Prng(seed),
    tally: new Tally(),
    resting: () => kernel.now > 20_000,
    unfit: () => [],
  });
  void operator.run();
  await kernel.runUntil(30_000);
  return removed;
}

it.each(OUTCOMES)(
  'the operator removes only one of four voters, whatever the outcome of its request: %s',
  async (outcome) => {
    for (let seed = 1; seed <= 20; seed += 1)
      expect(await removedWhile(outcome, seed), `seed ${seed}`).toHaveProperty('size', 1);
  },
);

it.each(OUTCOMES)(
  'the operator does not remove as a learner a node that it has asked to become a voter: %s',
  async (outcome) => {
    for (let seed = 1; seed <= 20; seed += 1)
      expect(await removedWhile(outcome, seed, 'learner'), `seed ${seed}`).toHaveProperty('size', 1);
  },
);
