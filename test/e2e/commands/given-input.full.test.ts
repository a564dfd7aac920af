/** Commands use what they are given, or say why they do not. One node of MySQL 8.4 serves all tests, in their order. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { initStandby, phxsql, type Ran, StockSource, secretFile } from '../standby/site.ts';

describe.runIf(FULL && noOtherMysql() === '')('what a command is given', () => {
  const newest = testMysqlInstall();
  let home = '';
  let source: StockSource;
  let cluster: TestCluster;

  const run = (...args: string[]): Promise<Ran> => phxsql(...args, '--dir', cluster.dir);
  const sql = async (text: string) => cluster.sql((await cluster.master()).rw, text);

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-given-'));
    const install = await otherMysql('8.4.2');
    vi.stubEnv('PHXSQL_MYSQLD', install.root);
    source = await StockSource.make(home, install);
    await source.start();
    await source.populate();
    await source.allowFollowing();
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await source?.server.kill();
    await cluster?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  test("init --follow takes the old server's my.cnf", async () => {
    const file = secretFile(home, 'my.cnf', '[mysqld]\ndatadir = /nowhere\nserver-id = 7\nmax-connections = 321');
    cluster = await initStandby(join(home, 'standby'), source.url, source.passwordFile, '--settings', file);
    await cluster.resume();
    await cluster.cli(['promote', '--stop-source-writes']);
    expect(await sql('SELECT @@max_connections AS n')).toEqual([{ n: 321 }]);
  });

  test('import --dry-run names a wrong password, and flags that the dump does not need', async () => {
    const dump = secretFile(home, 'dump.sql', 'USE shop; CREATE TABLE t (a CHAR(1) COLLATE latin1_bin);');
    const check = ['import', dump, '--dry-run', '--force'];
    expect(await run(...check, '--password-file', secretFile(home, 'wrong', 'wrong'))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('Access denied'),
    });
    const used = ['--collation', 'latin1_bin=ascii_bin'];
    const { code, stderr } = await run(...check, ...used, '--collation', 'a=b', '--database', 'other');
    expect([code, stderr.match(/(?<=warning: ).*(?= has no effect)/g)]).toEqual([0, ['--database', '--collation a=b']]);
    expect((await run(...check, ...used, '--database', 'shop')).stderr).toBe('');
  });

  test.each([
    ['events --node 9', 'warning: the cluster has no node 9'],
    ['log level info --process mysqld', 'warning: no log level changes'],
    ['member add 1 --election never', 'warning: --election has no effect'],
    ['ca rotate --finish', 'warning: --finish has no effect'],
  ])('phxsql %s succeeds with a warning', async (line, warning) => {
    expect(await run(...line.split(' '))).toMatchObject({ code: 0, stderr: expect.stringContaining(warning) });
  });

  test('upgrade check names the objects even if the new mysqld does not start', async () => {
    await sql(`USE shop;
      CREATE TABLE hashed (id INT PRIMARY KEY, h CHAR(32) AS (MD5(id)) STORED);
      CREATE TABLE checked (id INT PRIMARY KEY, CHECK (SHA1(id) <> ''));
      CREATE TABLE parted (id INT PRIMARY KEY, h CHAR(32) AS (MD5(id))) PARTITION BY HASH (id) PARTITIONS 2;
      CREATE VIEW hashes AS SELECT MD5(n) AS h FROM orders;
      CREATE PROCEDURE lend() SELECT 1 AS library;
      CREATE TRIGGER noted BEFORE INSERT ON orders FOR EACH ROW SET @a = (SELECT 1 AS library)`);
    const { code, stdout } = await run('upgrade', 'check', '--mysqld', newest.root ?? newest.command.join(''));
    expect(code).toBe(1);
    expect(stdout).toMatch(/mysqld does not start.*may be incomplete/s);
    const names = stdout.match(/(?<=^error: The \w+ shop\.)\w+/gm)?.sort();
    expect(names).toEqual(['checked', 'hashed', 'hashes', 'lend', 'noted', 'parted']);
  });
});
