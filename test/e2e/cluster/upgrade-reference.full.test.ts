// Upgrades a cluster of the newest release that holds the reference database, while its pools keep working.

import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { buildUnavailable, RELEASE } from '../../support/older-build.ts';
import { adoptReference, STEP_MS_MAX } from '../../support/reference/copies.ts';
import { Pools } from '../../support/reference/pools.ts';
import { countOf, type Size } from '../../support/reference/shape.ts';
import { canRun, count } from '../../support/tier.ts';
import { upgradeFrom } from './upgrade-from.ts';

const size = count<Size>('large', 'usual');

describe.runIf(canRun(buildUnavailable(RELEASE)))(`release ${RELEASE} with the ${size} reference database`, () => {
  let cluster: TestCluster;
  let pools: Pools;
  let firstEpoch = 0;

  /** A node that restarts closes its clients' connections. They must get no other error. */
  async function expectOnlyReconnects(): Promise<void> {
    const reconnect = /ECONNREFUSED|ECONNRESET|EPIPE|closed state|Connection lost|node is stopping/;
    expect(Object.keys(await pools.useAll()).filter((error) => !reconnect.test(error))).toEqual([]);
  }

  upgradeFrom(RELEASE, {
    async start(build, scratch) {
      const released = TestCluster.at(join(scratch, 'cluster'), TestCluster.nextOffset(), { build });
      await adoptReference(size, scratch, released).catch(async (error) => {
        await released.destroy();
        throw error;
      });
      return released;
    },
    async prepare(released, current) {
      cluster = current;
      await released.cli(['config', 'set', `max_connections=${2 * countOf(size, 'connections')}`]);
    },
    async addLoad() {
      const { nodes, epoch } = await cluster.healthy();
      firstEpoch = epoch;
      pools = new Pools({ size, ports: nodes.map(({ split }) => split as HostPort) });
      expect(await pools.useAll()).toEqual({});
      await pools.startTraffic();
    },
    endLoad: expectOnlyReconnects,
    async whileMixed() {
      await expectOnlyReconnects();
      await pools.startTraffic();
    },
  });
  afterAll(() => pools?.[Symbol.asyncDispose]());

  test('has changed its master only when told to, and ends with equal nodes and enabled events', async () => {
    await cluster.cli(['upgrade', 'finalize']);
    expect((await cluster.converged()).epoch).toBe(firstEpoch + 3);
    await cluster.cli(['verify'], STEP_MS_MAX);
    const enabled = "SELECT COUNT(*) AS n FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'";
    expect(await cluster.sql((await cluster.master()).rw, enabled)).toEqual([{ n: countOf(size, 'events') }]);
  });
});
