import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { switchOff } from '../../../base/rules.ts';
import { readCachedSettings } from '../../../config/cluster-wide.ts';
import { withoutOldUnsafe } from '../../../config/install/config-check.ts';
import { writeSettingsRecord } from '../../../config/mysqld/last-good.ts';
import { type KeeperOptions, SettingsKeeper } from '../../../config/mysqld/settings-keeper.ts';
import { ReloadedFile } from '../../../config/reloaded-file.ts';
import type { UserSettings } from '../../../mysqld/settings/my-cnf.ts';

let dataDir = '';
let config: ReturnType<KeeperOptions['config']>;
let statements: string[] = [];
/** What mysqld answers to statements that match. */
let errors: (readonly [RegExp, Error])[] = [];

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'phxsql-keeper-'));
  mkdirSync(join(dataDir, 'run'));
  statements = [];
  errors = [];
});
afterEach(() => rmSync(dataDir, { recursive: true }));

const sqlError = (errno: number): Error => Object.assign(new Error(`error ${errno}`), { errno, sqlState: 'HY000' });
const ABORTED = { pid: 1, code: 1, signal: null };

function newAgent(mysqld: UserSettings, isRunning = false, mysqlVersion = '8.4.2'): SettingsKeeper {
  if (!isRunning) config = { memoryBytes: null, mysqld, clusterWide: { version: 0, mysqld: {}, failures: [] } };
  return new SettingsKeeper({
    dataDir,
    isRunning,
    mysqlVersion,
    config: () => config,
    execute: async (statement) => {
      statements.push(statement.replace('SET GLOBAL ', ''));
      const error = errors.find(([pattern]) => pattern.test(statement))?.[1];
      if (error !== undefined) throw error;
    },
    whyNotStarted: async () => 'no such time zone',
    log: silentLogger,
  });
}

async function serving(mysqld: UserSettings): Promise<SettingsKeeper> {
  const keeper = newAgent(mysqld);
  await keeper.beforeStart();
  await keeper.poll(true);
  return keeper;
}

/** Returns the statements that the change leads to. */
async function setForCluster(keeper: SettingsKeeper, mysqld: UserSettings): Promise<string[]> {
  config = { ...config, clusterWide: { version: config.clusterWide.version + 1, mysqld, failures: [] } };
  await keeper.poll(true);
  return statements.splice(0);
}

describe('a mysqld that does not start', () => {
  const [good, bad] = [{ max_connections: 5 }, { default_time_zone: 'Mars' }];
  const afterOneFailure = async (): Promise<SettingsKeeper> => {
    await serving(good);
    const keeper = newAgent(bad);
    await keeper.beforeStart();
    expect(keeper.forStart).toEqual(bad);
    keeper.exited(ABORTED);
    await keeper.beforeStart();
    return keeper;
  };

  it('gets its last good settings, keeps them, and tells why', async () => {
    const keeper = await afterOneFailure();
    expect([keeper.forStart, keeper.warnings]).toEqual([good, []]);
    await keeper.poll(true);
    expect(keeper.warnings).toEqual([expect.stringContaining('no such time zone')]);
    keeper.exited(ABORTED);
    await keeper.beforeStart();
    expect(keeper.forStart).toEqual(good);
  });

  it('would fail for ever without bad-settings-roll-back', async () => {
    onTestFinished(switchOff('bad-settings-roll-back'));
    expect((await afterOneFailure()).forStart).toEqual(bad);
  });

  it('gets the new settings again if the old ones fail too', async () => {
    const keeper = await afterOneFailure();
    keeper.exited(ABORTED);
    await keeper.beforeStart();
    expect([keeper.forStart, keeper.report.rollback]).toEqual([bad, '']);
  });

  it('is not rolled back because it was killed', async () => {
    await serving(good);
    const keeper = newAgent(bad);
    await keeper.beforeStart();
    keeper.exited({ pid: 1, code: null, signal: 'SIGKILL' });
    await keeper.beforeStart();
    expect(keeper.forStart).toEqual(bad);
  });
});

