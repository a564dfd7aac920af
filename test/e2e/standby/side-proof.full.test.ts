// Moves from MySQL 8.4 into a cluster and back under load, and lets each kind of difference refuse that first.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { program, type TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { eventually } from '../../support/wait.ts';
import { WORDINGS } from '../migrate/wordings.ts';
import { Application } from './application.ts';
import { GTIDS, initStandby, phxsql, StockSource, statusOf, untilItHas } from './site.ts';
import { STORED_CODE } from './stored-code.ts';

const SETTINGS = [...GTIDS, '--mysql-native-password=ON'];
const IGNORE = ['--ignore-account', 'service@localhost'];
const PROMOTE = ['promote', '--stop-source-writes', '--keep-source', '--cluster-ca', 'none', ...IGNORE];
const ORDERS = "SELECT CONCAT(w, ':', n) AS id FROM shop.orders";
const rebuilt = (table: string, columns: string): string[] => [
  `CREATE TABLE shop.fresh (${columns}) ENGINE=InnoDB`,
  `INSERT INTO shop.fresh SELECT * FROM shop.${table}`,
  `DROP TABLE IF EXISTS shop.${table}`,
  `RENAME TABLE shop.fresh TO shop.${table}`,
];

describe.runIf(noOtherMysql() === '')('the proof before a change of sides', () => {
  let home = '';
  let source: StockSource;
  let cluster: TestCluster;
  let application: Application;

  const sql = async (...statements: string[]) => await cluster.sql((await cluster.master()).rw, statements.join(';'));
  const unlogged = (...statements: string[]) => source.server.query('SET sql_log_bin = 0', ...statements);
  const atOldServer = (...statements: string[]) =>
    unlogged('SET GLOBAL super_read_only = OFF', ...statements, 'SET GLOBAL super_read_only = ON');
  const warnings = async () => (await statusOf(cluster)).warnings.join('\n');
  const lacking = (rows: readonly unknown[]) =>
    application.acked.difference(new Set((rows as { id: string }[]).map(({ id }) => id)));

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-side-proof-'));
    source = await StockSource.make(home, await otherMysql('8.4.2'));
    await source.start(SETTINGS);
    await source.populate();
    await source.server.query(
      'GRANT ALL ON *.* TO mover',
      "CREATE USER root@'%' IDENTIFIED WITH mysql_native_password BY 'test root password'",
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
      "CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'old', unused IDENTIFIED WITH mysql_native_password",
      "CREATE USER web@'10.1.%', service@localhost, admin",
      'GRANT ALL ON *.* TO admin WITH GRANT OPTION',
      // The application's table has no key, so its rows are compared while they are written.
      'ALTER TABLE shop.orders DROP PRIMARY KEY',
      'CREATE TABLE shop.tags (tag CHAR(9))',
      "INSERT INTO shop.tags VALUES ('a')",
    );
    await source.server.query('CREATE DATABASE copied CHARSET utf8mb4', 'USE copied', ...WORDINGS, ...STORED_CODE);
    application = new Application(source.port, 2);
    cluster = await initStandby(join(home, 'cluster'), source.url, source.passwordFile, '--logical');
    await cluster.resume();
    await source.server.query('CREATE DATABASE applied CHARSET utf8mb4', 'USE applied', ...WORDINGS, ...STORED_CODE);
    await untilItHas(cluster, await source.executed());
    application.ports.push((await cluster.master()).rw.port);
  });

  afterAll(async () => {
    await application?.stop();
    await cluster?.destroy();
    await source?.server.kill();
    rmSync(home, { recursive: true, force: true });
  });

  test('accounts that could not log in are named until the source has mended them', async () => {
    const lost = "'legacy'@'%', 'root'@'%', 'unused'@'%'";
    await expect.poll(warnings).toContain(`nobody can log in as ${lost}`);
    expect((await phxsql('doctor', '--dir', cluster.dir)).stdout).toContain(lost);
    const refusal = await cluster.refused('promote', '--stop-source-writes');
    expect(refusal.match(/ {2}- .*/g), refusal).toEqual([
      expect.stringMatching(`have no password on the standby.*: ${lost}. Fix`),
      expect.stringMatching("could not log in to the standby.*: 'service'@'localhost', 'web'@'10.1.%'. Fix"),
    ]);
    expect(refusal).not.toContain('super_read_only');
    await source.server.query(
      "ALTER USER legacy IDENTIFIED WITH caching_sha2_password BY 'new'",
      "ALTER USER root@'%' IDENTIFIED WITH caching_sha2_password BY 'test root password' ACCOUNT UNLOCK",
      'ALTER USER unused ACCOUNT LOCK',
      "RENAME USER web@'10.1.%' TO web",
    );
    await expect.poll(warnings).not.toContain('nobody can log in');
    await (await createConnection({ ...(await cluster.master()).rw, user: 'legacy', password: 'new' })).end();
  });

  test('other stored code, grants, definitions and rows refuse the promotion', async () => {
    const view = 'VIEW shop.one AS SELECT 2 AS n';
    await source.server.query('CREATE VIEW shop.one AS SELECT 1 AS n');
    await unlogged(`ALTER ${view}`, 'GRANT SELECT ON shop.tags TO web', 'ALTER TABLE shop.tags ADD INDEX (tag)');
    const refusal = await cluster.refused(...PROMOTE);
    expect(refusal.match(/(?<= {2}- ).*(?=\. Fix)/g), refusal).toEqual([
      "these accounts have another password, lock, limit or grant on the standby: 'web'@'%'",
      'the view shop.one has another definition on the standby',
      'the table `shop`.`tags` differs on the standby: it has another definition of index `tag` (missing)',
    ]);
    await source.server.query('DROP VIEW IF EXISTS shop.one', `CREATE ${view}`, 'DROP USER web', 'CREATE USER web');
    await source.server.query(...rebuilt('tags', 'tag CHAR(9)'));
    await unlogged("UPDATE shop.tags SET tag = 'b'");
    expect(await cluster.refused(...PROMOTE)).toContain(
      '`tags` differs on the standby: column `tag` has another value',
    );
    await source.server.query(...rebuilt('tags', 'tag CHAR(9)'));
  });

  test('a fault that commits after the proof is found before the cluster opens', async () => {
    const command = spawn(process.execPath, [
      program(),
      'promote',
      '--when-read-only',
      ...IGNORE,
      '--dir',
      cluster.dir,
    ]);
    let said = '';
    command.stderr.on('data', (text) => {
      said += text;
    });
    await expect.poll(() => said).toContain('are equal');
    await source.server.query("CREATE USER late@'10.2.%'", 'SET GLOBAL super_read_only = ON');
    expect(await once(command, 'close'), said).toEqual([1, null]);
    expect(said).toMatch(/Nothing was promoted.*\n.*could not log in to the standby.*'late'@'10.2.%'/);
    await source.server.query('SET GLOBAL read_only = OFF', "DROP USER late@'10.2.%'");
  });

  test('the promotion passes beside DDL and account statements, and loses no row', async () => {
    let isBusy = true;
    const churn = async (): Promise<void> => {
      for (let n = 0; isBusy; n += 1) {
        const created = [`CREATE TABLE shop.t${n} (id INT)`, `CREATE VIEW shop.v${n} AS TABLE shop.t${n}`];
        const changed = [`CREATE USER u${n}`, `ALTER TABLE shop.t${n} ADD b INT`, `INSERT INTO shop.t${n} VALUES ()`];
        const dropped = [`DROP VIEW shop.v${n}`, `DROP TABLE shop.t${n}`, `DROP USER u${n}`];
        await source.server.query(...created, ...changed, ...dropped, 'DO SLEEP(0.2)').catch(() => {});
      }
    };
    const churning = churn();
    const said = await cluster.cli(PROMOTE).finally(() => {
      isBusy = false;
    });
    await churning;
    expect(said).toMatch(/It has every transaction of the source.\n.* is read-only and follows the cluster/);
    const { port } = (await cluster.master()).rw;
    await eventually('writes on the cluster', () => (application.ackedAt.get(port) ?? 0) > 20);
    const acked = new Set(application.acked);
    expect(lacking(await sql(ORDERS)).intersection(acked)).toEqual(new Set());
  });

  test('verify --source compares the old server under load, and a difference is remembered', async () => {
    const verify = () => phxsql('verify', '--source', '--load', '100', '--dir', cluster.dir);
    await sql('CREATE TABLE shop.keyed (id INT PRIMARY KEY)');
    await eventually('the table', () => source.server.query('TABLE shop.keyed'));
    await atOldServer('INSERT INTO shop.keyed VALUES (1)');
    const { code, stdout } = await verify();
    expect([code, stdout.match(/The copy of .*/g)], stdout).toEqual([
      1,
      ['The copy of shop.keyed differs: it has 1 extra row at key (1).'],
    ]);
    expect(await cluster.refused('swap')).toContain('verify --source');
    await sql(...rebuilt('keyed', 'id INT PRIMARY KEY'));
    expect(await verify()).toMatchObject({ code: 0, stdout: expect.not.stringContaining('warning') });
  });

  test('a MEMORY table is InnoDB on the old server too, and another engine there refuses the swap', async () => {
    await sql(
      "SET sql_mode = ''",
      'CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE=MEMORY',
      'CREATE TABLE shop.archive (id INT PRIMARY KEY) ENGINE=MyISAM',
      'INSERT INTO shop.cache VALUES (1), (2)',
      'INSERT INTO shop.archive VALUES (3)',
    );
    await eventually('the rows', async () => (await source.server.query('TABLE shop.archive')).length === 1);
    await source.server.stop();
    await source.start([...SETTINGS, '--super-read-only=ON']);
    await expect.poll(async () => (await statusOf(cluster)).wayBack?.state).toBe('following');
    expect(await source.server.query('TABLE shop.cache')).toHaveLength(2);
    await atOldServer('ALTER TABLE shop.cache ENGINE=MEMORY');
    const refusal = await eventually(
      'the proof',
      async () => /.*not proved.*/s.exec(await cluster.refused('swap'))?.[0],
    );
    expect(refusal.match(/(?<= {2}- ).*(?=\. Fix)/g), refusal).toEqual([
      'the table `shop`.`cache` has the engine InnoDB on the cluster, but MEMORY on the old server',
    ]);
    await sql(...rebuilt('cache', 'id INT PRIMARY KEY'));
    expect(await cluster.cli(['swap'])).toContain('takes the writes now');
    await application.stop();
    expect(lacking(await source.server.query(ORDERS))).toEqual(new Set());
    expect(await source.server.query('TABLE shop.cache UNION TABLE shop.archive')).toHaveLength(3);
  });
});
