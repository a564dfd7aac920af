// Builds each size of the reference database once, keeps it in PhxSQL's cache, and starts servers from copies of it.

import { hash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { passwordFileOf } from '../../../cli/local/cluster-dir.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { runToEnd, TestCluster } from '../cluster.ts';
import { TEST_ROOT_PASSWORD } from '../evidence/node-logs.ts';
import { testMysqlInstall } from '../mysqld.ts';
import { PlainServer } from '../plain-server.ts';
import { eventually } from '../wait.ts';
import { BIG_TABLE_SQL, range, SIZES, type Size, tenantSql } from './shape.ts';

export const STEP_MS_MAX = 3_600_000;
export const PATIENTLY: readonly string[] = ['--timeout', String(STEP_MS_MAX / 1000)];
/** A copy has the ports of its original, so only one can run at a time. */
const PORT_OFFSET = 6900;
export const BUFFER_POOL = '1G';
const QUICK_LOAD = ['--skip-log-bin', '--innodb-flush-method=nosync', '--innodb-buffer-pool-size=1G'];

const copy = (from: string, to: string): Promise<unknown> => runToEnd('cp', ['-aT', from, to], STEP_MS_MAX);

/** Returns the folder that `build` has filled, now or earlier. Another MySQL or another shape gets another folder. */
async function cached(name: string, build: (folder: string) => Promise<void>): Promise<string> {
  const shape = hash('sha256', [...BIG_TABLE_SQL, ...tenantSql(0)].join()).slice(0, 8);
  const folder = join(defaultCacheDir(process.env), 'reference', `${testMysqlInstall().version}-${shape}`, name);
  if (existsSync(folder)) return folder;
  console.log(`Building ${folder}. This happens only once.`);
  const unfinished = `${folder}.new`;
  rmSync(unfinished, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  await build(unfinished);
  renameSync(unfinished, folder);
  return folder;
}

function builtServer(size: Size, signal?: AbortSignal): Promise<string> {
  return cached(`${size}-server`, async (home) => {
    const server = await PlainServer.make(home);
    await server.start(QUICK_LOAD);
    try {
      await server.query('ALTER INSTANCE DISABLE INNODB REDO_LOG', ...BIG_TABLE_SQL);
      await server.query(
        `CREATE USER root IDENTIFIED BY '${TEST_ROOT_PASSWORD}'`,
        'GRANT ALL ON *.* TO root WITH GRANT OPTION',
      );
      for (const tenant of range(SIZES[size])) {
        signal?.throwIfAborted();
        await server.query(...tenantSql(tenant));
      }
      await server.query('ALTER INSTANCE ENABLE INNODB REDO_LOG');
    } finally {
      await server.stop();
    }
  });
}

/** Returns a stock server with a copy of the reference database in `home`. It is not running yet. */
export async function referenceServer(size: Size, home: string): Promise<PlainServer> {
  const server = PlainServer.at(home);
  await copy(join(await builtServer(size), 'data'), server.datadir);
  return server;
}

/** Lets a new cluster adopt a stock server with the reference database, as a user would, and starts its three nodes. */
export async function adoptReference(size: Size, home: string, cluster: TestCluster): Promise<void> {
  const server = await referenceServer(size, home);
  await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
  await server.query('CREATE DATABASE probe').finally(() => server.stop());
  const { datadir } = server;
  const settings = join(home, 'settings.toml');
  writeFileSync(settings, `[mysqld]\ninnodb_buffer_pool_size = "${BUFFER_POOL}"\n`);
  const run = (...args: string[]): Promise<string> => cluster.cli(args, STEP_MS_MAX);
  await run('init', '--adopt', '--datadir', datadir, '--settings', settings, '--port-offset', String(cluster.offset));
  writeFileSync(passwordFileOf(cluster.dir), TEST_ROOT_PASSWORD, { mode: 0o600 });
  await run('cluster', 'start', '--detach', ...PATIENTLY);
  await run('member', 'add', ...PATIENTLY);
  await run('member', 'add', ...PATIENTLY);
}

function builtCluster(size: Size, signal?: AbortSignal): Promise<string> {
  return cached(`${size}-cluster`, async (home) => {
    await builtServer(size, signal);
    const cluster = TestCluster.at(join(home, 'cluster'), PORT_OFFSET, { defaultCheck: true });
    try {
      await adoptReference(size, home, cluster);
      // An adopted or cloned node opens every object once, which would otherwise burden each copy.
      const isChecked = (id: number): boolean => existsSync(nodePaths(cluster.nodeDir(id)).checkedVersion);
      await eventually('the objects are checked', () => [1, 2, 3].every(isChecked), {
        limitMs: STEP_MS_MAX,
        everyMs: 500,
      });
    } finally {
      await cluster.cli(['cluster', 'stop'], STEP_MS_MAX);
    }
  });
}

/** Returns three nodes with a copy of the reference database. They are not running yet. `signal` ends a first build. */
export async function referenceCluster(size: Size, signal?: AbortSignal): Promise<TestCluster> {
  const original = join(await builtCluster(size, signal), 'cluster');
  signal?.throwIfAborted();
  const dir = mkdtempSync(join(tmpdir(), 'phx-reference-'));
  await copy(original, dir);
  await runToEnd('sync', ['--file-system', dir], STEP_MS_MAX);
  return TestCluster.at(dir, PORT_OFFSET, { defaultCheck: true });
}