describe('cluster-wide options of mysqld', () => {
  it("are set once, and go back to the file's value, the cluster's default or MySQL's", async () => {
    const keeper = await serving({ 'wait-timeout': 9 });
    const options = { wait_timeout: 1, innodb_buffer_pool_size: '1G', init_connect: "SET @a='b'" };
    expect(await setForCluster(keeper, options)).toEqual([
      'wait_timeout = 1',
      'innodb_buffer_pool_size = 1073741824',
      "init_connect = 'SET @a=''b'''",
    ]);
    expect(await setForCluster(keeper, options)).toEqual([]);
    expect(await setForCluster(newAgent({}, true), {})).toEqual([
      'wait_timeout = 9',
      'innodb_buffer_pool_size = 134217728',
      'init_connect = DEFAULT',
    ]);
  });

  it('leave a time zone for that of the system, and not for the one that mysqld has started with', async () => {
    const keeper = await serving({});
    await setForCluster(keeper, { default_time_zone: '+09:00' });
    expect(await setForCluster(keeper, {})).toEqual(["time_zone = 'SYSTEM'"]);
  });

  it('wait for a restart if they are read-only, and are reported if mysqld refuses them', async () => {
    const keeper = await serving({});
    errors = [
      [/back_log/, sqlError(1238)],
      [/time_zone/, sqlError(1298)],
    ];
    await setForCluster(keeper, { back_log: 7, default_time_zone: 'Mars' });
    expect(keeper.report).toMatchObject({
      version: 1,
      pendingRestart: ['mysqld.back_log'],
      failures: [{ name: 'mysqld.default_time_zone', reason: 'error 1298' }],
    });
    expect(await setForCluster(keeper, { back_log: 7 })).toEqual([]);
    await keeper.beforeStart();
    await keeper.poll(true);
    expect([keeper.forStart, keeper.warnings]).toEqual([{ back_log: 7 }, []]);
  });

  it('are tried again after a lost connection', async () => {
    const keeper = await serving({});
    errors = [[/./, new Error('connection lost')]];
    await expect(setForCluster(keeper, { wait_timeout: 1 })).rejects.toThrow('connection lost');
    expect(keeper.report.version).toBe(0);
    errors = [];
    await keeper.poll(true);
    expect(keeper.report).toMatchObject({ version: 1, failures: [] });
  });
});

describe('an unsafe value that an earlier release accepted', () => {
  const unsafe = { innodb_flush_log_at_timeout: 600, max_connections: 5 };
  const servedWith = (settings: UserSettings): void => {
    mkdirSync(join(dataDir, 'mysql'));
    const good = { settings, mysqlVersion: '8.4.2' };
    writeSettingsRecord(dataDir, { good, started: settings, running: settings, fromCluster: [], rollback: '' });
  };

  it("is left out if it is in the node's file, with a warning", async () => {
    const keeper = await serving(unsafe);
    expect(keeper.forStart).toEqual({ max_connections: 5 });
    expect(keeper.warnings).toEqual([expect.stringMatching(/^mysqld.innodb_flush_log_at_timeout is ignored/)]);
  });

  it("is left out if it is cluster-wide, so the file's value holds", async () => {
    const keeper = await serving({ innodb_flush_log_at_timeout: 2 });
    expect(await setForCluster(keeper, { loose_innodb_flush_log_at_timeout: 600 })).toEqual([]);
    expect(keeper.warnings).toEqual([
      expect.stringMatching(/innodb_flush_log_at_timeout is not in effect.*config unset/),
    ]);
    await keeper.beforeStart();
    expect(keeper.forStart).toEqual({ innodb_flush_log_at_timeout: 2 });
  });

  it('is left out of the last good settings', async () => {
    servedWith(unsafe);
    const keeper = newAgent({ default_time_zone: 'Mars' });
    await keeper.beforeStart();
    keeper.exited(ABORTED);
    await keeper.beforeStart();
    expect(keeper.forStart).toEqual({ max_connections: 5 });
  });

  it('is reset in a mysqld that runs with it', async () => {
    servedWith(unsafe);
    config = { memoryBytes: null, mysqld: unsafe, clusterWide: { version: 0, mysqld: {}, failures: [] } };
    await newAgent(unsafe, true).poll(true);
    expect(statements).toEqual(['innodb_flush_log_at_timeout = DEFAULT']);
  });

  it('passes validation before and after the upgrade, while a new one does not', async () => {
    const validated = (settings: UserSettings): UserSettings => withoutOldUnsafe(settings, dataDir).mysqld;
    expect(validated(unsafe)).toEqual(unsafe);
    servedWith(unsafe);
    expect(validated(unsafe)).toEqual({ max_connections: 5 });
    await serving(unsafe);
    expect(validated({ ...unsafe, innodb_doublewrite: 0 })).toEqual({ max_connections: 5, innodb_doublewrite: 0 });
  });
});

