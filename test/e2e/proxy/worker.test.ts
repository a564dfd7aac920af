// Tests the read-write and read-only ports in front of a real mysqld.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { hasProgram } from '../../support/tier.ts';
import { TestWorker, until } from '../../unit/proxy/fakes.ts';

const CLI = 'mysql';
const account = { user: 'app', password: 'app password' };
const run = promisify(execFile);

/** Tests the relay with real clients in front of a real mysqld. */
describe('a proxy worker in front of a real mysqld', () => {
  let server: TestMysqld;

  beforeAll(async () => {
    server = await startTestMysqld({ name: 'proxied' });
    // This server has no replica, so nothing acknowledges its commits.
    await server.query('SET GLOBAL rpl_semi_sync_source_enabled=OFF');
    await server.query('SET GLOBAL super_read_only=0; SET GLOBAL read_only=0; SET GLOBAL offline_mode=0');
    await server.query(`CREATE USER app@'%' IDENTIFIED BY '${account.password}'; GRANT ALL ON d.* TO app@'%'`);
    await server.query('CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v LONGTEXT)');
  });
  afterAll(() => server?.[Symbol.asyncDispose]());

  const dial = (port: number) => createConnection({ host: '127.0.0.1', port, database: 'd', ...account });
  const cli = async (port: number, sql: string): Promise<string> => {
    const args = [
      '--no-defaults',
      '-h127.0.0.1',
      `-P${port}`,
      `-u${account.user}`,
      `-p${account.password}`,
      '-N',
      '-e',
      sql,
    ];
    return run(CLI, args).then(
      (done) => done.stdout,
      (failed: { stderr: string }) => `failed: ${failed.stderr}`,
    );
  };

  it('passes a login, text and prepared statements, large rows and transactions', async () => {
    await using proxy = await TestWorker.start();
    proxy.master(1, server.port, 1);
    const connection = await dial(proxy.worker.ports.rw);
    await connection.beginTransaction();
    await connection.execute('INSERT INTO t (v) VALUES (?), (?)', ['a', 'b'.repeat(3_000_000)]);
    await connection.commit();
    const [rows] = await connection.query('SELECT v FROM t ORDER BY id');
    expect((rows as { v: string }[]).map((row) => row.v.length)).toEqual([1, 3_000_000]);
    await connection.end();
    await until(() => proxy.worker.stats.rw.connections === 0, 'the session to end');
  });

  it('tells mysql2 and the mysql client why there is no master', async () => {
    await using proxy = await TestWorker.start({ writeWaitMs: 200, readWaitMs: 200 });
    proxy.fenced(3);
    const { rw, ro } = proxy.worker.ports;
    await expect(dial(rw)).rejects.toMatchObject({
      errno: 1053,
      message: expect.stringContaining('phxsql: no master within') as string,
    });
    await expect(dial(ro)).rejects.toMatchObject({
      errno: 1053,
      message: expect.stringContaining('phxsql: no healthy replica within') as string,
    });
    if (hasProgram(CLI)) expect(await cli(rw, 'SELECT 1')).toContain('epoch 3 is fenced; waiting for an election');
  });

  it('an idle session gets an error that says why it ends, and one inside a statement loses its connection', async () => {
    await using proxy = await TestWorker.start();
    proxy.master(1, server.port, 4);
    const idle = await dial(proxy.worker.ports.rw);
    const heard = new Promise<Error>((resolve) => idle.on('error', resolve));
    await idle.query('SELECT 1');
    const busy = await dial(proxy.worker.ports.rw);
    busy.on('error', () => {});
    const answer = busy.query('SELECT SLEEP(20)').then(
      () => 'a result',
      (error: { code: string }) => error.code,
    );
    await until(() => proxy.worker.stats.rw.sessions[1] === 2, 'two sessions');
    const running = "SELECT COUNT(*) AS n FROM performance_schema.processlist WHERE info = 'SELECT SLEEP(20)'";
    for (let n = 0; n !== 1;) n = Number((await server.query<{ n: number }>(running))[0]?.n);
    proxy.fenced(4);
    expect((await heard).message).toContain('phxsql: session closed: node 1 is no longer master');
    expect(await answer).toBe('PROTOCOL_CONNECTION_LOST');
  });

  it('when mysqld is killed, idle sessions get the reason whatever they did before, and others lose their connection', async () => {
    await using mortal = await startTestMysqld({ name: 'mortal' });
    await mortal.query('SET GLOBAL rpl_semi_sync_source_enabled=OFF');
    await mortal.query('SET GLOBAL super_read_only=0; SET GLOBAL read_only=0; SET GLOBAL offline_mode=0');
    await mortal.query(`CREATE USER app@'%' IDENTIFIED BY '${account.password}'; GRANT ALL ON d.* TO app@'%'`);
    await mortal.query('CREATE DATABASE d');
    await using proxy = await TestWorker.start();
    proxy.master(1, mortal.port, 4);
    const before: readonly ((connection: Connection) => Promise<unknown>)[] = [
      async () => {},
      (idle) => idle.query('SELECT 1 AS a, NULL AS b UNION SELECT 2, 3'),
      (idle) => idle.execute('SELECT ? AS a', [1]),
      (idle) => idle.query('NONSENSE').catch(() => {}),
      (idle) => idle.query('CREATE TABLE t (id INT PRIMARY KEY)'),
      (idle) => idle.changeUser({ database: 'd' }),
    ];
    const heard: Promise<Error>[] = [];
    for (const did of before) {
      const idle = await dial(proxy.worker.ports.rw);
      heard.push(new Promise((resolve) => idle.on('error', resolve)));
      await did(idle);
    }
    const busy = await dial(proxy.worker.ports.rw);
    busy.on('error', () => {});
    const answer = busy.query('SELECT SLEEP(20)').catch((error: { code: string }) => error.code);
    const running = "SELECT COUNT(*) AS n FROM performance_schema.processlist WHERE info = 'SELECT SLEEP(20)'";
    for (let n = 0; n !== 1;) n = Number((await mortal.query<{ n: number }>(running))[0]?.n);
    await mortal.kill9();
    for (const error of await Promise.all(heard)) {
      expect(error).toMatchObject({
        code: 1053,
        message: expect.stringContaining('phxsql: session closed: mysqld of node 1 is gone') as string,
      });
    }
    expect(await answer).toBe('PROTOCOL_CONNECTION_LOST');
  });

  it.runIf(hasProgram(CLI))('serves the mysql client on both ports', async () => {
    await using proxy = await TestWorker.start();
    proxy.master(1, server.port, 1);
    proxy.replicas({ node: 1, port: server.port, local: true });
    proxy.set({ elected: 0 });
    // Over TLS, which the proxy does not look into.
    expect(await cli(proxy.worker.ports.ro, 'SELECT 6*7')).toBe('42\n');
    expect(await cli(proxy.worker.ports.rw, 'SELECT 6*7')).toBe('42\n');
  });
});
