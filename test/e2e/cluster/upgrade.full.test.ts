import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { readJournal } from '../../../node/journal/journal-file.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { nodeLogs } from '../../support/evidence/node-logs.ts';
import { diverge, donorsOf } from '../../support/faults/diverge.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { buildUnavailable, FIRST_RELEASE, unpackBuild } from '../../support/older-build.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { RunningNode } from './upgrade-nodes.ts';

/** Builds whose stores have to be migrated. upgrade.test.ts upgrades from the newest release. */
const OLDER_BUILDS = [
  { commit: FIRST_RELEASE, knowsMaintenance: true },
  // A build from before XA PREPAREs were filled in, and before certificates and metrics.
  { commit: '5d0212e', knowsMaintenance: false },
] as const;

for (const { commit, knowsMaintenance } of OLDER_BUILDS) {
  const obstacle = FULL ? (buildUnavailable(commit) ?? '') : 'only in test:full';
  if (FULL && obstacle !== '') console.log(`mixed builds are not tested: ${obstacle}`);
  describe.skipIf(obstacle !== '')(`this build beside ${commit} ${obstacle}`, () =>
    rollingUpgrade(commit, knowsMaintenance),
  );
}

/**
 * Upgrades a running cluster of an older build node by node, under load. This build runs beside the older one as a replica
 * and as the master, and each node migrates its store.
 */
