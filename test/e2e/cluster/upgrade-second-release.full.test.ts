import { describe, expect, test } from 'vitest';
import { atLeast, type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { readSettingsRecord } from '../../../node/config/mysqld/last-good.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { buildUnavailable, SECOND_RELEASE } from '../../support/older-build.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { IDS, upgradeFrom } from './upgrade-from.ts';

/** The release accepts these values, and this build refuses them. */
const UNSAFE_IN_FILE = '[mysqld]\nreplica_type_conversions = "ALL_LOSSY"';
const UNSAFE_IN_LOG = 'innodb_flush_log_at_timeout=600';

describe.runIf(requireInCi(buildUnavailable(SECOND_RELEASE)))(`a cluster of release ${SECOND_RELEASE}`, () => {
  let cluster: TestCluster;
  const variables = (id: number): Promise<unknown> =>
    cluster.adminQuery(
      id,
      'SELECT @@innodb_flush_log_at_timeout AS seconds, @@replica_type_conversions AS conversions',
    );

  upgradeFrom(SECOND_RELEASE, {
    config: UNSAFE_IN_FILE,
    async prepare(released, current) {
      cluster = current;
      await released.cli(['config', 'set', UNSAFE_IN_LOG]);
    },
    async whileMixed(first, next) {
      expect(await variables(first)).toEqual([{ seconds: 600, conversions: 'ALL_LOSSY' }]);
      expect(await variables(next)).toEqual([{ seconds: 1, conversions: '' }]);
    },
  });

  test('keeps handling foreign keys as the release did, and stores that for nodes that join later', async () => {
    const modes = () =>
      Promise.all(IDS.map((id) => cluster.adminQuery(id, "SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")));
    const logsCascades = atLeast(parseMysqlVersion(testMysqlInstall().version) as MysqlVersion, [9, 6, 0]);
    expect(await modes()).toMatchObject(IDS.map(() => (logsCascades ? [{ Value: 'OFF' }] : [])));
    const isStored = async () => /innodb_native_foreign_keys\W+OFF/.test(await cluster.cli(['config', 'list']));
    await expect.poll(isStored, { interval: 500 }).toBe(logsCascades);
    const hasArrived = (id: number) => readSettingsRecord(cluster.nodeDir(id)).keepsLoggedCascades === false;
    await eventually('every node has the setting', () => IDS.every(hasArrived));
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
    const states = await eventually('the new master has set the states', async () => {
      const rows = await cluster.sql(rw, 'SELECT STATUS AS status FROM information_schema.EVENTS ORDER BY EVENT_NAME');
      return !JSON.stringify(rows).includes('SIDE') && rows;
    });
    expect(states).toEqual([{ status: 'DISABLED' }, { status: 'ENABLED' }]);
  });

  test('warns of the unsafe options that it no longer uses, and refuses new ones', async () => {
    const warnings = async (): Promise<string> => (await cluster.status()).warnings.join('\n');
    await eventually('the warning', async () => /flush_log_at_timeout is not in effect/.test(await warnings()));
    expect(await warnings()).toContain('mysqld.replica_type_conversions is ignored');
    await cluster.cli(['config', 'check']);
    await cluster.cli(['config', 'set', 'max_connections=500']);
    await cluster.cli(['config', 'unset', 'innodb_flush_log_at_timeout']);
    await eventually('no such warning', async () => !(await warnings()).includes('flush_log_at_timeout'));
    expect(await cluster.refused('config', 'set', UNSAFE_IN_LOG)).toContain('may not have the value 600');
  });
});
