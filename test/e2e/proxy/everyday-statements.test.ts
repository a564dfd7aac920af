// Statements that the cluster's restrictions refuse name their remedy, and most work on the statement-aware port.

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { NodeState } from '../../../observe/status/status.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';

let cluster: TestCluster;
let master: NodeState;

beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
  master = await cluster.master();
  await cluster.sql(master.rw, "CREATE DATABASE d; CREATE USER app IDENTIFIED BY 'pw'; GRANT ALL ON d.* TO app");
  await cluster.converged();
});
afterAll(() => cluster?.destroy());

async function open(at: HostPort = master.split!, user = 'root'): Promise<Connection> {
  const connection = await (user === 'root'
    ? cluster.connect(at, 'd')
    : createConnection({ ...at, user, password: 'pw' }));
  connection.on('error', () => {});
  onTestFinished(() => connection.destroy());
  return connection;
}
const rows = async (connection: Connection, sql: string) =>
  (await connection.query(sql))[0] as Record<string, unknown>[];
const value = async (connection: Connection, sql: string) => Object.values((await rows(connection, sql))[0]!).at(-1);
const refusal = (errno: number, text: RegExp) => ({ errno, message: expect.stringMatching(text) });

describe('a refusal', () => {
  test.each([
    ['rw', 'SET sql_log_bin = 0', 1227, /^Access denied; you need .* for this operation -- PhxSQL: .*MYSQL.md.$/],
    ['ro', 'SET GLOBAL max_connections = 9', 1227, /phxsql config set/],
    ['split', 'PURGE BINARY LOGS BEFORE NOW()', 1227, /phxsql disk free/],
    ['ro', 'CREATE TABLE x (a INT)', 1290, /read-write port/],
    ['ro', 'REPAIR TABLE missing', 1290, /does not run REPAIR/],
    ['ro', "CALL sys.execute_prepared_stmt('FLUSH STATUS')", 1290, /the procedure execute_prepared_stmt contains/],
    ['rw', 'CREATE TABLE x (a INT) ENGINE=MyISAM', 3161, /statement-aware/],
    ['rw', 'CREATE TABLE x (a INT) ENGINE=MERGE', 3161, /ENGINE=InnoDB/],
    ['rw', 'CREATE TABLE x (a INT) ENGINE=FEDERATED', 1286, /FEDERATED/],
    ['split', "PREPARE s FROM 'CREATE TABLE x (a INT) ENGINE=MERGE'; EXECUTE s", 3161, /ENGINE=InnoDB/],
    ['rw', 'CREATE TABLE x ENGINE=MyISAM SELECT 1 AS a', 1786, /ENGINE=InnoDB/],
    ['rw', "SET lc_messages = 'de_DE'; SELECT nothing", 1054, /^Unbekanntes/],
    ['split', 'SET sql_log_bin = 0', 1227, /Remove this statement/],
    ['split', 'SET @@SESSION.SQL_LOG_BIN= 0', 1227, /Remove this statement/],
    ['split', 'SET @a = 1, sql_log_bin = 0', 1227, /Remove this statement/],
    ['split', "SET @@GLOBAL.GTID_PURGED='+3e11fa47-71ca-11e1-9e33-c80aa9429562:1'", 1227, /cannot be changed/],
    ['split', 'SET GLOBAL max_connections = 6000, wait_timeout = 2*30', 1227, /config set mysqld.wait_timeout=60$/],
    [
      'split',
      'SET GLOBAL slow_query_log = ON, long_query_time = 0.5',
      1227,
      /slow_query_log=ON && .*long_query_time=0.5$/,
    ],
    ['split', 'SET GLOBAL wait_timeout = (SELECT 5)', 1227, /Compute the value/],
    ['split', 'SET GLOBAL wait_timeout = DEFAULT', 1227, /config unset mysqld.wait_timeout$/],
    ['split', 'SET GLOBAL foreign_key_checks = 0', 1227, /whole cluster. Set it in each session that needs it.$/],
    ['split', 'SET GLOBAL wait_timeout = 5, sql_safe_updates = ON', 1227, /sql_safe_updates cannot be changed/],
    ['split', 'SET GLOBAL innodb_flush_log_at_timeout = 60', 1227, /may not have this value/],
    ['split', 'SET GLOBAL innodb_flush_log_at_timeout = 5', 1227, /config set mysqld.innodb_flush_log_at_timeout=5$/],
    ['split', 'CREATE TABLE x (a INT) ROW_FORMAT=FIXED', 1031, /option$/],
  ] as const)('on port %s of %s has the right text', async (port, sql, errno, text) => {
    await expect((await open(master[port]!)).query(sql)).rejects.toMatchObject(refusal(errno, text));
  });

  test.each([
    'SET GLOBAL max_connections = 9',
    'SET PERSIST wait_timeout = ?',
    'SET @a = (SELECT COUNT(*) FROM mysql.user), GLOBAL wait_timeout = 9',
  ])('to prepare %s has a remedy, and the transaction goes on', async (sql) => {
    const root = await open();
    await root.query('SET @kept = 1; BEGIN');
    await expect(root.prepare(sql)).rejects.toMatchObject(refusal(1227, /run phxsql config set.$/));
    expect((await root.execute('SELECT @kept AS kept'))[0]).toEqual([{ kept: 1 }]);
    await root.query('COMMIT');
  });

  test.each([
    ['FLUSH LOGS', 1227],
    ['SET innodb_strict_mode = 0', 1227],
    ['GRANT ALL ON *.* TO app', 1045],
  ])('of %s stays for an ordinary account', async (sql, errno) => {
    const app = await open(master.split!, 'app');
    await expect(app.query(sql)).rejects.toMatchObject({ errno });
    expect(await rows(app, 'SHOW ERRORS')).toMatchObject([{ Code: errno }]);
  });
});