function rollingUpgrade(commit: string, knowsMaintenance: boolean): void {
  const home = mkdtempSync(join(tmpdir(), 'phx-e2e-builds-'));
  const older = join(home, 'older');
  const dir = join(home, 'cluster');
  const nodes = new Map<number, RunningNode>();
  let cluster: TestCluster;
  let writers: Writers;

  beforeAll(async () => {
    unpackBuild(commit, older);
    const offset = TestCluster.nextOffset();
    cluster = TestCluster.at(dir, offset);
    await olderCli(['cluster', 'start', '--nodes', '3', '--port-offset', String(offset), '--detach']);
    await olderCli(['cluster', 'stop']);
    for (const id of [1, 2, 3]) nodes.set(id, new RunningNode(dir, id, join(older, 'bin', 'phxsql.js')));
    const { nodes: up } = await cluster.converged();
    writers = await Writers.start(
      cluster,
      4,
      up.map(({ rw }) => rw),
      'builds.acked',
      20,
    );
  });
  afterAll(async () => {
    await writers?.stop();
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    nodeLogs.release(dir);
    rmSync(home, { recursive: true, force: true });
  });

  const olderCli = (args: readonly string[]) =>
    promisify(execFile)(process.execPath, [join(older, 'bin', 'phxsql.js'), ...args, '--dir', dir], {
      env: { ...process.env, PHXSQL_ROOT_PASSWORD: 'test root password' },
      timeout: 180_000,
    });

  /** A store that was set aside or repaired would add an event of its own to these. */
  const MIGRATED = [
    expect.stringMatching(/^migrating the store from format [12]/),
    'the store was migrated to format 3',
  ];
  const storeEvents = async (id: number): Promise<string[]> =>
    (await readJournal(cluster.nodeDir(id), 0, 10_000)).filter(({ kind }) => kind === 'store').map(({ what }) => what);

  /** Stops node `id` cleanly and starts it with this build. */
  async function upgrade(id: number): Promise<void> {
    await nodes.get(id)?.stop();
    nodes.set(id, new RunningNode(dir, id, BIN));
    await cluster.healthy();
    expect(await storeEvents(id)).toEqual(MIGRATED);
  }

  const wrote = async (): Promise<void> => {
    await writers.firstAckAfter(Date.now(), 30_000);
  };
  const replicaOf = async (among: readonly number[]): Promise<number> => {
    const { master } = await cluster.status();
    return among.find((id) => id !== master) as number;
  };
  const upgraded: number[] = [];

  test('one replica runs this build beside older nodes, all follow the log, and XA works', async () => {
    const id = await replicaOf([1, 2, 3]);
    await upgrade(id);
    upgraded.push(id);
    for (const { id: each, pids } of (await cluster.status()).nodes) {
      const argv = readFileSync(`/proc/${pids.binlogsvr}/cmdline`, 'utf8');
      expect(argv.includes(older), `node ${each}: ${argv}`).toBe(each !== id);
    }
    await wrote();
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE TABLE builds.xa (id INT PRIMARY KEY)');
    const client = await cluster.connect(rw);
    for (const sql of ["XA START 'a'", 'INSERT INTO builds.xa VALUES (1)', "XA END 'a'", "XA PREPARE 'a'"]) {
      await client.query(sql);
    }
    await client.query("XA COMMIT 'a'");
    client.destroy();
    await cluster.healthy();
  });

  test('a master of this build serves replicas of the older one', async () => {
    const [id] = upgraded as [number];
    await cluster.cli(['switchover', String(id), '--timeout', '60']);
    expect((await cluster.master()).id).toBe(id);
    await wrote();
    await cluster.healthy();
    expect(await cluster.refused('account', 'wildcards', 'enable', '--yes')).toContain('not every node');
    writeFileSync(join(home, 'given'), 'consumer password', { mode: 0o600 });
    await cluster.cli(['account', 'cdc', 'add', 'tool', '--password-file', join(home, 'given')]);
    expect(await cluster.refused('account', 'cdc', 'hold', 'tool')).toContain('not every node');
  });

  /** Runs `phxsql maintenance on` for a replica, which must fail without ending any binlogsvr. Returns its output. */
  async function maintenanceRefused(): Promise<string> {
    const pids = async () => (await cluster.healthy()).nodes.map((node) => node.pids.binlogsvr);
    const before = await pids();
    const said = await cluster.refused('maintenance', 'on', String(await replicaOf([1, 2, 3])), '--timeout', '30');
    await wrote();
    expect(await pids()).toEqual(before);
    return said;
  }

  test.skipIf(knowsMaintenance)(
    'a change that an older build does not support is refused, and no process exits',
    async () => {
      expect(await maintenanceRefused()).toMatch(/node \d runs an older build/);
    },
  );

  test('a node of the older build becomes master again, and this build follows it', async () => {
    const [id] = upgraded as [number];
    const { nodes: all, epoch } = await cluster.healthy();
    const master = all.find((node) => node.id === id);
    // The master changes both by a crash and by a switchover.
    process.kill(master?.pids.mysqld as number, 'SIGKILL');
    await promisedWithin(FAILOVER_MS, 'a failover', async () => (await cluster.status()).epoch > epoch);
    const { master: next } = await cluster.healthy();
    const old = [1, 2, 3].filter((each) => each !== id);
    const to = old.find((each) => each !== next) as number;
    await cluster.cli(['switchover', String(to), '--timeout', '60']);
    expect((await cluster.master()).id).toBe(to);
    await wrote();
    if (!knowsMaintenance) expect(await maintenanceRefused()).toMatch(new RegExp(`node ${to} runs an older build`));
  });

  test('the others are upgraded, the master last: nothing acknowledged is lost, and all are equal', async () => {
    for (let left = [1, 2, 3].filter((id) => !upgraded.includes(id)); left.length > 0;) {
      const id = left.length > 1 ? await replicaOf(left) : (left[0] as number);
      await upgrade(id);
      upgraded.push(id);
      left = left.filter((each) => each !== id);
      await wrote();
    }
    const replica = String(await replicaOf([1, 2, 3]));
    for (const to of ['on', 'off']) await cluster.cli(['maintenance', to, replica]);
    await writers.stop();
    await cluster.converged();
    for (const id of [1, 2, 3]) expect(await writers.check(id), `node ${id}`).toEqual({ lost: [], invented: [] });
    expect(new Set(await cluster.checksums('builds')).size).toBe(1);
  });

  test('a CDC account that was added during the upgrade logs in at every dump port, and can hold the log', async () => {
    await cluster.cli(['account', 'cdc', 'hold', 'tool']);
    for (const { dump } of (await cluster.status()).nodes)
      (await cluster.connect(dump, undefined, { user: 'tool', password: 'consumer password' })).destroy();
  });

  test('the upgraded cluster keeps partial_revokes ON until the operator switches it', async () => {
    const values = async (): Promise<string> => {
      const rows = await Promise.all([1, 2, 3].map((id) => cluster.adminQuery(id, 'SELECT @@partial_revokes AS v')));
      return rows.map(([row]) => row?.['v']).join();
    };
    expect(await values()).toBe('1,1,1');
    await expect(cluster.sql((await cluster.master()).rw, 'DELETE FROM mysql.user')).rejects.toThrow(/denied/);
    await eventually('the switch', () => cluster.cli(['account', 'wildcards', 'enable', '--yes']).then(() => true));
    await eventually('OFF on all nodes', async () => (await values()) === '0,0,0');
    expect(await cluster.cli(['verify'])).toContain('no difference');
  });

  test('the older build refuses a migrated store by its format number, and leaves it as it is', async () => {
    await nodes.get(1)?.stop();
    const store = join(cluster.nodeDir(1), 'store');
    const open = `const { LevelDbLogStore } = await import(process.argv[1]);
      await LevelDbLogStore.open({ dir: process.argv[2], cluster: '', node: 1, log: console, clockWall: Date.now })`;
    const args = ['--input-type=module', '-e', open, join(older, 'binlogsvr', 'log-store.ts'), store];
    await expect(promisify(execFile)(process.execPath, args)).rejects.toThrow('format version 3, this program knows 2');
    nodes.set(1, new RunningNode(dir, 1, BIN));
    await cluster.converged();
    expect(await storeEvents(1)).toEqual(MIGRATED);
  });
}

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
