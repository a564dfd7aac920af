// Replicas and restores apply the log with the master's settings, and users are told where that cannot be done.

import { mkdtempSync, rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { atLeast, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { kill, program, runToEnd, TestCluster } from '../../support/cluster.ts';
import { contentsOf } from '../../support/differential/contents.ts';
import { beginRestore, contentsAt, differenceOfReplicas } from '../../support/differential/copies.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { eventually, WAIT_MS_MAX } from '../../support/wait.ts';

/** The way around that `doctor` gives for this MySQL. */
const IN_ANY_ZONE = atLeast(parseMysqlVersion(testMysqlInstall().version)!, [9, 7, 0])
  ? "at TIMESTAMP, day DATE AS (DATE(CAST(at AT TIME ZONE '+00:00' AS DATETIME))) STORED"
  : 'at DATETIME, day DATE AS (DATE(at)) STORED';

let cluster: TestCluster;
let home: string;
beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-e2e-applier-'));
  cluster = await TestCluster.start({
    longLease: true,
    config: '[mysqld]\ndefault_time_zone = "+05:00"\n[check]\nenabled = false',
  });
  // The master looks at its tables every half minute, which passes during the first test.
  await run(
    'CREATE DATABASE zoned',
    'USE zoned',
    'CREATE TABLE other (id INT PRIMARY KEY)',
    VISITS,
    'CREATE TABLE indexed (id INT PRIMARY KEY, at TIMESTAMP, KEY by_day ((DATE(at))))',
    'CREATE TABLE shares (id INT PRIMARY KEY, CHECK (id / 3 < 9))',
    `CREATE TABLE safe (id INT PRIMARY KEY, ${IN_ANY_ZONE})`,
  );
});
afterAll(async () => {
  await cluster?.destroy();
  rmSync(home, { recursive: true, force: true });
});

const run = async (...statements: string[]) => cluster.sql((await cluster.master()).rw, statements.join('; '));
const VISITS = 'CREATE TABLE visits (id INT PRIMARY KEY, at TIMESTAMP, day DATE AS (DATE(at)) STORED)';
/** MySQL logs the time zone only if the first write of a transaction uses it. */
const visit = (table: string): string =>
  `BEGIN; DELETE FROM other; INSERT INTO other VALUES (1); INSERT INTO ${table} (id, at) VALUES (1, '2020-01-02 03:00'); COMMIT`;

test('engines, leftover session settings and changed settings give the same tables everywhere', async () => {
  await run('CREATE DATABASE d', 'USE d', 'CREATE TABLE other (id INT PRIMARY KEY)', VISITS);
  await run('CREATE TABLE d.stamped (id INT PRIMARY KEY, at TIMESTAMP NOT NULL)');
  const target = join(home, 'target');
  await cluster.cli(['backup', 'create', '--to', target]);
  using restore = await beginRestore(cluster);
  const ratios = (name: string): string[] => [
    `CREATE TABLE d.${name} (id INT PRIMARY KEY, ratio DECIMAL(20, 12) AS (id / 7) STORED)`,
    `INSERT INTO d.${name} (id) VALUES (1), (2)`,
  ];
  await run(
    'USE d',
    visit('visits'),
    // MySQL now substitutes InnoDB, but logs the engine that was typed.
    "SET sql_mode = ''",
    'ALTER TABLE other ENGINE = MEMORY',
    ...['MEMORY', 'MyISAM'].map(
      (name) => `CREATE TABLE in_${name} (id INT PRIMARY KEY) ENGINE = ${name}; INSERT INTO in_${name} VALUES (1)`,
    ),
    ...ratios('coarse'),
  );
  await run('SET explicit_defaults_for_timestamp = OFF', 'CREATE TABLE d.legacy (id INT PRIMARY KEY, at TIMESTAMP)');
  await run(
    'USE d',
    'CREATE TABLE copied (PRIMARY KEY (id)) SELECT * FROM stamped',
    'ALTER TABLE stamped ADD note INT',
  );
  await cluster.converged();
  await cluster.cli(['config', 'set', 'div_precision_increment=12']);
  await run(...ratios('fine'));

  expect(await differenceOfReplicas(cluster, 'd')).toBeNull();
  const expected = await contentsAt(cluster, (await cluster.master()).id, 'd');
  expect(expected.tables['the rows of d.fine']).not.toBe(expected.tables['the rows of d.coarse']);
  await restore.use(async (restored, _, dir) => {
    await restored("SET time_zone = '+05:00'");
    expect(await contentsOf(restored, 'd')).toEqual(expected);
    expect(await readFile(join(dir, 'node-1', 'node.toml'), 'utf8')).toMatch(/div_precision_increment = 12/);
    expect(await readFile(join(dir, 'node-1', 'node.toml'), 'utf8')).toContain('default_time_zone = "+05:00"');
  });
  await cluster.cli(['backup', 'archive', '--to', target]);
  vi.stubEnv('TZ', 'Pacific/Chatham');
  const elsewhere = runToEnd(process.execPath, [program(), 'backup', 'verify', '--from', target], 60_000);
  vi.unstubAllEnvs();
  await expect(elsewhere).rejects.toThrow(/The cluster ran in the time zone .* in January.*TZ=/s);
  await cluster.cli(['restore', '--from', target, '--table', 'd.in_MEMORY', '--into', 'd.again']);
  expect(await run('TABLE d.again')).toEqual([{ id: 1 }]);
  await run('DROP DATABASE d');
});

