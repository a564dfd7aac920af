import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { diverge, donorsOf } from '../../support/faults/diverge.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { RunningNode } from './upgrade-nodes.ts';

const noMysql = FULL ? noOtherMysql() : 'only in test:full';
if (FULL && noMysql !== '') console.log(`upgrades of MySQL are not tested: ${noMysql}`);

/**
 * MySQL itself, from long-term release to long-term release, node by node under load. The older one, patch 0, is there first:
 *
 *   8.4.0 8.4.0 8.4.0 ─► 8.4.2 8.4.0 8.4.0 ─► 9.7 8.4.0 8.4.0 ─► 9.7 9.7 9.7 ─► finalized ─► 9.7 9.7 8.4.2, which cannot come back
 */
describe.skipIf(noMysql !== '')(`MySQL of several versions side by side ${noMysql}`, () => {
  const home = mkdtempSync(join(tmpdir(), 'phx-e2e-series-'));
  const nodes = new Map<number, RunningNode>();
  const ours = testMysqlInstall();
  const [oursSeries] = /^\d+\.\d+/.exec(ours.version) as unknown as [string];
  let first: MysqlInstall & { root: string };
  let patched: MysqlInstall;
  let cluster: TestCluster;
  let writers: Writers;

  beforeAll(async () => {
    first = await otherMysql('8.4.0');
    patched = await otherMysql('8.4.2');
    cluster = await TestCluster.start({ mysql: first.root });
    await cluster.cli(['cluster', 'stop']);
    for (const id of [1, 2, 3]) nodes.set(id, new RunningNode(cluster.dir, id, BIN));
    const { nodes: up } = await cluster.converged();
    const doors = up.map(({ rw }) => rw);
    writers = await Writers.start(cluster, 4, doors, 'series.acked', 20);
  });
  afterAll(async () => {
    await writers?.stop();
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  /** Stops node `id` as systemd or an operator would, and starts it on its existing data with this mysqld. */
  async function restarts(id: number, install: MysqlInstall, by: 'systemd' | 'person' = 'systemd'): Promise<void> {
    const config = join(cluster.nodeDir(id), 'node.toml');
    if (by === 'person') await cluster.cliAt(['node', 'stop', '--config', config]);
    await nodes.get(id)?.stop();
    const file = join(home, `mysql-${install.version}.json`);
    writeFileSync(file, JSON.stringify(install));
    const text = readFileSync(config, 'utf8');
    const changed = text.replace(/^mysql_install_file = .*$/m, `mysql_install_file = "${file}"`);
    if (!changed.includes(file)) throw new Error(`no mysql_install_file in ${config}`);
    writeFileSync(config, changed, { mode: 0o600 });
    nodes.set(id, new RunningNode(cluster.dir, id, BIN));
  }
  const runs = async (id: number): Promise<string> =>
    ((await cluster.adminQuery<{ v: string }>(id, 'SELECT VERSION() AS v'))[0] as { v: string }).v;
  const switchover = async (to: number): Promise<void> => {
    await cluster.cli(['switchover', String(to), '--timeout', '60']);
    expect((await cluster.master()).id).toBe(to);
  };

  test('a later patch release of the same series works as a replica, as a master and as the recipient of a clone', async () => {
    await restarts(3, patched);
    await cluster.healthy();
    expect([await runs(1), await runs(3)]).toEqual(['8.4.0', '8.4.2']);
    await switchover(3);
    await restarts(1, patched);
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE data; CREATE TABLE data.t (id INT PRIMARY KEY, v TEXT)');
    // This does not check that all nodes are equal, because the writers never stop.
    await eventually('node 2 has the table', async () => (await cluster.adminQuery(2, 'TABLE data.t')).length === 0);
    const clones = donorsOf(cluster, 2).length;
    await diverge(cluster, await cluster.node(2), 1);
    const donor = await eventually('it is copied from a later patch', () => donorsOf(cluster, 2)[clones] ?? false);
    expect([1, 3]).toContain(donor);
    await cluster.healthy();
    expect(await runs(2)).toBe('8.4.0');
    await switchover(1);
  });

  test('a node with a newer series is not elected, by switchover or failover, while a voter with an older one is alive', async () => {
    await restarts(3, ours);
    await cluster.healthy();
    expect(await runs(3)).toContain(oursSeries);
    expect(await cluster.refused('switchover', '3', '--timeout', '20')).toMatch(/newer than node \d's \(8\.4\)/);
    expect(await cluster.refused('upgrade', 'finalize')).toMatch(/not finalized: node \d still runs MySQL 8\.4/);
    for (let round = 0; round < 2; round += 1) {
      const { epoch, master } = await cluster.healthy();
      expect([1, 2]).toContain(master);
      await cluster.killMysqld(master as number);
      await eventually('a failover', async () => (await cluster.status()).epoch > epoch);
    }
    const { master, nodes: all } = await cluster.healthy();
    expect([1, 2]).toContain(master);
    expect(all.find(({ id }) => id === 3)?.state).toBe('slave'); // It is still a replica.
  });

  test('after all nodes are upgraded and the upgrade is finalized, the newer series is master and no commit is lost', async () => {
    // The replicas go first. The master is then the last older node, and cannot switch over to any other.
    const { master: last } = await cluster.healthy();
    const replica = [1, 2].find((id) => id !== last) as number;
    await restarts(replica, ours);
    await cluster.healthy();
    expect(await cluster.refused('switchover', String(replica), '--timeout', '20')).toMatch(/newer than node \d's/);
    await restarts(last as number, ours, 'person');
    await cluster.healthy();
    expect(await cluster.cli(['upgrade', 'finalize'])).toContain(oursSeries);
    const { master } = await cluster.healthy();
    await switchover(master === 3 ? 2 : 3);
    await writers.firstAckAfter(Date.now(), 30_000);
    await writers.stop();
    await cluster.converged();
    for (const id of [1, 2, 3]) expect(await writers.check(id), `node ${id}`).toEqual({ lost: [], invented: [] });
    expect(new Set(await cluster.checksums('series')).size).toBe(1);
  });

  test('a downgraded node reports that it cannot run, the others keep serving, and it returns with the newer series', async () => {
    await restarts(1, patched);
    await eventually('node 1 says why it does not serve', async () => {
      const { state, reason } = await cluster.node(1);
      if (/older than the data, which is kept/.test(reason)) return true;
      throw new Error(`${state}: ${reason}`);
    });
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE served');
    await restarts(1, ours);
    await cluster.converged();
  });
});
