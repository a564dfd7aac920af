// Tests the statement-aware port in front of two real mysqlds.

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import type { RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SplitSettings } from '../../../proxy/split/split-port.ts';
import type { TestMysqld } from '../../support/mysqld.ts';
import { hasProgram } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { type TestWorker, until } from '../../unit/proxy/fakes.ts';
import { account, dial, TwoServers, who } from './two-servers.ts';

const run = promisify(execFile);
const CLI = 'mysql';

describe('the statement-aware port in front of two mysqlds', () => {
  let servers: TwoServers;
  const start = (change: Partial<SplitSettings> = {}): Promise<TestWorker> => servers.proxy(change);

  beforeAll(async () => {
    servers = await TwoServers.start();
  });
  afterAll(() => servers?.[Symbol.asyncDispose]());

  it.each([
    ['in the clear', {}],
    ['over TLS', { ssl: { rejectUnauthorized: false } }],
  ])('a client logs in %s repeatedly, and gets an error for a wrong password', async (_, options) => {
    await using proxy = await start();
    for (let i = 0; i < 3; i += 1) {
      const connection = await dial(proxy, options);
      expect(await who(connection)).toBe('slave');
      await connection.end();
    }
    await expect(dial(proxy, { ...options, password: 'wrong' })).rejects.toMatchObject({ errno: 1045 });
    await expect(dial(proxy, { ...options, password: '' })).rejects.toMatchObject({ errno: 1045 });
    await expect(dial(proxy, { ...options, database: 'nowhere' })).rejects.toMatchObject({ errno: 1049 });
    await until(() => proxy.worker.stats.split?.connections === 0, 'all to be gone');
  });

  it('it uses TLS to servers on other hosts, and each session has its database there', async () => {
    await using proxy = await start();
    // This address belongs to this machine, but is not a loopback address.
    const far = { host: '0.0.0.0' };
    proxy.set({
      master: { node: 1, port: servers.master.port, ...far },
      replicas: [{ node: 2, port: servers.replica.port, lagMs: 0, local: false, ...far }],
    });
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('slave');
    expect(await who(connection, 'SELECT name FROM who FOR UPDATE')).toBe('master');
    const cipher =
      "SELECT VARIABLE_VALUE AS name FROM performance_schema.session_status WHERE VARIABLE_NAME = 'Ssl_cipher'";
    expect(await who(connection, cipher)).toMatch(/AES|CHACHA/);
    await connection.end();
  });

  it('sends reads to the replica, the rest to the master', async () => {
    await using proxy = await start();
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('slave');
    expect(await who(connection, 'SELECT name FROM who FOR UPDATE')).toBe('master');
    expect(await who(connection, '/*phxsql:master*/ SELECT name FROM who')).toBe('master');
    await connection.beginTransaction();
    expect(await who(connection)).toBe('master');
    await connection.rollback();
    expect(await who(connection)).toBe('slave');
    await connection.query('SET autocommit=0');
    expect(await who(connection)).toBe('master');
    await connection.query('SET autocommit=1');
    expect(await who(connection)).toBe('slave');
    await connection.query("SET SESSION time_zone='+03:00'");
    const [zone] = await connection.query<RowDataPacket[]>(
      "SELECT FROM_UNIXTIME(0) = '1970-01-01 03:00:00' AS name FROM who",
    );
    expect(zone[0]?.['name']).toBe(1);
    expect(await who(connection)).toBe('slave');
    await connection.query('USE e');
    await expect(who(connection)).rejects.toMatchObject({ errno: 1146 });
    expect(await who(connection, 'SELECT name FROM d.who')).toBe('slave');
    await connection.changeUser({ database: 'd' });
    expect(await who(connection)).toBe('slave');
    await connection.query('SET @a = 1');
    expect(await who(connection)).toBe('slave');
    expect(await who(connection, 'SELECT name FROM who WHERE @a = 1')).toBe('master');
    await connection.query('CREATE TEMPORARY TABLE x (a INT)');
    expect(await who(connection)).toBe('master');
    await connection.query('DROP TEMPORARY TABLE x');
    expect(await who(connection)).toBe('master');
    await (connection as unknown as { reset(): Promise<void> }).reset();
    expect(await who(connection)).toBe('slave');
    await connection.end();
  });

  it('each session has the autocommit that its client set, although the servers begin with it off', async () => {
    const begin = async (autocommit: number): Promise<void> => {
      for (const server of [servers.master, servers.replica]) await server.query(`SET GLOBAL autocommit=${autocommit}`);
    };
    await using proxy = await start();
    try {
      await begin(0);
      const connection = await dial(proxy);
      // A replica would keep showing its first snapshot.
      expect(await who(connection)).toBe('master');
      await connection.query('SET autocommit=1');
      expect(await who(connection)).toBe('slave');
      expect(await who(connection, '/*phxsql:slave*/ SELECT @@autocommit AS name FROM who')).toBe('1');
      await connection.end();
    } finally {
      await begin(1);
    }
  });

  it('a session reads its own writes, because a replica that has not executed them gets no read', async () => {
    await using proxy = await start();
    const [writer, other] = [await dial(proxy), await dial(proxy)];
    for (const each of [writer, other]) expect(await who(each)).toBe('slave');
    await writer.query("INSERT INTO t (v) VALUES ('mine')");
    expect(await who(writer)).toBe('master');
    expect(await who(other)).toBe('slave');
    // A read at the master may have seen it too: reads do not go back in time.
    expect(await who(other, '/*phxsql:master*/ SELECT name FROM who')).toBe('master');
    expect(await who(other)).toBe('master');
    await servers.replicate();
    await until(() => proxy.worker.stats.split?.replicaSessions[2] === 2, 'both to have a replica');
    await eventually(
      'the replica again',
      async () => (await who(writer)) === 'slave' && (await who(other)) === 'slave',
    );
    await writer.end();
    await other.end();
  });

  it('warnings and row counts come from where the statement ran', async () => {
    await using proxy = await start();
    const connection = await dial(proxy);
    await connection.query('SELECT name + 1 FROM who');
    const [warnings] = await connection.query<RowDataPacket[]>('SHOW WARNINGS');
    expect(warnings).toHaveLength(1);
    expect(String(warnings[0]?.['Message'])).toContain("'slave'");
    await connection.query('SELECT 1 FROM who UNION ALL SELECT 2 FROM who');
    const [rows] = await connection.query<RowDataPacket[]>('SELECT FOUND_ROWS() AS n');
    expect(rows[0]?.['n']).toBe(2);
    await connection.query('SELECT 1 FROM who UNION ALL SELECT 2 FROM who');
    const [prepared] = await connection.execute<RowDataPacket[]>('SELECT FOUND_ROWS() AS n');
    expect(prepared[0]?.['n']).toBe(2);
    await connection.query("INSERT INTO t (v) VALUES ('x')");
    const [ids] = await connection.query<RowDataPacket[]>('SELECT LAST_INSERT_ID() AS id, ROW_COUNT() AS n');
    expect(ids[0]?.['id']).toBeGreaterThan(0);
    await connection.end();
  });

  it('runs prepared statements on either server', async () => {
    await using proxy = await start();
    const connection = await dial(proxy);
    const read = await connection.prepare('SELECT name, ? AS a, ? AS b FROM who');
    const [first] = await read.execute([1, 'x']);
    expect(first).toEqual([{ name: 'slave', a: 1, b: 'x' }]);
    await connection.beginTransaction();
    const [second] = await read.execute([2, 'y']);
    expect(second).toEqual([{ name: 'master', a: 2, b: 'y' }]);
    await connection.commit();
    const [third] = await read.execute([null, 'z']);
    expect(third).toMatchObject([{ name: 'slave', a: null, b: 'z' }]);
    await read.close();
    const [written] = await connection.execute('INSERT INTO t (v) VALUES (?)', ['p'.repeat(100_000)]);
    expect(written).toMatchObject({ affectedRows: 1 });
    await expect(connection.execute('SELECT nothing FROM who')).rejects.toMatchObject({ errno: 1054 });
    await connection.end();
  });

  it('passes rows and parameters of 20 MiB and more', async () => {
    await using proxy = await start();
    const connection = await dial(proxy);
    const value = 'v'.repeat(20 * 1024 * 1024);
    await connection.query('INSERT INTO t (id, v) VALUES (1000, ?)', [value]);
    await connection.execute('INSERT INTO t (id, v) VALUES (1001, ?)', [value]);
    const [rows] = await connection.query<RowDataPacket[]>('/*phxsql:master*/ SELECT v FROM t WHERE id >= 1000');
    expect(rows.map((row) => row['v'] === value)).toEqual([true, true]);
    const [executed] = await connection.execute<RowDataPacket[]>('SELECT v FROM t WHERE id = ? FOR UPDATE', [1000]);
    expect(executed[0]?.['v'] === value).toBe(true);
    await connection.end();
  });

  it('passes several statements, a procedure with results, and LOAD DATA LOCAL', async () => {
    await using proxy = await start();
    const connection = await dial(proxy, { multipleStatements: true });
    const [sets] = await connection.query<RowDataPacket[][]>('SELECT 1 AS a; SELECT name FROM who; SET @x = 3');
    expect(sets.slice(0, 2)).toEqual([[{ a: 1 }], [{ name: 'master' }]]);
    await connection.query('CREATE PROCEDURE p() BEGIN SELECT 1 AS a; SELECT 2 AS b; END');
    const [results] = await connection.query<RowDataPacket[][]>('CALL p()');
    expect(results.slice(0, 2)).toEqual([[{ a: 1 }], [{ b: 2 }]]);
    await connection.query('DROP PROCEDURE p; CREATE TABLE loaded (a INT, b VARCHAR(100))');
    const lines = Array.from({ length: 50_000 }, (_, i) => `${i}\t${'x'.repeat(90)}\n`).join('');
    const [loaded] = await connection.query({
      sql: "LOAD DATA LOCAL INFILE 'lines' INTO TABLE loaded",
      infileStreamFactory: () => Readable.from([Buffer.from(lines)]),
    } as never);
    expect(loaded).toMatchObject({ affectedRows: 50_000 });
    await connection.query('DROP TABLE loaded');
    await connection.end();
  });

  it('supports COM_CHANGE_USER on an open connection', async () => {
    await using proxy = await start();
    await servers.both("CREATE USER IF NOT EXISTS other@'%' IDENTIFIED BY 'o'; GRANT SELECT ON d.* TO other@'%'");
    const connection = await dial(proxy);
    const user = async (): Promise<unknown> =>
      (await connection.query<RowDataPacket[]>('SELECT CURRENT_USER() AS u'))[0][0]?.['u'];
    expect(await user()).toBe('app@%');
    await connection.changeUser({ user: 'other', password: 'o', database: 'd' });
    expect(await user()).toBe('other@%');
    expect(await who(connection)).toBe('slave');
    await expect(connection.query('INSERT INTO t VALUES ()')).rejects.toMatchObject({ errno: 1142 });
    connection.on('error', () => {});
    await expect(connection.changeUser({ user: 'other', password: 'wrong' })).rejects.toMatchObject({ errno: 1045 });
    connection.destroy();
  });

  it.runIf(hasProgram(CLI))('works with the mysql client', async () => {
    await using proxy = await start();
    const args = [
      '--no-defaults',
      '-h127.0.0.1',
      `-P${proxy.worker.ports.split}`,
      `-u${account.user}`,
      `-p${account.password}`,
      'd',
      '-N',
    ];
    const { stdout } = await run(CLI, [
      ...args,
      '-e',
      'SELECT name FROM who; BEGIN; SELECT name FROM who; COMMIT; SHOW TABLES',
    ]);
    expect(stdout.split('\n').slice(0, 2)).toEqual(['slave', 'master']);
    const dir = mkdtempSync(join(tmpdir(), 'phx-split-'));
    try {
      writeFileSync(join(dir, 'lines'), '1\ta\n2\tb\n');
      const load = `LOAD DATA LOCAL INFILE '${join(dir, 'lines')}' INTO TABLE t (id, v); SELECT ROW_COUNT()`;
      const loaded = await run(CLI, [...args, '--local-infile=1', '-e', `DELETE FROM t; ${load}`]);
      expect(loaded.stdout).toContain('2');
    } finally {
      rmSync(dir, { recursive: true });
    }
  });

  it('passes the address of the client to the servers, and applies the access rules', async () => {
    await using proxy = await start({
      access: [
        { user: 'app', allow: ['127.0.0.0/8'], deny: [] },
        { user: '*', allow: ['10.0.0.0/8'], deny: [] },
      ],
    });
    const connection = await dial(proxy);
    const [rows] = await connection.query<RowDataPacket[]>(
      "SELECT ATTR_VALUE AS v FROM performance_schema.session_connect_attrs WHERE PROCESSLIST_ID = CONNECTION_ID() AND ATTR_NAME = 'phxsql_client'",
    );
    expect(String(rows[0]?.['v'])).toMatch(/^127\.0\.0\.1:\d+$/);
    await expect(dial(proxy, { user: 'stranger' })).rejects.toMatchObject({ errno: 1130 });
    await connection.end();
  });

  it('KILL QUERY with the id from the greeting ends that client’s statement, also after a failover', async () => {
    await servers.both(
      "CREATE USER plain@'%' IDENTIFIED BY 'plain password'; GRANT SELECT ON d.* TO plain@'%'", // no other privilege
    );
    await using proxy = await start();
    const plain = { user: 'plain', password: 'plain password' };
    const [victim, other, killer] = [await dial(proxy, plain), await dial(proxy, plain), await dial(proxy, plain)];
    const sleeping = (server: TestMysqld, count: number): Promise<boolean> =>
      eventually(`${count} to sleep`, async () => {
        const mine = "info LIKE 'SELECT SLEEP(20)%' AND user = 'plain'";
        const sql = `SELECT COUNT(*) AS n FROM performance_schema.processlist WHERE ${mine}`;
        return Number((await server.query<{ n: number }>(sql))[0]?.n) === count;
      });
    for (const [epoch, master] of [servers.master, servers.replica].entries()) {
      proxy.master(epoch + 1, master.port, epoch + 1, 3_600_000);
      proxy.replicas();
      // It returns 1 when it is interrupted.
      const rest = other.query<RowDataPacket[]>('SELECT SLEEP(20) AS s');
      const sleep = victim.query<RowDataPacket[]>('SELECT SLEEP(20) AS s');
      await sleeping(master, 2);
      await killer.query(`KILL QUERY ${victim.threadId}`);
      expect((await sleep)[0][0]?.['s']).toBe(1);
      await sleeping(master, 1);
      await killer.query(`KILL QUERY ${other.threadId}`);
      await rest;
    }
    await expect(killer.query('KILL QUERY 4294967295')).rejects.toMatchObject({ errno: 1094 });
    for (const connection of [victim, other, killer]) await connection.end();
  });

  it('limits the statements of a database', async () => {
    await using proxy = await start({ rates: [{ database: 'd', readsPerS: 1, writesPerS: null }] });
    const connection = await dial(proxy);
    await who(connection);
    await expect(who(connection)).rejects.toMatchObject({
      errno: 1226,
      message: expect.stringContaining('reads_per_s') as string,
    });
    await connection.query("INSERT INTO t (v) VALUES ('w')");
    await connection.end();
  });
});