describe('a MyISAM or MEMORY table', () => {
  const STRICT = "SET sql_mode = 'TRADITIONAL'";
  test.each([
    ['rw', "SET sql_mode = ''", 'CREATE TABLE t (a INT) ENGINE=MyISAM'],
    ['split', 'DO 0', 'CREATE TABLE t (a INT) ENGINE=MyISAM'],
    ['split', STRICT, "CREATE TABLE t (a INT, KEY (a) USING HASH) engine 'heap' MAX_ROWS=5;"],
    ['split', 'DO 0', 'CREATE TABLE d.t (a INT) ENGINE=MyISAM, ROW_FORMAT=FIXED, KEY_BLOCK_SIZE=1024'],
    ['split', 'DO 0', 'CREATE TABLE t ENGINE=MyISAM AS SELECT 1 AS a'],
    ['split', 'SET default_storage_engine = MyISAM', 'CREATE TABLE IF NOT EXISTS `t` (a INT) ROW_FORMAT=FIXED'],
    ['split', 'SET default_storage_engine = MyISAM', 'CREATE TABLE t (SELECT 1 AS a)'],
    ['split', 'SET default_tmp_storage_engine = MEMORY', 'CREATE TEMPORARY TABLE t SELECT 1 AS a'],
    ['split', `${STRICT}; CREATE TABLE t (a INT)`, 'ALTER TABLE t ADD engine INT, ENGINE MEMORY'],
  ] as const)('becomes InnoDB on port %s: %s; %s', async (port, before, sql) => {
    const root = await open(master[port]!);
    await root.query(`DROP TABLE IF EXISTS t; ${before}`);
    expect(await rows(root, sql)).not.toMatchObject({ warningStatus: 0 });
    expect((await rows(root, 'SHOW WARNINGS'))[0]).toMatchObject({ Level: 'Warning', Code: 3161 });
    expect(await value(root, 'SHOW CREATE TABLE t')).toContain('ENGINE=InnoDB');
  });

  test('keeps the same words in its columns and its query, also as a prepared statement', async () => {
    const root = await open();
    await root.execute(`CREATE TABLE kept (engine CHAR(9) CHECK (engine = 'MyISAM')) ENGINE = MyISAM
      SELECT * FROM (SELECT 'MyISAM' AS engine) AS s WHERE engine = 'MyISAM'`);
    expect(await rows(root, 'TABLE kept')).toEqual([{ engine: 'MyISAM' }]);
  });
});

