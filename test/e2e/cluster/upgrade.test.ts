// Upgrades a running cluster of the newest release node by node, under load.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { readSettingsRecord } from '../../../node/config/mysqld/last-good.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { buildUnavailable, RELEASE, unpackBuild } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';
import { RunningNode } from './upgrade-nodes.ts';

const THIS_BUILD = process.env['PHXSQL_TEST_PROGRAM'] ?? BIN;
const IDS = [1, 2, 3];
/** The release accepts these values, and this build refuses them. */
const UNSAFE_IN_FILE = '[mysqld]\nreplica_type_conversions = "ALL_LOSSY"';
const UNSAFE_IN_LOG = 'innodb_flush_log_at_timeout=600';

describe.runIf(requireInCi(buildUnavailable(RELEASE)))(`a cluster of release ${RELEASE}`, () => {
  const nodes = new Map<number, RunningNode>();
  let older = '';
  let cluster: TestCluster;
  let writers: Writers;

  beforeAll(async () => {
    older = mkdtempSync(join(tmpdir(), 'phx-e2e-release-'));
    unpackBuild(RELEASE, older);
    execFileSync(process.execPath, [join(older, 'deploy', 'build-dist.ts')]);
    const program = join(older, 'dist', 'cli', 'main.js');
    const released = await TestCluster.start({ program, config: UNSAFE_IN_FILE });
    cluster = TestCluster.at(released.dir, released.offset);
    await released.cli(['config', 'set', UNSAFE_IN_LOG]);
    await released.cli(['cluster', 'stop']);
    for (const id of IDS) nodes.set(id, new RunningNode(cluster.dir, id, program));
    const ports = (await cluster.converged(120_000)).nodes.map(({ rw }) => rw);
    writers = await Writers.start(cluster, 4, ports, 'shop.acked', 20);
  });
  afterAll(async () => {
    await writers?.stop();
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    await cluster?.destroy();
    rmSync(older, { recursive: true, force: true });
  });

  const writes = (): Promise<number> => writers.firstAckAfter(Date.now(), 30_000);
  const stillOld = async (): Promise<readonly number[]> =>
    (await cluster.healthy(120_000)).nodes
      .filter(({ pids }) => readFileSync(`/proc/${pids.binlogsvr}/cmdline`, 'utf8').includes(older))
      .map(({ id }) => id);
  const upgrade = async (id: number): Promise<void> => {
    await nodes.get(id)?.stop();
    nodes.set(id, new RunningNode(cluster.dir, id, THIS_BUILD));
    expect(await stillOld()).not.toContain(id);
    await writes();
  };
  const switchOver = async (to: number): Promise<void> => {
    await cluster.cli(['switchover', String(to), '--timeout', '60']);
    expect((await cluster.master()).id).toBe(to);
    await writes();
  };
  const variables = (id: number): Promise<unknown> =>
    cluster.adminQuery(
      id,
      'SELECT @@innodb_flush_log_at_timeout AS seconds, @@replica_type_conversions AS conversions',
    );

  test('takes this build as a replica and as its master, and gets its old master back', async () => {
    expect(await stillOld()).toEqual(IDS);
    const { id: first } = await cluster.master();
    const next = IDS.find((id) => id !== first) as number;
    await upgrade(next);
    await switchOver(next);
    await switchOver(first);
    expect(await variables(first)).toEqual([{ seconds: 600, conversions: 'ALL_LOSSY' }]);
    expect(await variables(next)).toEqual([{ seconds: 1, conversions: '' }]);
  });

  test('loses no acknowledged row when the other nodes are upgraded, the master last', async () => {
    const { id: master } = await cluster.master();
    const [replica] = (await stillOld()).filter((id) => id !== master);
    await upgrade(replica as number);
    await upgrade(master);
    expect(await stillOld()).toEqual([]);
    await writers.stop();
    await cluster.converged(120_000);
    for (const id of IDS) expect(await writers.check(id), `node ${id}`).toEqual({ lost: [], invented: [] });
    expect(new Set(await cluster.checksums('shop')).size).toBe(1);
  });

  test('keeps handling foreign keys as the release did, and stores that for nodes that join later', async () => {
    const modes = () =>
      Promise.all(IDS.map((id) => cluster.adminQuery(id, "SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")));
    const logsCascades = atLeast(parseMysqlVersion(testMysqlInstall().version) as MysqlVersion, [9, 6, 0]);
    expect(await modes()).toMatchObject(IDS.map(() => (logsCascades ? [{ Value: 'OFF' }] : [])));
    const isStored = async () => /innodb_native_foreign_keys\W+OFF/.test(await cluster.cli(['config', 'list']));
    await expect.poll(isStored, { timeout: 30_000, interval: 500 }).toBe(logsCascades);
    const hasArrived = (id: number) => readSettingsRecord(cluster.nodeDir(id)).keepsLoggedCascades === false;
    await eventually('every node has the setting', 30_000, () => IDS.every(hasArrived));
    expect((await cluster.status()).warnings.join()).not.toContain('restart is needed');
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
    const states = await eventually('the new master has set the states', 30_000, async () => {
      const rows = await cluster.sql(rw, 'SELECT STATUS AS status FROM information_schema.EVENTS ORDER BY EVENT_NAME');
      return !JSON.stringify(rows).includes('SIDE') && rows;
    });
    expect(states).toEqual([{ status: 'DISABLED' }, { status: 'ENABLED' }]);
  });

  test('warns of the unsafe options that it no longer uses, and refuses new ones', async () => {
    const warnings = async (): Promise<string> => (await cluster.status()).warnings.join('\n');
    await eventually('the warning', 30_000, async () => /flush_log_at_timeout is not in effect/.test(await warnings()));
    expect(await warnings()).toContain('mysqld.replica_type_conversions is ignored');
    await cluster.cli(['config', 'check']);
    await cluster.cli(['config', 'set', 'max_connections=500']);
    await cluster.cli(['config', 'unset', 'innodb_flush_log_at_timeout']);
    await eventually('no such warning', 30_000, async () => !(await warnings()).includes('flush_log_at_timeout'));
    expect(await cluster.refused('config', 'set', UNSAFE_IN_LOG)).toContain('may not have the value 600');
  });
});
