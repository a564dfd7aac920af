// Upgrades two sites of the newest release node by node under writes, and then swaps them.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { program, TestCluster } from '../../support/cluster.ts';
import { buildUnavailable, compileBuild, RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { logVersionOf, RunningNode, untilNewestLogVersion } from '../cluster/upgrade-nodes.ts';
import { Application } from './application.ts';
import { APP } from './site.ts';
import { argumentsFor, untilItFollows } from './two-sites.ts';

const IDS = [1, 2, 3];

describe.runIf(requireInCi(buildUnavailable(RELEASE)))(`two sites of release ${RELEASE}`, () => {
  const nodes = new Map<number, RunningNode>();
  let home = '';
  let release = '';
  let near: TestCluster;
  let far: TestCluster;
  let application: Application;

  const sql = async <T>(site: TestCluster, text: string) => await site.sql<T>((await site.master()).rw, text);

  /** Restarts a node of the first site. */
  async function run(id: number, build: string): Promise<void> {
    await nodes.get(id)?.stop();
    nodes.set(id, new RunningNode(near.dir, id, build));
    await near.healthy();
  }

  /** Waits for further writes, and checks that both sites have every acknowledged row. */
  async function expectAllRows(primary: TestCluster, standby: TestCluster): Promise<void> {
    const before = application.acked.size;
    await eventually('writes', () => application.acked.size > before);
    const acked = new Set(application.acked);
    await untilItFollows(standby, primary);
    for (const site of [primary, standby]) {
      const rows = await sql<{ id: string }>(site, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
      expect(acked.difference(new Set(rows.map(({ id }) => id)))).toEqual(new Set());
    }
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-upgrade-sites-'));
    release = compileBuild(RELEASE, join(home, 'release'));
    const released = await TestCluster.start({ program: release });
    near = TestCluster.at(released.dir, released.offset);
    await sql(
      near,
      `CREATE DATABASE shop; CREATE TABLE shop.orders (w INT, n INT, PRIMARY KEY (w, n));
       CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON shop.* TO app`,
    );
    await released.cli(['cluster', 'stop']);
    for (const id of IDS) nodes.set(id, new RunningNode(near.dir, id, release));
    const ports = (await near.healthy()).nodes.map(({ rw }) => rw.port);
    far = TestCluster.at(join(home, 'far'), TestCluster.nextOffset(), { build: release });
    await far.cli(['init', '--follow', ...(await argumentsFor(near)), '--port-offset', `${far.offset}`]);
    await far.resume();
    await untilItFollows(far, near);
    application = new Application((await far.master()).rw.port, 2);
    application.ports.push(...ports);
  });

  afterAll(async () => {
    await application?.stop();
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    await near?.destroy();
    await far?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test('a cluster with one node of the release refuses a swap, and can go back to the release', async () => {
    const logVersion = await logVersionOf(near);
    const upgraded = (await near.replicas()).map(({ id }) => id);
    for (const id of upgraded) await run(id, program());
    await near.cli(['switchover', `${upgraded[0]}`, '--timeout', '60']);
    // This master marks DDL and XA statements in the log with fields that the release does not know.
    await sql(near, 'CREATE TABLE shop.notes (id INT PRIMARY KEY)');
    await sql(near, "XA START 'x'; INSERT INTO shop.notes VALUES (1); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'");
    expect(await near.refused('swap', ...(await argumentsFor(far)))).toContain('Upgrade and start all nodes first');
    await expectAllRows(near, far);

    for (const id of upgraded.toReversed()) await run(id, release);
    await expectAllRows(near, far);
    expect(await logVersionOf(near)).toBe(logVersion);
    expect((await near.status()).histories).toBeUndefined();
    for (const id of IDS) expect(await near.adminQuery(id, 'TABLE shop.notes')).toEqual([{ id: 1 }]);
  });

  test('a standby of the release follows the upgraded cluster, which refuses to swap with it', async () => {
    const { id: master } = await near.master();
    for (const id of [...IDS.filter((id) => id !== master), master]) await run(id, program());
    await untilNewestLogVersion(near);
    await sql(near, 'ALTER TABLE shop.notes ADD note TEXT');
    await expectAllRows(near, far);
    const { epoch } = await near.healthy();
    expect(await near.refused('swap', ...(await argumentsFor(far)))).toContain('the other site runs an older release');
    expect((await near.status()).epoch).toBe(epoch);
  });

  test('the upgraded sites swap and swap back, without any further step', async () => {
    await far.cli(['cluster', 'stop']);
    far = TestCluster.at(far.dir, far.offset);
    await far.resume();
    await untilNewestLogVersion(far);
    await expectAllRows(near, far);
    // The release has kept no password with which a standby could read its source.
    expect(await far.refused('promote')).toContain('Run `phxsql swap` or `phxsql demote` at the source');
    await near.cli(['swap', ...(await argumentsFor(far))]);
    await expectAllRows(far, near);
    await far.cli(['swap', ...(await argumentsFor(near))]);
    await expectAllRows(near, far);
  });
});
