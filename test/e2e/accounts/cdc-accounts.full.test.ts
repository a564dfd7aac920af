/**
 * `phxsql account cdc`. The cluster starts with partial_revokes ON, as one of the first release does, and is then
 * switched to the mode of new clusters.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CDC_ROLE, MAY_READ_LOG_SQL } from '../../../base/accounts.ts';
import { addressText } from '../../../base/text/wording.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { encodeBinlogDumpGtid } from '../../../mysql/protocol/command.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { FULL } from '../../support/tier.ts';

const PASSWORD = "it's a \\ password";

describe.runIf(FULL)('CDC accounts', () => {
  let cluster: TestCluster;
  let rw: HostPort;
  let password: readonly string[];
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[server]\npartial_revokes = true\n' });
    rw = (await cluster.master()).rw;
    const tables = ['my_db', 'myxdb'].map((db) => `CREATE DATABASE ${db}; CREATE TABLE ${db}.t (id INT PRIMARY KEY);`);
    await cluster.sql(rw, `${tables.join('')} CREATE USER app IDENTIFIED BY ?`, [PASSWORD]);
    writeFileSync(join(cluster.dir, 'given'), `${PASSWORD}\n`, { mode: 0o600 });
    password = ['--password-file', join(cluster.dir, 'given')];
  });
  afterAll(() => cluster?.destroy());

  const listed = async (): Promise<unknown> =>
    JSON.parse(await cluster.cli(['account', 'cdc', 'list', '--json'])).accounts;

  /** Returns the first value of the statement's result, or MySQL's error number. */
  async function as(user: string, sql: string, at = rw): Promise<unknown> {
    const connection = await cluster.connect(at, undefined, { user, password: PASSWORD });
    return connection
      .query({ sql, rowsAsArray: true })
      .then(
        ([rows]) => (rows as unknown[][])[0]?.[0],
        ({ errno }: { errno: number }) => errno,
      )
      .finally(() => connection.destroy());
  }

  async function expectReadsOnlyMyDb(user: string): Promise<void> {
    for (const { mysql } of (await cluster.status()).nodes) {
      expect(await as(user, MAY_READ_LOG_SQL, mysql)).toBe(1);
      expect(await as(user, 'SELECT COUNT(*) FROM my_db.t', mysql)).toBe(0);
      expect(await as(user, 'SELECT COUNT(*) FROM myxdb.t', mysql)).toBe(1142);
    }
    expect(await as(user, 'INSERT INTO my_db.t VALUES (1)')).toBe(1142);
    expect(await as(user, 'LOCK TABLES my_db.t READ')).toBe(1044);
    expect(await as(user, 'FLUSH TABLES WITH READ LOCK')).toBe(1227);
  }

  test('an account reads the tables of its databases on every node, and can neither write nor lock', async () => {
    const said = await cluster.cli(['account', 'cdc', 'add', 'old', ...password, '--databases', 'my_db', '--json']);
    const dump = (await cluster.status()).nodes.map((node) => addressText(node.dump));
    expect(JSON.parse(said)).toEqual({ name: 'old', databases: ['my_db'], holdsLog: false, dump });
    await expectReadsOnlyMyDb('old');
    expect(await listed()).toEqual([{ name: 'old', host: '%', databases: ['my_db'], holdsLog: false, connections: 0 }]);
  });

  test('no mysqld serves it a binlog, and root cannot allow that', async () => {
    for (const { mysql } of (await cluster.status()).nodes) {
      // The first login fills the server's password cache, which the raw client needs.
      await as('old', 'SELECT 1', mysql);
      const client = await RawMysql.open(mysql, 'old', PASSWORD);
      const gtidSet = GtidSet.EMPTY.encode();
      client.send(encodeBinlogDumpGtid({ flags: 0, serverId: 77, file: '', position: 4, gtidSet }));
      expect(parseErr(await client.next()).errno).toBe(1227);
      client.close();
    }
    for (const to of ['old', CDC_ROLE])
      await expect(cluster.sql(rw, `GRANT REPLICATION SLAVE ON *.* TO ${to}`)).rejects.toThrow(/denied/);
    await cluster.cli(['account', 'cdc', 'remove', 'old']);
    await expect(as('old', 'SELECT 1')).rejects.toMatchObject({ errno: 1045 });
  });

  test('with partial_revokes OFF, an underscore in --databases is still no wildcard', async () => {
    await cluster.cli(['account', 'wildcards', 'enable', '--yes']);
    await cluster.cli(['account', 'cdc', 'add', 'some', ...password, '--databases', 'my_db,later']);
    await cluster.cli(['account', 'cdc', 'add', 'every', ...password, '--hold-log']);
    await expect.poll(() => expectReadsOnlyMyDb('some').then(() => true)).toBe(true);
    expect(await as('every', 'SELECT COUNT(*) FROM myxdb.t')).toBe(0);
    expect(await listed()).toMatchObject([
      { name: 'every', databases: null, holdsLog: true },
      { name: 'some', databases: ['later', 'my_db'], holdsLog: false },
    ]);
    const doctor = await cluster.output('doctor');
    expect(doctor).not.toMatch(/'(some|every|phxsql_cdc)'/);
  });

  test('a hold is added and released, and ends with its account even if that was dropped with SQL', async () => {
    await cluster.cli(['account', 'cdc', 'hold', 'some']);
    await cluster.cli(['account', 'cdc', 'release', 'every']);
    expect(await listed()).toMatchObject([{ holdsLog: false }, { holdsLog: true }]);
    await cluster.sql(rw, 'DROP USER `some`');
    await cluster.cli(['account', 'cdc', 'remove', 'some']);
    expect(await cluster.status()).toMatchObject({ holds: [] });
  });

  test('root can grant the role to another account, which cannot grant it to itself and is not dropped by remove', async () => {
    expect(await as('app', `GRANT ${CDC_ROLE} TO app`)).toBe(1227);
    expect(await as('app', MAY_READ_LOG_SQL)).toBe(0);
    await cluster.sql(rw, `GRANT ${CDC_ROLE} TO app`);
    expect(await as('app', MAY_READ_LOG_SQL)).toBe(1);
    expect(JSON.parse(await cluster.cli(['account', 'cdc', 'remove', 'app', '--json'])).dropped).toBe(false);
    expect(await as('app', MAY_READ_LOG_SQL)).toBe(0);
  });

  test('bad input is refused, and changes nothing', async () => {
    const refused = (...args: string[]): Promise<string> => cluster.refused('account', 'cdc', ...args);
    expect(await refused('add', 'phxsql_repl', ...password)).toContain('is reserved');
    expect(await refused('add', "a'b", ...password)).toContain('1 to 32 letters');
    expect(await refused('add', 'app', ...password)).toContain('an account of that name exists');
    expect(await refused('add', 'x', ...password, '--databases', 'a,,b')).toContain('is not the name of a database');
    // The escaped name is too long for MySQL, so the GRANT fails after the account was created.
    expect(await refused('add', 'x', ...password, '--databases', '_'.repeat(40))).toContain('is too long');
    expect(await refused('remove', 'root')).toContain('There is no CDC account named root');
    expect(await refused('hold', 'app')).toContain('There is no CDC account named app');
    expect(await refused('release', 'every')).toContain('The log is not held for every');
    expect(await cluster.cli(['account', 'cdc', 'list'])).toMatch(/^.*connections\n +every +all +no +0\n$/);
  });
});
