// The dump port as a complete source: SQL and the binlog at one address, with one account.

import { readdirSync, readFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { CDC_ROLE, INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { EVENT_TYPE } from '../../../mysql/binlog/binlog-event.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { encodeBinlogDump } from '../../support/fakes/other-side.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { RawMysql } from '../../support/raw-mysql.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { BinlogReader, CDC, readToEnd, rowsOf, type Status, startSourceCluster, statusOf } from './source-cluster.ts';

describe.runIf(FULL)('the dump port as a source', () => {
  let cluster: TestCluster;
  let master: NodeState;
  let replica: NodeState;
  let repl: typeof CDC;
  const open: Connection[] = [];
  let lastId = 0;

  beforeAll(async () => {
    cluster = await startSourceCluster();
    const secret = readFileSync(join(cluster.dir, 'cluster.secret'), 'utf8').trim();
    repl = { user: INTERNAL_ACCOUNTS.replica, password: internalPassword(secret, 'replica') };
  });
  beforeEach(async () => {
    master = await cluster.master();
    replica = (await cluster.replicas())[0] as NodeState;
  });
  afterEach(() => {
    for (const connection of open.splice(0)) connection.destroy();
  });
  afterAll(() => cluster?.destroy());

  async function connect(node: NodeState, account = CDC): Promise<Connection> {
    const connection = await cluster.connect(node.dump, undefined, account);
    open.push(connection.on('error', () => {}));
    return connection;
  }

  async function insert(): Promise<number> {
    lastId += 1;
    await cluster.sql(master.rw, `INSERT INTO s.t VALUES (${lastId})`);
    return lastId;
  }

  test('only an account with the role and its password logs in, with or without TLS', async () => {
    const refusalOf = (attempt: Promise<unknown>): Promise<string> =>
      attempt.then(
        () => '',
        ({ errno, message }) => `${errno} ${message}`,
      );
    const withoutRole = await refusalOf(cluster.connect(replica.dump));
    expect(withoutRole).toMatch(/^1045 /);
    expect(await refusalOf(connect(replica, { user: 'root', password: 'wrong' }))).toBe(withoutRole);
    await expect(connect(replica, { ...CDC, password: 'wrong' })).rejects.toMatchObject({ errno: 1045 });
    await expect(connect(replica, { ...repl, password: 'wrong' })).rejects.toMatchObject({ errno: 1045 });
    const secure = await createConnection({
      ...replica.dump,
      ...CDC,
      database: 's',
      ssl: { rejectUnauthorized: false },
    });
    open.push(secure);
    expect(await rowsOf(secure, 'SELECT CURRENT_USER() AS user, DATABASE() AS db')).toEqual([
      { user: 'cdc@%', db: 's' },
    ]);
  });

  test("no port gives an account to an address that it does not admit, and the node's log has that address", async () => {
    await cluster.sql(
      master.rw,
      `CREATE USER near@'127.0.0.1' IDENTIFIED BY 'p'; GRANT ${CDC_ROLE} TO near@'127.0.0.1'`,
    );
    await cluster.converged();
    const logIn = async (port: number, localAddress: string, user: string, password = 'p'): Promise<void> => {
      const stream = connectTcp({ host: '127.0.0.1', port, localAddress });
      await (await createConnection({ stream, user, password, ssl: { rejectUnauthorized: false } })).end();
    };
    const dir = join(cluster.nodeDir(replica.id), 'log');
    const logged = (): string =>
      readdirSync(dir)
        .map((name) => readFileSync(join(dir, name), 'utf8'))
        .join('');
    for (const [i, at] of [replica.rw, replica.ro, replica.split!, replica.dump].entries()) {
      const address = `127.0.1.${i + 1}`;
      await logIn(at.port, '127.0.0.1', 'near');
      await logIn(at.port, address, CDC.user, CDC.password);
      await expect(logIn(at.port, address, 'near')).rejects.toThrow(`Access denied for user 'near'@'${address}'`);
      await expect.poll(logged).toContain(`"address":"${address}","user":"near"`);
    }
    await expect(logIn(replica.dump.port, '127.0.1.9', repl.user)).rejects.toMatchObject({ errno: 1045 });
    await expect.poll(logged).toContain(`"address":"127.0.1.9","user":"${repl.user}"`);
    await cluster.sql(master.rw, "DROP USER near@'127.0.0.1'");
  });

  test("statements run with the account's own privileges, and see every acknowledged write", async () => {
    const connection = await connect(replica);
    const id = await insert();
    expect((await connection.execute('SELECT id FROM s.t WHERE id = ?', [id]))[0]).toEqual([{ id }]);
    await expect(connection.query('DELETE FROM s.t')).rejects.toMatchObject({ errno: 1142 });
    const grants = (await rowsOf(connection, 'show /* a tool */ grants for current_user()')).flatMap(Object.values);
    expect(grants).toContain('GRANT SELECT ON `s`.* TO `cdc`@`%`');
    expect(grants).toContain('GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO `cdc`@`%`');
    expect(await rowsOf(connection, 'SHOW REPLICA STATUS')).toEqual([]);
    const long = await rowsOf<{ v: string }>(
      connection,
      "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) SELECT REPEAT('x', 20000) AS v FROM n",
    );
    expect(long.filter(({ v }) => v.length === 20_000)).toHaveLength(900);
  });

  test('all nodes give the same identity and the same position', async () => {
    await insert();
    const answers = [];
    for (const node of (await cluster.converged()).nodes) {
      const connection = await connect(node);
      expect(await rowsOf(connection, 'select @@global.port')).toEqual([{ '@@global.port': node.dump.port }]);
      const identity = 'SELECT @@server_id AS id, @@GLOBAL.server_uuid AS uuid, @@hostname AS host';
      const [{ id, uuid } = {}] = await rowsOf(connection, identity);
      expect(await rowsOf(await connect(node, repl), identity)).toMatchObject([{ id: String(id), uuid }]);
      expect(await rowsOf(await connect(node, repl), 'SHOW MASTER STATUS')).toEqual([await statusOf(connection)]);
      answers.push([
        await rowsOf(connection, identity),
        await statusOf(connection),
        await rowsOf(connection, 'SHOW BINARY LOGS'),
      ]);
    }
    expect(answers).toEqual([answers[0], answers[0], answers[0]]);
  });

  test("a session's settings change neither the port's answers nor its snapshot", async () => {
    const [plain, unusual] = [await connect(replica), await connect(replica)];
    await unusual.query(`SET character_set_connection = utf16, sql_mode = 'ANSI,PAD_CHAR_TO_FULL_LENGTH', autocommit = 0,
      cte_max_recursion_depth = 0`);
    const id = await insert();
    const { File } = await statusOf(plain);
    const questions = ["SHOW VARIABLES LIKE 'port'", 'SELECT @@server_uuid', `SHOW BINLOG EVENTS IN '${File}' LIMIT 1`];
    for (const sql of questions) expect(await rowsOf(unusual, sql)).toEqual(await rowsOf(plain, sql));
    await unusual.query('FLUSH TABLES WITH READ LOCK');
    expect(await rowsOf(unusual, `SELECT id FROM s.t WHERE id = ${id}`)).toEqual([{ id }]);
    await unusual.query('UNLOCK TABLES');
  });

  test('SHOW VARIABLES and expressions show the values of the log, in prepared statements too', async () => {
    const connection = await connect(replica);
    expect(await rowsOf(connection, "SHOW GLOBAL VARIABLES LIKE 'LOG_REPLICA_UPDATES';")).toEqual([
      { Variable_name: 'log_replica_updates', Value: 'ON' },
    ]);
    expect(await rowsOf(connection, "SHOW VARIABLES WHERE Variable_name IN ('port', 'binlog_format')")).toEqual([
      { Variable_name: 'binlog_format', Value: 'ROW' },
      { Variable_name: 'port', Value: String(replica.dump.port) },
    ]);
    expect(await rowsOf(connection, 'SHOW VARIABLES')).toHaveLength(
      (await cluster.sql(master.rw, 'SHOW VARIABLES')).length,
    );
    const [{ Value: purged } = {}] = await rowsOf(await connect(replica, repl), "SHOW VARIABLES LIKE 'gtid_purged'");
    expect((await connection.execute('SELECT @@global.gtid_purged, @@port + ? AS next', [1]))[0]).toEqual([
      { '@@global.gtid_purged': purged, next: replica.dump.port + 1 },
    ]);
    await insert();
    const status = await statusOf(connection);
    expect((await connection.execute('SHOW BINARY LOG STATUS'))[0]).toEqual([status]);
    expect(((await connection.execute('SHOW BINARY LOGS'))[0] as unknown[]).at(-1)).toEqual({
      Log_name: status.File,
      File_size: status.Position,
      Encrypted: 'No',
    });
    await expect(connection.query('SELECT 1; SHOW BINARY LOGS')).rejects.toMatchObject({ errno: 1235 });
  });

  test("SHOW BINLOG EVENTS gives the rows of the master's own binlog", async () => {
    const connection = await connect(replica);
    const { File, Position } = await statusOf(connection);
    await cluster.sql(master.rw, 'CREATE TABLE s.shown (id INT PRIMARY KEY); INSERT INTO s.shown VALUES (1)');
    const own = await cluster.adminQuery(
      master.id,
      `SHOW BINLOG EVENTS IN '${File.replace(/^\d+-/, '')}' FROM ${Position}`,
    );
    const shown = await rowsOf(connection, `SHOW BINLOG EVENTS IN '${File}' FROM ${Position}`);
    // MySQL adds the XID of a DDL statement as a comment, and newer versions name more flags of a row event.
    const expected = own.map((row) => ({
      ...row,
      Log_name: File,
      Info: String(row['Info']).replace(/(?<=\)) \/\*.*|(?<=STMT_END_F).*/, ''),
    }));
    expect(shown).toEqual(expected);
    expect(await rowsOf(connection, `SHOW BINLOG EVENTS IN '${File}' FROM ${Position} LIMIT 1, 2`)).toEqual(
      expected.slice(1, 3),
    );
    expect(await rowsOf(connection, 'show binlog events limit 1')).toMatchObject([
      { Pos: 4, Event_type: 'Format_desc' },
    ]);
    await expect(connection.query("SHOW BINLOG EVENTS IN 'nosuch.000009'")).rejects.toMatchObject({ errno: 1220 });
  });

  test('a dump starts at the reported position, also after a transaction in many chunks', async () => {
    await cluster.sql(
      master.rw,
      "CREATE TABLE s.big (id INT PRIMARY KEY, v LONGBLOB); INSERT INTO s.big VALUES (1, REPEAT('x', 9e6))",
    );
    const { File: file, Position: position, Executed_Gtid_Set: gtidSet } = await statusOf(await connect(replica));
    const [own] = await cluster.adminQuery<Status>(master.id, 'SHOW BINARY LOGS').then((all) => all.slice(-1));
    expect(own).toMatchObject({ File_size: position });
    const ids = [await insert(), await insert()];
    await cluster.converged();
    for (const account of [CDC, repl]) {
      for (const start of [{ file, position }, { file: `${file}\0`, position }, { gtidSet }]) {
        expect((await readToEnd(cluster, replica.dump, start, { account })).ids).toEqual(ids);
      }
    }
  });

  test('a dump resumes in the middle of a transaction', async () => {
    const { File: file, Position: position } = await statusOf(await connect(replica));
    const id = await insert();
    using first = await BinlogReader.open(cluster, replica.dump, { file, position }, { follows: true });
    await first.read(() => first.types.includes(EVENT_TYPE.QUERY));
    expect((await readToEnd(cluster, master.dump, first.at)).ids).toEqual([id]);
  });

  test('a position that is not in the log gets error 1236', async () => {
    const { File: file, Position: position, Executed_Gtid_Set: gtidSet } = await statusOf(await connect(replica));
    const [{ uuid } = {}] = await cluster.adminQuery(master.id, 'SELECT @@server_uuid AS uuid');
    const starts = [
      { file: 'nosuch.000009', position: 4 },
      { file: '999-binlog.000001', position: 4 },
      { file, position: position + 100_000 },
      { file, position: position - 1 },
      { gtidSet: `${gtidSet},${uuid}:900000000` },
    ];
    for (const account of [CDC, repl]) {
      for (const start of starts) {
        await expect(readToEnd(cluster, replica.dump, start, { account, follows: true })).rejects.toMatchObject({
          errno: 1236,
        });
      }
    }
  });

  test('a session cannot start a dump after its account has lost the role', async () => {
    const gone = { user: 'gone', password: 'password of gone' };
    await cluster.sql(master.rw, `CREATE USER gone IDENTIFIED BY '${gone.password}'; GRANT ${CDC_ROLE} TO gone`);
    const connection = await connect(replica, gone);
    const raw = await RawMysql.open(replica.dump, gone.user, gone.password);
    await cluster.sql(master.rw, 'DROP USER gone');
    await expect(connection.query('SHOW BINLOG EVENTS LIMIT 1')).rejects.toMatchObject({ errno: 1227 });
    raw.send(encodeBinlogDump({ flags: 0, serverId: 5, file: '', position: 4 }));
    expect(parseErr(await raw.next())).toMatchObject({ errno: 1227 });
    raw.close();
  });

  test('KILL with the id from its greeting ends a dump of the same account', async () => {
    const { File: file, Position: position } = await statusOf(await connect(replica));
    using reader = await BinlogReader.open(cluster, replica.dump, { file, position }, { follows: true });
    await reader.read(() => reader.types.length === 2);
    await (await connect(replica)).query(`KILL CONNECTION ${reader.connectionId}`);
    await expect(reader.read()).rejects.toThrow('closed the connection');
  });

  test('two readers and an idle SQL session go on through a switchover', async () => {
    const connection = await connect(replica);
    await connection.query("SET time_zone = '+03:00'");
    const { File: file, Position: position } = await statusOf(connection);
    using one = await BinlogReader.open(cluster, replica.dump, { file, position }, { follows: true });
    using two = await BinlogReader.open(cluster, replica.dump, { file, position }, { follows: true });
    const ids = [await insert()];
    await cluster.cli(['switchover']);
    ids.push(await insert());
    for (const reader of [one, two]) expect((await reader.read(() => reader.ids.length === 2)).ids).toEqual(ids);
    expect(await rowsOf(connection, 'SELECT @@time_zone AS zone')).toEqual([{ zone: '+03:00' }]);
    const { File, Position } = await statusOf(connection);
    expect(File).not.toBe(file);
    expect((await rowsOf(connection, 'SHOW BINARY LOGS')).slice(-1)).toMatchObject([
      { Log_name: File, File_size: Position },
    ]);
    const again = await eventually('both rows', async () => {
      const reader = await readToEnd(cluster, master.dump, { file, position });
      return reader.ids.length === 2 && reader.ids;
    });
    expect(again).toEqual(ids);
  });
});
