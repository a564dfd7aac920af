/** A cluster with settings that are fixed in its data is backed up to S3, and restored with --config to a point in time. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { downloadBackup, openBackup } from '../../../backup/download.ts';
import type { Manifest } from '../../../backup/manifest.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { uploadBackup } from '../../../backup/upload.ts';
import { nodeAt } from '../../../cli/local/cluster-dir.ts';
import { TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { type S3Server, startS3Server } from '../../support/s3-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { json, PROGRAM, phxsql } from './commands.ts';

const EXPRESSION_SETTINGS =
  'default_week_format = 3\ndiv_precision_increment = 8\ninnodb_default_row_format = "compact"\n';

describe.runIf(FULL)('a backup in S3', () => {
  let server: S3Server;
  let work: string;
  let url: string;
  let manifest: Manifest;
  let stopAt: string;

  beforeAll(async () => {
    work = mkdtempSync(join(tmpdir(), 'phx-backup-'));
    server = await startS3Server();
    url = server.url('prod');
    await using cluster = await TestCluster.start({
      config: `[mysqld]\nlower_case_table_names = 1\ninnodb_ft_min_token_size = 1\n${EXPRESSION_SETTINGS}`,
    });
    const { rw } = await cluster.master();
    const insert = (id: number): string => `INSERT INTO shop.orders VALUES (${id}, ${id})`;
    await cluster.sql(
      rw,
      `CREATE DATABASE Shop; CREATE TABLE Shop.Orders (id INT PRIMARY KEY, k INT, KEY (k)); ${insert(1)}`,
    );
    await cluster.sql(rw, 'CREATE TABLE shop.notes (id INT PRIMARY KEY, body TEXT, FULLTEXT (body))');
    await cluster.converged();
    manifest = await json<Manifest>(
      'backup',
      'create',
      '--to',
      url,
      '--dir',
      cluster.dir,
      '--max-bandwidth',
      '200MB/s',
    );
    await cluster.sql(rw, insert(2));
    const stopMs = Date.now() + 1;
    stopAt = new Date(stopMs).toISOString().replace('T', ' ').replace('Z', '');
    await eventually('a later time', () => Date.now() > stopMs + 1);
    await cluster.sql(rw, insert(3));
    await cluster.sql(rw, "INSERT INTO shop.notes VALUES (1, 'vitamin c'), (2, 'vitamin d')");
    await cluster.sql(
      rw,
      `CREATE TABLE shop.days (d DATE PRIMARY KEY); INSERT INTO shop.days VALUES ('2021-01-01');
       ALTER TABLE shop.days ADD week INT AS (WEEK(d)) STORED, ADD third CHAR(20) AS (DAY(d) / 3) STORED;
       CREATE VIEW shop.hashed AS SELECT MD5(d) AS hash FROM shop.days`,
    );
    await cluster.cli(['backup', 'archive', '--to', url]);
  });
  afterAll(async () => {
    await server?.[Symbol.asyncDispose]();
    rmSync(work, { recursive: true, force: true });
  });

  it('is restored into the data directory of a configured node, up to a time', async () => {
    const dataDir = join(work, 'data');
    await json('init', '--hosts', '127.0.0.1', '--out', join(work, 'new'), '--data-dir', dataDir);
    const file = join(work, 'new', 'node-1', 'node.toml');
    const [node, other] = [1, 2].map((id) => nodeAt(id, TestCluster.nextOffset()));
    const written = parse(readFileSync(file, 'utf8'));
    const restoreWith = (settings: object): ReturnType<typeof phxsql> => {
      writeFileSync(file, stringify({ ...written, listen: '127.0.0.1', nodes: [node], ...settings }));
      return phxsql('restore', '--from', url, '--config', file, '--to-time', stopAt);
    };
    expect((await restoreWith({ nodes: [node, other] })).stderr).toContain('lists other nodes');
    expect((await restoreWith({})).stderr).toContain('Set lower_case_table_names = "1" for every node.');
    expect(existsSync(dataDir)).toBe(false);
    const names = { lower_case_table_names: 1 };
    expect((await restoreWith({ mysqld: names })).stderr).toContain('div_precision_increment = "8"');
    const fitting = { mysqld: { ...names, innodb_ft_min_token_size: 1, ...parse(EXPRESSION_SETTINGS) } };
    const { code, stderr } = await restoreWith(fitting);
    expect(code, stderr).toBe(0);
    expect(stderr).toContain('UTC');
    expect((await restoreWith(fitting)).stderr).toContain('A restore never overwrites data.');

    const running = spawn(process.execPath, [PROGRAM, 'node', '--config', file], { stdio: 'ignore' });
    const ended = once(running, 'exit');
    onTestFinished(async () => void (running.kill('SIGTERM') && (await ended)));
    const password = readFileSync(join(work, 'new', 'node-1', 'root.password'), 'utf8').trim();
    const login = { host: '127.0.0.1', port: node?.rw ?? 0, user: 'root', password };
    const session = await eventually('the restored node serves', () => createConnection(login), { everyMs: 250 });
    await session.query('INSERT INTO SHOP.ORDERS VALUES (4, 4)');
    expect((await session.query('SELECT id FROM shop.orders ORDER BY id'))[0]).toEqual([
      { id: 1 },
      { id: 2 },
      { id: 4 },
    ]);
    session.destroy();
    // A cluster of one node has no replica, so its master is copied.
    const again = await phxsql('backup', 'create', '--to', server.url('restored'), '--config', file);
    expect(again.stderr).toMatch(/the master, because no replica can serve.*is complete in s3:\/\/backups\/restored/s);
  });

  it('gives a cluster on this machine the settings that its data needs', async () => {
    const [dir, offset] = [join(work, 'local'), TestCluster.nextOffset()];
    const settings = join(work, 'settings.toml');
    writeFileSync(settings, '[mysqld]\ninnodb_ft_min_token_size = 1\n');
    await json('restore', '--from', url, '--dir', dir, '--port-offset', String(offset), '--settings', settings);
    await using cluster = TestCluster.at(dir, offset);
    await cluster.resume();
    expect(await cluster.adminQuery(1, 'SELECT COUNT(*) AS n FROM SHOP.ORDERS')).toEqual([{ n: 3 }]);
    expect(manifest.fullText?.innodb_ft_min_token_size).toBe('1');
    expect(await cluster.adminQuery(1, "SELECT id FROM shop.notes WHERE MATCH (body) AGAINST ('c')")).toEqual([
      { id: 1 },
    ]);
    expect(await cluster.adminQuery(1, "SELECT user FROM mysql.user WHERE user = 'phxsql_offline'")).toEqual([]);
    // The archived DDL was replayed under the old cluster's settings and with its components.
    const days = `SELECT week, third, (SELECT LENGTH(hash) FROM shop.hashed) AS hashed,
      (SELECT ROW_FORMAT FROM information_schema.TABLES WHERE TABLE_NAME = 'days') AS format FROM shop.days`;
    expect(await cluster.adminQuery(1, days)).toEqual([
      { week: 53, third: '0.33333333', hashed: 32, format: 'Compact' },
    ]);
  });

  it('fails verification if a table was damaged before it was stored', async () => {
    const source = await openTarget(url);
    const datadir = join(work, 'rotten');
    await downloadBackup(await openBackup(source, null, manifest), datadir);
    source.close();
    {
      // Page 5 is the root of the secondary index.
      await using table = await open(join(datadir, 'shop', 'orders.ibd'), 'r+');
      await table.write('rot', 5 * 16_384 + 1000);
    }
    const target = await openTarget(join(work, 'rotten-target'));
    await uploadBackup({ target, key: null, datadir, facts: manifest });
    const { code, stdout, stderr } = await phxsql('backup', 'verify', '--from', target.url, '--scratch', work);
    expect([code, stdout], stderr).toEqual([1, expect.stringMatching(/1 table is damaged:\n {2}`shop`.`orders`/)]);
  });
});
