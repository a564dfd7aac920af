// Upgrades a cluster of the newest release that keeps its old server, and goes back to that server.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { buildUnavailable, compileBuild, RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { untilNewestLogVersion } from '../cluster/upgrade-nodes.ts';
import { Application } from './application.ts';
import { StockSource, untilItHas } from './site.ts';

const KEEP = ['promote', '--stop-source-writes', '--keep-source'];
const ORDERS = "SELECT CONCAT(w, ':', n) AS id FROM shop.orders";

const fixesIn = (refusal: string): string[] => [...refusal.matchAll(/Fix: (.*)\.$/gm)].map(([, fix = '']) => fix);

describe.runIf(requireInCi(buildUnavailable(RELEASE)))(`a way back of release ${RELEASE}`, () => {
  let home = '';
  let source: StockSource;
  let cluster: TestCluster;
  let application: Application;

  async function untilWritesAt(port: number): Promise<void> {
    const before = application.ackedAt.get(port) ?? 0;
    await eventually('writes', () => (application.ackedAt.get(port) ?? 0) > before);
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-upgrade-way-back-'));
    const build = compileBuild(RELEASE, join(home, 'release'));
    source = await StockSource.make(home);
    await source.start();
    await source.populate();
    await source.allowFollowing();
    // The release did not ask for these.
    await source.server.query('REVOKE SHOW VIEW, TRIGGER, LOCK TABLES ON *.* FROM mover');
    application = new Application(source.port, 2);
    cluster = TestCluster.at(join(home, 'cluster'), TestCluster.nextOffset(), { build });
    const follow = ['--follow', source.url, '--password-file', source.passwordFile];
    await cluster.cli(['init', ...follow, '--port-offset', `${cluster.offset}`]);
    await cluster.resume();
    await untilItHas(cluster, await source.executed());
    application.ports.push((await cluster.master()).rw.port);
    const statements = fixesIn(await cluster.refused(...KEEP)).flatMap((fix) => fix.split('; '));
    await source.server.query(...statements, 'SET sql_log_bin = 1');
    await cluster.cli(KEEP);
  });

  afterAll(async () => {
    await application?.stop();
    await cluster?.destroy();
    await source?.server.kill();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test('stays open after the upgrade, and a swap goes back once the account may read everything', async () => {
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE VIEW shop.few AS TABLE shop.orders LIMIT 1');
    await untilWritesAt(rw.port);
    await cluster.cli(['cluster', 'stop']);
    cluster = TestCluster.at(cluster.dir, cluster.offset);
    await cluster.resume();
    await untilNewestLogVersion(cluster);
    await untilWritesAt(rw.port);
    await eventually('the old server follows', async () => {
      const { wayBack } = await cluster.status();
      expect(wayBack?.state, JSON.stringify(wayBack)).toBe('following');
      return true;
    });

    const refusal = await cluster.refused('swap');
    const fixes = fixesIn(refusal);
    expect(fixes, refusal).toEqual([expect.stringMatching(/^on the cluster, GRANT SHOW VIEW, TRIGGER ON/)]);
    await cluster.sql(rw, fixes.join().replace('on the cluster, ', ''));
    expect(await cluster.cli(['swap'])).toContain('takes the writes now');
    await untilWritesAt(source.port);
    await application.stop();
    await untilItHas(cluster, await source.executed());
    for (const rows of [source.server.query<{ id: string }>(ORDERS), cluster.sql<{ id: string }>(rw, ORDERS)])
      expect(application.acked.difference(new Set((await rows).map(({ id }) => id)))).toEqual(new Set());
  });
});
