// Upgrades a running cluster of version 0.2.0 node by node, under load.

import { describe, expect, test } from 'vitest';
import type { SwitchoverResult } from '../../../node/status/request-switchover.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { buildUnavailable, THIRD_RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Transactions } from '../../support/workloads/transactions.ts';
import { listSessions } from './session-list.ts';
import { IDS, upgradeFrom } from './upgrade-from.ts';

describe.runIf(requireInCi(buildUnavailable(THIRD_RELEASE)))(`a cluster of release ${THIRD_RELEASE}`, () => {
  let cluster: TestCluster;
  let older: TestCluster;

  /** A master of the release does not drain. An upgraded one does, and waits for no report of an old proxy. */
  async function drainWhileMixed(oldMaster: number, upgraded: number): Promise<void> {
    const switchTo = async (node: number): Promise<SwitchoverResult> =>
      JSON.parse(await cluster.cli(['switchover', String(node), '--drain', '30s', '--timeout', '60', '--json']));
    expect(await switchTo(upgraded)).toMatchObject({ result: 'done', drain: null });
    await using transactions = await Transactions.start(cluster, [(await cluster.node(upgraded)).rw]);
    const throughOldProxy = await cluster.connect((await cluster.node(oldMaster)).rw);
    const idle = await cluster.connect((await cluster.node(upgraded)).rw);
    await throughOldProxy.on('error', () => {}).beginTransaction();
    const switched = switchTo(oldMaster);
    await new Promise((resolve) => idle.on('error', resolve));
    await throughOldProxy.query('DO SLEEP(1); COMMIT');
    expect((await switched).drain?.tookMs).toBeLessThan(30_000);
    await transactions.allCommit();
    expect(transactions.interrupted).toEqual([]);
  }

  upgradeFrom(THIRD_RELEASE, {
    async prepare(released, current) {
      [older, cluster] = [released, current];
      await older.cli(['config', 'set', 'max_connections=500']);
      // These put values of log version 3 into the log.
      await older.cli(['pause']);
      await older.cli(['resume']);
    },
    async whileMixed(oldMaster, upgraded) {
      const client = await cluster.connect((await cluster.node(upgraded)).rw);
      const { sessions, missing, exit } = await listSessions(cluster).finally(() => client.destroy());
      expect(sessions).toContainEqual(
        expect.objectContaining({ node: oldMaster, id: client.threadId, via: { node: upgraded, port: 'rw' } }),
      );
      expect(missing).toContainEqual({
        node: oldMaster,
        part: 'mysqld',
        reason: expect.stringContaining('older release'),
      });
      expect(exit).toBe(1);
      await older.cli(['pause']);
      expect(await cluster.status()).toHaveProperty('pause');
      await cluster.cli(['resume']);
      await promisedWithin(30_000, 'the end of the pause', async () => !('pause' in (await older.statusByCommand())));
      await drainWhileMixed(oldMaster, upgraded);
    },
  });

  test("keeps its settings, and still answers the release's commands", async () => {
    for (const id of IDS) expect(await cluster.adminQuery(id, 'SELECT @@max_connections AS n')).toEqual([{ n: 500 }]);
    const { master, warnings } = await older.statusByCommand();
    expect(master).toBe((await cluster.master()).id);
    expect(warnings.join()).not.toContain('restart is needed');
  });

  test('keeps a disabled event with a user variable disabled at a switchover, once the upgrade is finalized', async () => {
    await cluster.cli(['upgrade', 'finalize']);
    const { rw } = await cluster.master();
    await cluster.sql(
      rw,
      `SET @t = NOW(); CREATE EVENT shop.off ON SCHEDULE EVERY 1 SECOND STARTS @t DISABLE DO DO 1;
       CREATE EVENT shop.runs ON SCHEDULE EVERY 1 SECOND STARTS @t DO DO 1`,
    );
    await cluster.cli(['switchover']);
    const states = await eventually('the new master has set the states', async () => {
      const rows = await cluster.sql(rw, 'SELECT STATUS AS status FROM information_schema.EVENTS ORDER BY EVENT_NAME');
      return !JSON.stringify(rows).includes('SIDE') && rows;
    });
    expect(states).toEqual([{ status: 'DISABLED' }, { status: 'ENABLED' }]);
  });
});
