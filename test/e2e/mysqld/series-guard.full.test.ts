// Tests the trial that a node makes before a newer MySQL series upgrades its data. The tests depend on their order.

import { globSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { noteUpgradeCheck, requireSafeUpgrade } from '../../../config/install/series-guard.ts';
import { seriesOf } from '../../../mysql/series.ts';
import { seriesOfFile } from '../../../mysqld/host/files/file-header.ts';
import { NO_SERVER_SETTINGS } from '../../../mysqld/objects/server-objects.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';

describe.runIf(noOtherMysql() === '')('data of MySQL 8.4 under the default MySQL', () => {
  const newest = testMysqlInstall();
  const dataDir = mkdtempSync(join(tmpdir(), 'phx-series-'));
  let old: PlainServer;

  function guard(checksUpgrade = true) {
    const config = { dataDir, mysqld: {}, server: NO_SERVER_SETTINGS, checksUpgrade };
    return requireSafeUpgrade(config, newest, silentLogger);
  }
  async function change(...statements: string[]) {
    noteUpgradeCheck(dataDir, newest.version, false);
    await old.start([]);
    await old.query(...statements);
    await old.stop();
  }
  const files = () => globSync(`${old.datadir}/**`).map((file) => [file, statSync(file).mtimeMs]);

  beforeAll(async () => {
    old = await PlainServer.make(dataDir, await otherMysql('8.4.2'));
    symlinkSync(old.datadir, join(dataDir, 'mysql'));
    mkdirSync(join(dataDir, 'run'));
    await change(
      'CREATE DATABASE shop',
      'USE shop',
      'CREATE TABLESPACE common',
      "CREATE UNDO TABLESPACE more ADD DATAFILE 'more.ibu'",
      'CREATE TABLE plain (id INT AUTO_INCREMENT PRIMARY KEY, t TEXT, FULLTEXT (t))',
      'CREATE TABLE child (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES plain (id)) TABLESPACE common',
      'CREATE TABLE parts (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2',
      'CREATE VIEW hashes AS SELECT MD5(t) AS h FROM plain',
      'CREATE TRIGGER fill BEFORE INSERT ON plain FOR EACH ROW SET NEW.t = MD5(NEW.t)',
      'CREATE PROCEDURE listing() SELECT * FROM plain',
      "INSERT INTO plain (t) VALUES ('one'), ('two')",
      'DELETE FROM plain WHERE id = 1',
      'CREATE TABLE hashed (id INT PRIMARY KEY, h CHAR(32) AS (MD5(id)) STORED)',
    );
  });
  afterAll(async () => {
    await old?.kill();
    rmSync(dataDir, { recursive: true, force: true });
  });

  test('is refused for the table that would become unreadable, and stays untouched', async () => {
    const before = files();
    await expect(guard()).rejects.toThrow(/1 object would become unreadable: table shop.hashed /);
    expect(files()).toEqual(before);
    expect(readdirSync(join(dataDir, 'tmp'))).toEqual([]);
  });

  test('is not tried with the setting, or after a check that has passed', async () => {
    await expect(guard(false)).resolves.toBeUndefined();
    noteUpgradeCheck(dataDir, newest.version, true);
    await expect(guard()).resolves.toBeUndefined();
  });

  test('is refused if mysqld would not finish the upgrade', async () => {
    await change('DROP TABLE shop.hashed', 'CREATE TABLE shop.indexed (id INT PRIMARY KEY, KEY ((SHA1(id))))');
    await expect(guard()).rejects.toThrow(/a trial on a copy of its definitions failed.*shop\/indexed/);
  });

  test('passes once those tables are gone', async () => {
    await change('DROP TABLE shop.indexed');
    await expect(guard()).resolves.toBeUndefined();
  });

  test('is not tried if the copy would lead mysqld to a real file', async () => {
    await change(`CREATE TABLESPACE absolute ADD DATAFILE '${old.datadir}/absolute.ibd'`);
    await expect(guard()).rejects.toThrow('absolute.ibd was created with an absolute path');
  });

  test('states the new series after its upgrade, even if mysqld then crashes', async () => {
    const upgraded = PlainServer.at(dataDir);
    await upgraded.start([]);
    await upgraded.kill();
    expect(seriesOfFile(join(old.datadir, 'mysql.ibd'))).toBe(seriesOf(newest.version));
  });
});
