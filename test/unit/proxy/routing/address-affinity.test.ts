// Tests that one client address keeps its replica.

import { describe, expect, it } from 'vitest';
import { rankByAddress } from '../../../../proxy/routing/router.ts';
import { PASSED_THROUGH } from '../../../support/fakes/split-settings.ts';
import { FakeBackend, GREETING, TestWorker } from '../fakes.ts';

const choice = (address: string, nodes: readonly number[]): number => {
  const rank = rankByAddress(address);
  return nodes.reduce((a, b) => (rank(b) < rank(a) ? b : a));
};
const ADDRESSES = Array.from({ length: 250 }, (_, i) => `10.0.0.${i}`);

describe('the replica for a client address', () => {
  it('spreads addresses over the replicas', () => {
    for (const node of [2, 3, 4]) {
      expect(ADDRESSES.filter((address) => choice(address, [2, 3, 4]) === node).length).toBeGreaterThan(60);
    }
  });

  it('stays the same when another replica leaves', () => {
    for (const address of ADDRESSES) {
      const before = choice(address, [2, 3, 4]);
      if (before !== 4) expect(choice(address, [2, 3])).toBe(before);
    }
  });

  it('is the same for every connection and worker, so that KILL QUERY arrives where the statement runs', async () => {
    await using a = await FakeBackend.start();
    await using b = await FakeBackend.start();
    await using stack = new AsyncDisposableStack();
    for (let worker = 0; worker < 2; worker += 1) {
      const proxy = stack.use(await TestWorker.start({ replicaByAddress: true }));
      proxy.replicas({ node: 2, port: a.port }, { node: 3, port: b.port });
      for (let i = 0; i < 4; i += 1) await stack.use(proxy.ro()).read(GREETING.length);
      expect(proxy.worker.stats.ro.sessions).toEqual({ [choice(PASSED_THROUGH, [2, 3])]: 4 });
    }
  });
});
