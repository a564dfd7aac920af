/** Compares a logical copy with a hosted source under load. PHXSQL_COPY_SOURCE names another MySQL for the source. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { probeFolder } from '../../../config/install/mysqld-probe.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { ALL_TYPES } from '../../support/workloads/all-types.ts';
import { WORDINGS } from '../migrate/wordings.ts';
import { phxsql, type Ran, StockSource, untilItHas } from './site.ts';

const GRANTS = 'SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT';
const DIFFERENCE = 'The copy of shop.days differs: column `day` has another value at key (7).';
const TABLE_LOCKS = `SELECT 1 FROM performance_schema.metadata_locks
  WHERE OBJECT_NAME = 'hot' AND LOCK_TYPE IN ('SHARED_READ_ONLY', 'SHARED_NO_READ_WRITE') AND LOCK_STATUS = 'GRANTED'`;

let home = '';
let source: StockSource;
let standby: TestCluster;
let writers: readonly Promise<void>[] = [];
let isWriting = true;

const here = (): string[] => ['--dir', join(home, 'standby')];
const verify = (...more: string[]): Promise<Ran> => phxsql('verify', '--source', ...more, ...here());

/** The transactions overlap, so the table is never without a writer. */
async function write(id: number): Promise<void> {
  const session = await createConnection({ socketPath: source.server.socket, user: 'root', multipleStatements: true });
  const beat = `REPLACE INTO mysql.rds_heartbeat2 VALUES (${id}, RAND())`;
  while (isWriting)
    await session.query(
      `BEGIN; UPDATE shop.hot SET n = n + 1 WHERE id = ${id}; DO SLEEP(RAND() / 10); COMMIT; ${beat}`,
    );
  await session.end();
}

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-verify-source-'));
  const other = process.env['PHXSQL_COPY_SOURCE'];
  source = await StockSource.make(home, other ? await probeFolder(other, 'env') : undefined);
  await source.start();
  await source.populate();
  await source.server.query(...ALL_TYPES);
  await source.server.query('CREATE DATABASE copied CHARSET utf8mb4', 'USE copied', ...WORDINGS);
  await source.server.query(
    `GRANT ${GRANTS} ON *.* TO mover`,
    'CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value DOUBLE)',
    'CREATE TABLE shop.hot (id INT PRIMARY KEY, n INT, KEY ((n + 1)))',
    'INSERT INTO shop.hot VALUES (0, 0), (1, 0), (2, 0), (3, 0)',
    'CREATE TABLE shop.days (id INT PRIMARY KEY, at TIMESTAMP, day DATETIME AS (at) STORED)',
    "SET time_zone = '+05:01'",
    "INSERT INTO shop.days (id, at) VALUES (7, '2020-01-01')",
  );
  writers = [0, 1, 2, 3].map(write);
});
afterAll(async () => {
  isWriting = false;
  await Promise.allSettled(writers);
  await source?.server.kill();
  await standby?.destroy();
  rmSync(home, { recursive: true, force: true });
});

test('A copy that differs fails the command, and the flag accepts it without copying again.', async () => {
  const offset = TestCluster.nextOffset();
  const follow = ['--follow', source.url, '--password-file', source.passwordFile, '--logical'];
  const init = ['init', ...follow, '--port-offset', String(offset), ...here()];
  const failed = await phxsql(...init);
  expect([failed.code, failed.stderr.match(/The copy of .*|.*could not be compared.*/g)]).toEqual([1, [DIFFERENCE]]);
  const accepted = await phxsql(...init, '--accept-differences');
  expect(accepted).toMatchObject({ code: 0, stderr: expect.stringContaining(DIFFERENCE) });
  expect(accepted.stderr).not.toContain('copying');
  standby = TestCluster.at(join(home, 'standby'), offset);
  await standby.resume();
  await untilItHas(standby, await source.executed());
});

test('It finds that difference under writes, and passes when the row is gone.', async () => {
  const { code, stdout, stderr } = await verify('--table', 'shop');
  expect([code, stdout.match(/The copy of .*/g)], stderr).toEqual([1, [DIFFERENCE]]);
  expect(stderr).toContain('gets LOCK TABLES');
  await source.server.query(
    'TRUNCATE shop.days',
    'CREATE DATABASE applied CHARSET utf8mb4',
    'USE applied',
    ...WORDINGS,
  );
  const passed = await verify(source.url, '--password-file', source.passwordFile, '--json');
  expect(passed.code, passed.stdout + passed.stderr).toBe(0);
  expect(JSON.parse(passed.stdout)).toMatchObject({ differences: [], warnings: [] });
});

test('It tells a wrong row from the rows that are being written.', async () => {
  await source.server.query('SET sql_log_bin = OFF', 'INSERT INTO shop.hot VALUES (9, 0)');
  const { code, stdout } = await verify('--table', 'shop.hot');
  expect([code, stdout.match(/The copy of .*/g)], stdout).toEqual([
    1,
    ['The copy of shop.hot differs: it lacks 1 row at key (9).'],
  ]);
});

test.each(['SIGKILL', 'SIGSTOP'] as const)(
  'After %s under the lock, the source and the standby go on.',
  async (signal) => {
    const isLocked = async (): Promise<boolean> => (await source.server.query(TABLE_LOCKS)).length > 0;
    await using cleanup = new AsyncDisposableStack();
    await eventually('the command is stopped while it has the lock', async () => {
      const command = spawn(process.execPath, [BIN, 'verify', '--source', '--table', 'shop.hot', ...here()]);
      cleanup.defer(() => void command.kill('SIGKILL'));
      while (command.exitCode === null) {
        command.kill('SIGSTOP');
        if (await isLocked()) return command.kill(signal);
        command.kill('SIGCONT');
        await source.server.query('DO 1');
      }
      return false;
    });
    await source.server.query('SET lock_wait_timeout = 30', 'UPDATE shop.hot SET n = n + 1 WHERE id = 0');
    await untilItHas(standby, await source.executed());
  },
);

test('The promotion tells of both results, also after a new password was given.', async () => {
  isWriting = false;
  await Promise.all(writers);
  await standby.cli(['follow', source.url, '--password-file', source.passwordFile]);
  await source.server.query('SET GLOBAL read_only = ON');
  expect(await standby.refused('promote')).toContain('Nothing was promoted: phxsql verify --source found a difference');
  const { stdout, stderr } = await phxsql('promote', '--force', '--json', ...here());
  expect(stderr).toMatch(/warning: phxsql verify --source found a difference at .* It last passed at /);
  const { verifiedAt, differedAt } = JSON.parse(stdout);
  expect(Date.parse(verifiedAt)).toBeLessThan(Date.parse(differedAt));
  expect(await verify()).toMatchObject({ code: 1, stderr: expect.stringContaining('not a standby') });
});