describe('on the statement-aware port', () => {
  test.each([
    'SET GLOBAL log_bin_trust_function_creators = 1',
    "SET GLOBAL `long_query_time` = 10, @@GLOBAL.event_scheduler := 'on', local_infile = OFF",
    'SET sql_log_bin = ON',
    "SET SESSION binlog_format = 'row'",
    'FLUSH SLOW LOGS, ERROR LOGS, PRIVILEGES',
    'SHOW REPLICAS',
  ])('%s succeeds', async (sql) => {
    await expect((await open()).query(sql)).resolves.toBeDefined();
  });

  test('FLUSH BINARY LOGS begins a new file', async () => {
    const root = await open();
    const before = await rows(root, 'SHOW BINARY LOGS');
    await root.query('flush /*!50503 binary */ logs');
    expect(await rows(root, 'SHOW BINARY LOGS')).toHaveLength(before.length + 1);
  });

  test('a restricted session variable is set among others, and can be restored', async () => {
    const root = await open();
    const state = "SELECT CONCAT_WS(' ', @old, @@innodb_strict_mode, @@wait_timeout)";
    await root.query('SET @old = @@innodb_strict_mode, SESSION innodb_strict_mode = OFF, @@wait_timeout = 77');
    expect(await value(root, state)).toBe('1 0 77');
    await root.query('SET innodb_strict_mode = @old');
    expect(await value(root, state)).toBe('1 1 77');
  });

  test.each(['rw', 'split'] as const)(
    "root kills another account's session of port %s, but not the reverse",
    async (port) => {
      const [root, victim, app] = [await open(), await open(master[port]!, 'app'), await open(master.split!, 'app')];
      const id = await value(victim, 'SELECT CONNECTION_ID()');
      await expect(app.query(`KILL ${(await open(master[port]!)).threadId}`)).rejects.toMatchObject(
        refusal(1095, /phxsql_kill/),
      );
      await root.query(`KILL QUERY ${id}`);
      await root.query(`KILL ${id}`);
      await expect
        .poll(() => rows(root, `SELECT 1 FROM performance_schema.processlist WHERE ID = ${id}`), { timeout: 1000 })
        .toEqual([]);
    },
  );

  test('GRANT ALL grants what root has, and REVOKE ALL takes it back', async () => {
    const root = await open();
    const grants = async (user: string) =>
      (await rows(root, `SHOW GRANTS FOR ${user}`)).map((row) => String(Object.values(row)).replace(user, ''));
    await root.query('CREATE USER dba');
    await root.query("GRANT ALL PRIVILEGES ON *.* TO 'dba'@'%' WITH GRANT OPTION");
    expect(await value(root, 'SHOW WARNINGS')).toContain("root's privileges");
    expect(await grants('dba')).toEqual(await grants('root'));
    await root.query('REVOKE ALL ON *.* FROM dba');
    expect(await grants('dba')).toEqual([expect.stringContaining('GRANT USAGE')]);
  });

  test('a default mysqldump loads and is replicated, and sql_log_bin is refused again after it', async () => {
    const { client } = JSON.parse(readFileSync(join(cluster.dir, 'mysql.json'), 'utf8')) as { client: string[] };
    const login = ['--no-defaults', '-h127.0.0.1', `-P${master.split!.port}`, '-uroot'];
    const env = { MYSQL_PWD: readFileSync(join(cluster.dir, 'root.password'), 'utf8').trim() };
    await cluster.sql(master.rw, 'CREATE DATABASE copy; CREATE TABLE d.dumped (a INT PRIMARY KEY) SELECT 7 AS a');
    const [dumper, ...prefix] = client.with(-1, `${client.at(-1)}dump`);
    const dump = execFileSync(dumper!, [...prefix, ...login, '--flush-logs', 'd'], { env, stdio: 'pipe' });
    const input = `${dump}\nSELECT 'loaded'; SET @@SESSION.SQL_LOG_BIN= 0;`;
    const load = spawnSync(client[0]!, [...client.slice(1), ...login, '--show-warnings', 'copy'], { env, input });
    expect(`${load.stdout}${load.stderr}`).toMatch(/This dump is replicated.*loaded.*ERROR 1227/s);
    const all = execFileSync(dumper!, [...prefix, ...login, '--all-databases', '--where=0'], { env, stdio: 'pipe' });
    const head = all.subarray(0, all.indexOf('CREATE DATABASE'));
    const refused = spawnSync(client[0]!, [...client.slice(1), ...login], { env, input: head });
    expect(String(refused.stderr)).toMatch(/system tables.*phxsql import/);
    for (const { id } of (await cluster.converged()).nodes)
      expect(await cluster.adminQuery(id, 'TABLE copy.dumped')).toEqual([{ a: 7 }]);
  });
});

test('a chosen sql_mode outlasts a switchover, and the default returns when it is unset', async () => {
  const forbids = () =>
    Promise.all(
      [1, 2, 3].map(async (id) =>
        JSON.stringify(await cluster.adminQuery(id, 'SELECT @@GLOBAL.sql_mode')).includes('NO_ENGINE'),
      ),
    );
  expect(await forbids()).toEqual([true, true, true]);
  await cluster.cli(['config', 'set', 'sql_mode=STRICT_TRANS_TABLES', 'innodb_strict_mode=OFF']);
  await cluster.cli(['switchover']);
  expect(await forbids()).toEqual([false, false, false]);
  const root = await open();
  expect(await value(root, 'SELECT @@innodb_strict_mode')).toBe(0);
  await cluster.cli(['config', 'unset', 'sql_mode']);
  await expect.poll(forbids).toEqual([true, true, true]);
});
