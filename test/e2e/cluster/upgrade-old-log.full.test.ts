// Release 0.5.0 leaves a log at its older version for as long as a member is away. Such a cluster upgrades node by node.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { program, TestCluster } from '../../support/cluster.ts';
import { buildUnavailable, FIFTH_RELEASE, RELEASE, unpackBuild } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { insert, NODES, setAsideOn, TABLE } from '../history/disks.ts';
import { logVersionOf, RunningNode, untilNewestLogVersion } from './upgrade-nodes.ts';

test.runIf(requireInCi(buildUnavailable(FIFTH_RELEASE)))(
  'a cluster goes from 0.4.0 through 0.5.0 while one member is away, which then returns',
  async () => {
    using home = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-release-'));
    const old = await TestCluster.start({ program: unpackBuild(FIFTH_RELEASE, join(home.path, 'old')) });
    const previous = unpackBuild(RELEASE, join(home.path, 'previous'));
    await using cluster = TestCluster.at(old.dir, old.offset);
    await cluster.sql((await cluster.master()).rw, TABLE);
    await old.cli(['cluster', 'stop']);

    const rows: number[] = [];
    const write = async (): Promise<void> => void rows.push(...(await insert(cluster, rows.length + 1, 5)));
    const nodes = new Map<number, RunningNode>();
    const run = async (id: number, build: string): Promise<void> => {
      await nodes.get(id)?.stop();
      nodes.set(id, new RunningNode(cluster.dir, id, build));
    };
    const makeMaster = async (id: number): Promise<void> => {
      await eventually('two nodes serve', async () => {
        const { master, nodes } = await cluster.status();
        return master !== null && nodes.filter(({ serving }) => serving).length === 2;
      });
      if ((await cluster.master()).id !== id) await cluster.cli(['switchover', String(id), '--timeout', '60']);
      await write();
    };
    try {
      // A node that was started with this build too early can still take the way through 0.5.0.
      await run(1, program());
      await eventually('node 1 answers', async () => (await cluster.node(1)).reachable);
      for (const id of [1, 2]) await run(id, previous);
      await makeMaster(1);
      expect(await logVersionOf(cluster)).toBeLessThan(4);

      await run(2, program());
      await makeMaster(2);
      await eventually('log version 4', async () => (await logVersionOf(cluster)) === 4);
      await makeMaster(1);
      await run(1, program());
      await makeMaster(1);
      await run(3, previous);
      await cluster.converged();
      await run(3, program());
      await untilNewestLogVersion(cluster);

      expect((await cluster.converged()).histories).toBeUndefined();
      expect(NODES.flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
      for (const id of NODES)
        expect(await cluster.adminQuery(id, 'TABLE d.ledger ORDER BY id')).toEqual(rows.map((id) => ({ id })));
    } finally {
      await Promise.all([...nodes.values()].map((node) => node.stop()));
    }
  },
);
