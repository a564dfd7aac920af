// Upgrades two sites of version 0.4.0, then the MySQL of the first, and undoes that with a swap.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { buildUnavailable, FIFTH_RELEASE, unpackBuild } from '../../support/older-build.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { untilNewestLogVersion } from '../cluster/upgrade-nodes.ts';
import { Application } from './application.ts';
import { APP, statusOf } from './site.ts';
import { argumentsFor, secretOf, untilItFollows, urlOf } from './two-sites.ts';

const CAN_RUN = FULL && noOtherMysql() === '' && buildUnavailable(FIFTH_RELEASE) === null;

describe.runIf(CAN_RUN)('a standby on MySQL 8.4', () => {
  const newest = testMysqlInstall();
  let home = '';
  let near: TestCluster;
  let far: TestCluster;
  let application: Application;

  const sql = async <T>(site: TestCluster, text: string) => await site.sql<T>((await site.master()).rw, text);

  async function swap(from: TestCluster, to: TestCluster, ...more: string[]): Promise<string> {
    const said = await from.exit(['swap', ...(await argumentsFor(to)), ...more, '--dir', from.dir], true);
    expect(said.code, said.text).toBe(0);
    const before = application.acked.size;
    await eventually('writes', () => application.acked.size > before);
    const acked = new Set(application.acked);
    await untilItFollows(from, to);
    for (const site of [from, to]) {
      const rows = await sql<{ id: string }>(site, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
      expect(acked.difference(new Set(rows.map(({ id }) => id)))).toEqual(new Set());
    }
    return said.text;
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-upgrade-back-'));
    const [build, mysql] = [unpackBuild(FIFTH_RELEASE, join(home, 'release')), (await otherMysql('8.4.2')).root];
    vi.stubEnv('PHXSQL_MYSQLD', mysql);
    near = await TestCluster.start({ mysql, program: build });
    await sql(
      near,
      `CREATE DATABASE shop; CREATE TABLE shop.orders (w INT, n INT, PRIMARY KEY (w, n));
       CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON shop.* TO app`,
    );
    const offset = TestCluster.nextOffset();
    far = TestCluster.at(join(home, 'far'), offset, { build });
    await far.cli([
      'init',
      '--follow',
      await urlOf(near),
      '--password-file',
      secretOf(near),
      '--port-offset',
      `${offset}`,
    ]);
    await far.resume();
    await untilItFollows(far, near);
    application = new Application((await near.master()).rw.port, 2);
    application.ports.push((await far.master()).rw.port);
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await application?.stop();
    await near?.destroy();
    await far?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  test('a swap needs this release at both sites, and an older standby needs --harmless once', async () => {
    const upgraded = async (site: TestCluster): Promise<TestCluster> => {
      await site.cli(['cluster', 'stop']);
      const now = TestCluster.at(site.dir, site.offset);
      await now.resume();
      await untilNewestLogVersion(now);
      return now;
    };
    near = await upgraded(near);
    expect(await near.refused('swap', ...(await argumentsFor(far)))).toContain('runs an older release');
    far = await upgraded(far);
    await untilItFollows(far, near);
    const [, harmless = ''] = /--harmless '(.*)'/.exec(await near.refused('swap', ...(await argumentsFor(far)))) ?? [];
    await swap(near, far, '--harmless', harmless);
    await swap(far, near);
  });

  test('it follows the upgraded cluster, takes its writes, and gives them back', async () => {
    const { master } = await near.healthy();
    const file = join(home, 'mysql.json');
    writeFileSync(file, JSON.stringify(newest));
    for (const id of [1, 2, 3].sort((a, b) => Number(a === master) - Number(b === master))) {
      const config = join(near.nodeDir(id), 'node.toml');
      const line = `mysql_install_file = "${file}"`;
      writeFileSync(config, readFileSync(config, 'utf8').replace(/^mysql_install_file = .*$/m, line));
      await near.cli(['node', 'restart', String(id), '--timeout', '600'], 660_000);
    }
    await near.cli(['upgrade', 'finalize']);
    await sql(
      near,
      'CREATE VIEW shop.few AS TABLE shop.orders LIMIT 1; CREATE USER later; GRANT SELECT ON shop.* TO later',
    );
    await far.cli(['follow', ...(await argumentsFor(near))]);
    await untilItFollows(far, near);
    await near.healthy();
    await swap(near, far);
    expect(await sql(far, 'SELECT LEFT(VERSION(), 3) AS series, COUNT(*) AS n FROM shop.few')).toEqual([
      { series: '8.4', n: 1 },
    ]);
    expect(await swap(far, near)).toContain('stops at anything that its MySQL does not know');
  });

  test('a new feature closes the way back, and the status says so', async () => {
    await sql(near, 'CREATE TABLE shop.vectors (v VECTOR(2))');
    await eventually('the standby stops', async () => (await statusOf(far)).standby?.error?.includes('shop.vectors'));
    expect(await near.refused('swap', ...(await argumentsFor(far)))).toContain('does not follow its source');
  });
});