test('a stored value that depends on the time zone is named before the harm, and found after it', async () => {
  const target = join(home, 'zoned');
  const warning = await eventually('the warning', async () =>
    (await cluster.status()).warnings.find((each) => each.includes('zoned.')),
  );
  expect(warning).toMatch(/time_zone are stored .* zoned.indexed \(index by_day\), zoned.visits \(column day\);/);
  expect(await cluster.output('doctor')).toMatch(
    /AT TIME ZONE '\+00:00'.*div_precision_increment in zoned.shares \(check/s,
  );

  await cluster.cli(['backup', 'create', '--to', target]);
  await run('USE zoned', "SET time_zone = '+13:00'", visit('indexed'), visit('safe'));
  await cluster.converged();
  expect(await cluster.cli(['verify', '--table', 'zoned'])).toMatch(
    /warning: an indexed read of zoned.indexed has another result .*its index `by_day` finds.*no difference/s,
  );

  await run('USE zoned', "SET time_zone = '+13:00'", visit('visits'));
  await cluster.converged();
  await cluster.cli(['backup', 'archive', '--to', target]);
  // Only the master has the right value, and a backup copies a replica.
  const { id } = await cluster.master();
  await cluster.cli(['switchover']);
  await eventually('its return as a replica', async () => (await cluster.node(id)).serving);
  await cluster.cli(['backup', 'create', '--to', target, '--node', String(id)]);
  const said = await cluster.refused('backup', 'verify', '--from', target);
  expect(said.match(/^ {2}`.*/gm)).toEqual(['  `zoned`.`visits`: its rows have other values']);
  await run('DROP DATABASE zoned');
});

test('a setting that changes values is refused while a replica is down', async () => {
  const [replica] = await cluster.replicas();
  kill(replica!.pids.binlogsvr, 'SIGSTOP');
  const said = await cluster
    .refused('config', 'set', 'default_week_format=3')
    .finally(() => kill(replica!.pids.binlogsvr, 'SIGCONT'));
  expect(said).toMatch(new RegExp(`Nothing was changed.*node ${replica!.id} .*--force`, 's'));
  await cluster.healthy();
  expect(await run('SELECT @@default_week_format AS format')).toEqual([{ format: 0 }]);
});

test('an engine that InnoDB cannot stand for is refused, and named if a session has asked for a substitute', async () => {
  await run('CREATE DATABASE e', 'CREATE TABLE e.part (id INT PRIMARY KEY)');
  const { split } = await cluster.master();
  const connection = await cluster.connect(split!, 'e');
  for (const engine of ['MERGE UNION = (part)', 'FEDERATED', "'blackhole'"]) {
    const sql = `CREATE TABLE whole (id INT PRIMARY KEY) ENGINE = ${engine}`;
    for (const refused of [connection.query(sql), connection.execute(sql), connection.query(`DO 1; ${sql}`)])
      await expect(refused).rejects.toMatchObject({
        errno: 3161,
        message: expect.stringContaining('only for MyISAM and MEMORY'),
      });
  }
  await connection.query('CREATE TABLE kept (id INT PRIMARY KEY) ENGINE = MyISAM').finally(() => connection.destroy());
  const merge = 'CREATE TABLE e.whole (id INT PRIMARY KEY) ENGINE = MERGE UNION = (e.part)';
  await expect(run(merge)).rejects.toThrow(/is disabled/);
  await run("SET sql_mode = ''", merge);
  expect(await cluster.output('doctor')).toMatch(/declared with another engine: e.whole \(MERGE\)\.\n/);
  await run('DROP TABLE e.whole');
  expect(await cluster.output('doctor')).not.toContain('another engine');
});

test('a switchover names the histograms that the new master lacks, and its statement builds them', async () => {
  await run(
    // This histogram is larger than MySQL's sort buffer.
    'ALTER TABLE e.part ADD c VARCHAR(99)',
    `INSERT INTO e.part WITH RECURSIVE ids (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < 1000)
      SELECT id, CONCAT(id, REPEAT('😀', 50)) FROM ids`,
    'ANALYZE TABLE e.part UPDATE HISTOGRAM ON c WITH 999 BUCKETS',
  );
  const [statement = ''] =
    /ANALYZE .*/.exec(await runToEnd(process.execPath, [program(), 'switchover', '--dir', cluster.dir], WAIT_MS_MAX)) ??
    [];
  expect(statement).toBe('ANALYZE TABLE `e`.`part` UPDATE HISTOGRAM ON `c` WITH 999 BUCKETS;');
  const missing = async (tables = 'e') =>
    /"histograms": (\[.*?\])/s.exec(await cluster.cli(['verify', '--table', tables, '--json']))?.[1];
  await eventually('all serve', async () => (await cluster.converged()).nodes.every(({ serving }) => serving));
  expect(JSON.parse((await missing())!)).toEqual([statement]);
  expect(await missing('e.kept')).toBe('[]');
  await run(statement);
  expect(await missing()).toBe('[]');
});
