import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { differingParts } from '../../../compare/definition.ts';
import type { NodeReader } from '../../../compare/node-reader.ts';
import type { KeyRange, KeyValue, Table } from '../../../compare/table.ts';
import { OBJECT_KINDS } from '../../../mysqld/accounts/describe-procedure.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { ReadServer, SECURITY } from '../../support/read-server.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { VERIFIED_TABLES } from '../../support/workloads/verified-tables.ts';

const ALL: KeyRange = { after: null, upTo: null };

describe('the queries of phxsql verify on a real mysqld', () => {
  let server: ReadServer;
  let admin: Connection;
  let reader: NodeReader;
  beforeAll(async () => {
    server = await ReadServer.start();
    admin = server.admin;
    await admin.query(VERIFIED_TABLES);
    reader = await server.open();
  });
  afterAll(() => server?.[Symbol.asyncDispose]());

  const sumOf = async (table: Table, range = ALL): Promise<readonly [rows: bigint, sum: bigint]> => {
    await reader.snapshot();
    const { text } = await reader.checksum(table, range);
    await reader.leave();
    const [rows = '', sum = ''] = text.split(':');
    return [BigInt(rows), BigInt(sum)];
  };

  test('the checksums of the chunks add up to that of the table', async () => {
    const tables = await reader.tables();
    expect(tables.length).toBe(6);
    let chunks = 0;
    for (const { schema, name } of tables) {
      const table = (await reader.table({ schema, name })) as Table;
      const whole = await sumOf(table);
      const [[count]] = await admin.query<RowDataPacket[]>('SELECT COUNT(*) AS n FROM ??.??', [schema, name]);
      expect([name, whole[0]]).toEqual([name, BigInt(count!['n'])]);
      let [rows, sum] = [0n, 0n];
      for (let after: KeyValue | null = null; table.key.length > 0;) {
        chunks += 1;
        await reader.snapshot();
        const upTo: KeyValue | null = await reader.bound(table, after, 70);
        const listed = await reader.rows(table, { after, upTo });
        await reader.leave();
        const part = await sumOf(table, { after, upTo });
        expect(part[0]).toBe(BigInt(listed.length));
        rows += part[0];
        sum += part[1];
        if (upTo === null) break;
        expect(listed.at(-1)?.key).toEqual(upTo);
        after = upTo;
      }
      if (table.key.length > 0) expect([name, rows, sum]).toEqual([name, ...whole]);
    }
    // 900 rows by 70, and three tables with fewer.
    expect(chunks).toBe(13 + 3);
  });

  test('a different value in any column gives a different checksum', async () => {
    const table = (await reader.table({ schema: 'v', name: 'kinds' })) as Table;
    const columns = table.columns.filter(({ name, virtual }) => name !== 'id' && !virtual);
    expect(columns.length).toBe(16);
    for (const { name } of columns) {
      const before = await sumOf(table);
      await admin.query('UPDATE v.kinds SET ?? = NULL WHERE id = -5', [name]);
      expect([name, await sumOf(table)]).not.toEqual([name, before]);
    }
  });

  test('each change of a definition is named, but a new AUTO_INCREMENT value or a rebuild is not', async () => {
    await admin.query(`CREATE DATABASE w; CREATE TABLE w.p (id INT PRIMARY KEY);
      CREATE TABLE w.t (id INT PRIMARY KEY AUTO_INCREMENT, p INT, v VARCHAR(20), KEY (p), CONSTRAINT c CHECK (v <> 'x'));
      INSERT INTO w.t (v) VALUES ('about this')`);
    const changeOf = async (sql: string, table = 't'): Promise<string> => {
      const read = async () => {
        await reader.snapshot();
        return (await reader.definition({ schema: 'w', name: table }).finally(() => reader.leave())).parts;
      };
      const before = await read();
      await admin.query(sql);
      return differingParts(before, await read());
    };
    const addKey = 'ALTER TABLE w.t ADD CONSTRAINT k FOREIGN KEY (p) REFERENCES w.p (id)';
    for (const [sql, named] of [
      ['SET NAMES latin1; ALTER TABLE w.t AUTO_INCREMENT = 50, FORCE; SET NAMES utf8mb4', ''],
      ['ALTER TABLE w.t MODIFY v VARCHAR(30)', 'column `v`'],
      ["ALTER TABLE w.t ADD e ENUM('_a')", 'column `e` (extra)'],
      ["ALTER TABLE w.t MODIFY e ENUM('_b')", 'column `e`'],
      ['ALTER TABLE w.t ALTER p SET DEFAULT 1', 'column `p`'],
      ['ALTER TABLE w.t CHARSET latin1', 'options'],
      ["ALTER TABLE w.t DROP CHECK c, ADD CONSTRAINT c CHECK (v <> 'y')", 'check `c`'],
      ['ALTER TABLE w.t ALTER CHECK c NOT ENFORCED', 'check `c`'],
      ['ALTER TABLE w.t DROP CHECK c', 'check `c` (missing)'],
      [addKey, 'foreign key `k` (extra)'],
      [`ALTER TABLE w.t DROP FOREIGN KEY k; ${addKey} ON DELETE CASCADE`, 'foreign key `k`'],
      ['CREATE FULLTEXT INDEX f ON w.t (v)', 'index `f` (extra)'],
    ] as const) {
      expect(await changeOf(sql), sql).toBe(named);
    }
    const partition = 'DROP TABLE w.t; ALTER TABLE w.p PARTITION BY HASH (id) PARTITIONS 1';
    expect(await changeOf(partition, 'p')).toBe('partition `p0` (extra)');
  });

  test('each change of a stored object or account is named, but not what may differ between nodes', async () => {
    const read = async (): Promise<ReadonlyMap<string, string>> => {
      await reader.snapshot();
      const all = new Map<string, string>();
      for (const kind of OBJECT_KINDS)
        for (const [name, text] of await reader.objects(kind)) all.set(`${kind} ${name}`, text);
      await reader.leave();
      return all;
    };
    await admin.query('CREATE DATABASE o; USE o; CREATE TABLE t (n INT); CREATE ROLE r');
    const trigger = (n: number): string => `CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = ${n}`;
    const [app, secret] = ["accounts 'app'@'%'", 'a secret password'];
    for (const [sql, named] of [
      ['ALTER DATABASE o CHARSET latin1', 'schemas o'],
      ['CREATE VIEW w AS SELECT n FROM t', 'views o.w (extra)'],
      ['ALTER VIEW w AS SELECT n FROM t WHERE n > 1', 'views o.w'],
      [trigger(1), 'triggers o.g (extra)'],
      [`DROP TRIGGER g; SET timestamp = 1e9; ${trigger(1)}; SET timestamp = DEFAULT`, ''],
      [`DROP TRIGGER g; ${trigger(2)}`, 'triggers o.g'],
      ['CREATE PROCEDURE p (a INT) SELECT 1', 'routines o.p (extra)'],
      ['DROP PROCEDURE p; CREATE PROCEDURE p (a BIGINT) SELECT 1', 'routines o.p'],
      ['DROP PROCEDURE p; CREATE PROCEDURE p (a BIGINT) SELECT 2', 'routines o.p'],
      ['CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1', 'events o.e (extra)'],
      ['ALTER EVENT e DISABLE', ''],
      ['ALTER EVENT e DO SELECT 2', 'events o.e'],
      ['CREATE EVENT once ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO SELECT 1', ''],
      ["CREATE SERVER s FOREIGN DATA WRAPPER mysql OPTIONS (HOST 'h')", 'plugins server s (extra)'],
      ["INSERT INTO mysql.plugin VALUES ('p', 'p.so')", 'plugins p (extra)'],
      ['CREATE USER app', `${app} (extra)`],
      [`ALTER USER app IDENTIFIED BY '${secret}'`, app],
      ["UPDATE mysql.user SET password_last_changed = '2001-01-01' WHERE User = 'app'", ''],
      ['ALTER USER app ACCOUNT LOCK', app],
      ...[
        'SELECT ON *.*',
        'SHOW_ROUTINE ON *.*',
        'INSERT ON o.*',
        'DELETE ON o.t',
        'UPDATE (n) ON o.t',
        'EXECUTE ON PROCEDURE p',
        'r',
      ].map((grant) => [`GRANT ${grant} TO app`, app] as const),
      ['SET DEFAULT ROLE r TO app', app],
      [
        `UPDATE mysql.user SET User_attributes = '{"Restrictions": [{"Database": "a"}, {"Database": "b"}]}' WHERE User = 'app'`,
        app,
      ],
      [
        `UPDATE mysql.user SET User_attributes = '{"Restrictions": [{"Database": "b"}, {"Database": "a"}]}' WHERE User = 'app'`,
        '',
      ],
      ["INSERT INTO mysql.global_grants VALUES ('app', '%', 'OF_A_LATER_VERSION', 'N')", ''],
      ['DROP USER app', `${app} (missing)`],
    ] as const) {
      const before = await read();
      await admin.query(sql);
      const after = await read();
      expect(differingParts(before, after), sql).toBe(named);
      expect([...after.values()].join()).not.toContain('$A$');
    }
    await expect(admin.query("CALL mysql.phxsql_describe('accounts')")).rejects.toThrow(
      'Only the account phxsql_verify',
    );
  });

  test('a snapshot does not show DDL that came after it', async () => {
    await reader.snapshot();
    await admin.query('CREATE TABLE o.later (n INT); CREATE USER later; ALTER TABLE o.t ADD m INT');
    expect(await reader.table({ schema: 'o', name: 'later' })).toBeNull();
    expect((await reader.table({ schema: 'o', name: 't' }))?.columns).toHaveLength(1);
    expect([...(await reader.objects('accounts')).keys()]).not.toContain("'later'@'%'");
    await reader.leave();
  });

  test('a long read gives way to DDL, and ends at its time limit', async () => {
    const table = { schema: 'o', name: 't' };
    await admin.query('INSERT INTO o.t VALUES (1, 1), (2, 2)');
    const endless = 'SELECT COUNT(*) FROM o.t WHERE SLEEP(600) = 0';
    const limited = await server.open(50);
    await limited.snapshot();
    await expect(limited.read(table, [endless])).rejects.toMatchObject({ kind: 'slow' });
    limited.close();
    const patient = await server.open(600_000);
    await patient.snapshot();
    const reading = expect(patient.read(table, [endless])).rejects.toMatchObject({ kind: 'locked' });
    await eventually('the read', async () => {
      const [rows] = await admin.query("SELECT 1 FROM performance_schema.processlist WHERE STATE = 'User sleep'");
      return (rows as unknown[]).length > 0;
    });
    await admin.query('ALTER TABLE o.t ADD k INT');
    await reading;
    expect(patient.isOpen).toBe(false);
  });

  test('a statement that the server does not limit is killed there when it times out', async () => {
    const clock = new HandClock();
    const waiting = await server.open(1_000, server.port, 1, clock);
    const isRunning = async (): Promise<boolean> => {
      const [rows] = await admin.query(
        "SELECT 1 FROM performance_schema.processlist WHERE INFO LIKE '%*/ DO BENCH%' AND ID <> CONNECTION_ID()",
      );
      return (rows as unknown[]).length > 0;
    };
    await waiting.snapshot();
    const reading = waiting.read({ schema: 'o', name: 't' }, ["DO BENCHMARK(10000000000, SHA2('x', 256))"]);
    const failing = expect(reading).rejects.toThrow('no answer within 61000 ms');
    await eventually('the statement runs', isRunning);
    await clock.pass(61_000);
    await failing;
    await promisedWithin(10_000, 'the statement has ended', async () => !(await isRunning()));
  });

  test('tables that are described together look as they do one by one, and need no further statement', async () => {
    await admin.query(`CREATE TABLE o.parent (id INT PRIMARY KEY CHECK (id > 0));
      CREATE TABLE o.T (id INT CHECK (id > 1), FOREIGN KEY (id) REFERENCES o.parent (id)); CREATE TABLE w.t (other TEXT);
      CREATE TABLE o.\`it's 订单?\` (a INT, b INT, PRIMARY KEY (b DESC, a))`);
    await reader.snapshot();
    const tables = await reader.tables();
    const describeAll = (): Promise<unknown> =>
      Promise.all(tables.map(async (each) => [await reader.table(each), [...(await reader.definition(each)).parts]]));
    const singly = await describeAll();
    const view = { schema: 'o', name: 'w' };
    await reader.describeAhead([...tables, view]);
    const { busyMs } = reader;
    expect(await describeAll()).toEqual(singly);
    expect(reader.busyMs).toBe(busyMs);
    expect(await reader.table(view)).toBeNull();
    expect(await reader.changesAmong(tables.slice(1))).toHaveLength(tables.length - 1);
    await admin.query('DROP TABLE w.t');
    await reader.snapshot();
    expect(await reader.table({ schema: 'w', name: 't' })).toBeNull();
    await reader.leave();
  });

  test('its account reads the tables of users only', async () => {
    const user = { user: INTERNAL_ACCOUNTS.verify, password: internalPassword(SECURITY.clusterSecret, 'verify') };
    const connection = await createConnection({ host: '127.0.0.1', port: server.port, ...user });
    for (const table of ['mysql.user', 'performance_schema.threads', 'sys.processlist']) {
      await expect(connection.query(`SELECT * FROM ${table}`), table).rejects.toMatchObject({ errno: 1142 });
    }
    connection.destroy();
  });
});