it('a node takes the cluster-wide settings that it can, reports the others, and keeps them over a reload', () => {
  const file = join(dataDir, 'node.toml');
  writeFileSync(join(dataDir, 's'), 's'.repeat(40), { mode: 0o600 });
  const head = 'cluster = "c"\nnode = 1\ndata_dir = "."\nsecret_file = "s"\n[[nodes]]\nid = 1\nhost = "127.0.0.1"\n';
  writeFileSync(file, `${head}[log]\nkeep_hours = 1\n`);
  const reloaded = new ReloadedFile(file, silentLogger);
  const given = {
    'log.keep_hours': '2d',
    'log.of_a_later_release': '1',
    'mysqld.back_log': '7',
    'mysqld.gtid_mode': 'OFF',
  };
  const settings = { version: 2, values: Object.entries(given).map(([name, value]) => ({ name, value })) };
  const expected = {
    log: { keepMs: 48 * 3_600_000 },
    clusterWide: {
      mysqld: { back_log: 7 },
      failures: [{ name: 'log.of_a_later_release' }, { name: 'mysqld.gtid_mode' }],
    },
  };
  expect(reloaded.withClusterSettings(settings)).toMatchObject(expected);
  expect(reloaded.withClusterSettings({ version: 1, values: [] })).toBeNull();
  expect(reloaded.reload()).toMatchObject(expected);
  expect(readCachedSettings(dataDir)).toEqual(settings);
});

describe('innodb_native_foreign_keys', () => {
  const OFF = { loose_innodb_native_foreign_keys: 'OFF' };
  async function startedWith(mysqlVersion: string, mysqld: UserSettings = {}): Promise<UserSettings> {
    const keeper = newAgent(mysqld, false, mysqlVersion);
    await keeper.beforeStart();
    writeFileSync(join(dataDir, 'run', 'my.cnf'), '');
    await keeper.poll(true);
    return keeper.forStart;
  }
  const ranUnderRelease = (mysqlVersion: string | null): void => {
    writeFileSync(join(dataDir, 'run', 'my.cnf'), '');
    if (mysqlVersion === null) return;
    const good = { settings: {}, mysqlVersion };
    writeSettingsRecord(dataDir, { good, started: {}, running: {}, fromCluster: [], rollback: '' });
  };

  it('is left at our default on a new node, also after a restart', async () => {
    expect([await startedWith('9.7.4'), await startedWith('9.7.4')]).toEqual([{}, {}]);
  });

  it('is left at our default when a node of the release comes from a MySQL without logged cascades', async () => {
    ranUnderRelease('8.4.2');
    expect(await startedWith('9.7.4')).toEqual({});
  });

  it.each(['9.7.4', null])(
    'stays OFF on a node of an earlier release until it is set (recorded: %s)',
    async (version) => {
      ranUnderRelease(version);
      expect([await startedWith('9.7.4'), await startedWith('9.7.4')]).toEqual([OFF, OFF]);
      const on = { innodb_native_foreign_keys: true };
      expect([await startedWith('9.7.4', on), await startedWith('9.7.4')]).toEqual([on, {}]);
    },
  );
});

it('[server] memory gives the sizes that no other setting gives, and they return when such a setting is unset', async () => {
  const keeper = newAgent({ 'loose-innodb-redo-log-capacity': '1G' });
  config = { ...config, memoryBytes: 4 * 2 ** 30 };
  await keeper.beforeStart();
  await keeper.poll(true);
  expect(keeper.forStart).toEqual({
    innodb_buffer_pool_size: '2304M',
    innodb_buffer_pool_instances: 2,
    'loose-innodb-redo-log-capacity': '1G',
  });
  expect(await setForCluster(keeper, { innodb_buffer_pool_size: '1G' })).toEqual([
    `innodb_buffer_pool_size = ${2 ** 30}`,
  ]);
  expect(await setForCluster(keeper, {})).toEqual([`innodb_buffer_pool_size = ${2304 * 2 ** 20}`]);
});

it.each([65536, '1M'])('warns that nothing can be cloned until a max_allowed_packet of %s is raised', async (size) => {
  const keeper = await serving({ 'max-allowed-packet': size });
  expect(keeper.warnings).toEqual([expect.stringContaining('CLONE needs a max_allowed_packet of at least 2M')]);
  await setForCluster(keeper, { max_allowed_packet: '2M' });
  expect([keeper.cloneObstacle, keeper.warnings]).toEqual(['', []]);
});
