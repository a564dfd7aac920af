// Tests what SIGTERM does to the node of a master, alone and together with the other nodes.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { longestGap, Writers } from '../../support/workloads/writers.ts';

describe.runIf(FULL)('SIGTERM to the supervisor of the master', () => {
  let cluster: TestCluster;
  let writers: Writers;
  const switchoversOf = (node: number): number =>
    readFileSync(join(cluster.nodeDir(node), 'log', 'binlogsvr.log'), 'utf8').split('a switchover was ordered').length -
    1;

  /** The cluster's manager starts the node again. */
  async function stopMaster(): Promise<number> {
    const { id, pids } = await cluster.healthyMaster();
    kill(pids.supervisor, 'SIGTERM');
    await eventually('a new supervisor', async () => {
      const { supervisor } = (await cluster.node(id)).pids;
      return supervisor !== null && supervisor !== pids.supervisor;
    });
    return id;
  }

  beforeAll(async () => {
    cluster = await TestCluster.start();
    const { nodes } = await cluster.converged();
    writers = await Writers.start(
      cluster,
      2,
      nodes.map(({ rw }) => rw),
    );
  });
  afterAll(async () => {
    await writers?.stop();
    await cluster?.destroy();
  });

  test('The master switches over before it stops, and no acknowledged row is lost.', async () => {
    const before = await cluster.healthy();
    const began = Date.now();
    const stopped = await stopMaster();
    const after = await cluster.healthy();
    console.log(`write gap ${longestGap(writers.ackTimes.filter((at) => at >= began - 500))} ms`);
    expect(after.epoch).toBe(before.epoch + 1);
    expect(after.master).not.toBe(stopped);
    expect(await cluster.cli(['events', '--verbose'])).toContain(`node ${after.master} became master by switchover`);
    expect(await writers.check(after.master as number)).toMatchObject({ lost: [], invented: [] });
  });

  test('While failover is paused, the master stays the master.', async () => {
    await cluster.cli(['pause']);
    const stopped = await stopMaster();
    expect((await cluster.healthy()).master).toBe(stopped);
    await cluster.cli(['resume']);
  });

  test('No switchover is ordered when all nodes stop at once.', async () => {
    const { id } = await cluster.master();
    const before = switchoversOf(id);
    const began = Date.now();
    await cluster.cli(['cluster', 'stop']);
    console.log(`the cluster stopped in ${Date.now() - began} ms`);
    expect(switchoversOf(id)).toBe(before);
    await cluster.resume();
    const { master } = await cluster.healthy();
    expect(await writers.check(master as number)).toMatchObject({ lost: [], invented: [] });
  });
});
