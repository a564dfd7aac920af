// Tests that a session's settings mean the same on every server.

import type { RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { READ_FUNCTIONS } from '../../../proxy/split/sql/sql-functions.ts';
import { FULL } from '../../support/tier.ts';
import { dial, TwoServers, who } from './two-servers.ts';

/** The statement-aware port keeps a session's state, so that it looks like a single server to the client. */
describe.runIf(FULL)('sessions of the statement-aware port', () => {
  let servers: TwoServers;

  beforeAll(async () => {
    servers = await TwoServers.start();
    await servers.both("CREATE TABLE e.who (name VARCHAR(10)); INSERT INTO e.who VALUES ('other')");
  });
  afterAll(() => servers?.[Symbol.asyncDispose]());

  it('a prepared statement keeps its meaning on whichever server it runs', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy);
    const where = await connection.prepare('SELECT name FROM who');
    const quotes = await connection.prepare('SELECT "name" AS name FROM who');
    const run = async (statement: typeof where): Promise<unknown> =>
      ((await statement.execute([]))[0] as RowDataPacket[])[0]?.['name'];
    expect([await run(where), await run(quotes)]).toEqual(['slave', 'name']);
    await connection.query('USE e');
    await connection.query("SET sql_mode='ANSI_QUOTES'");
    await connection.query('SET NAMES latin1 COLLATE latin1_bin');
    expect([await run(where), await run(quotes)]).toEqual(['slave', 'name']);
    await connection.beginTransaction(); // now the master has to learn them
    expect([await run(where), await run(quotes)]).toEqual(['master', 'name']);
    // And the session has what it had set.
    const [rows] = await connection.query<RowDataPacket[]>(
      'SELECT DATABASE() AS d, @@sql_mode AS m, @@character_set_client AS c, @@collation_connection AS n, name FROM who',
    );
    expect(rows[0]).toEqual({ d: 'e', m: 'ANSI_QUOTES', c: 'latin1', n: 'latin1_bin', name: 'other' });
    await connection.commit();
    expect(await who(connection, 'SELECT "name" AS name FROM who')).toBe('other');
    await connection.end();
  });

  it('limits that a client sets for its statements do not apply to those of the port', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('slave');
    const { replica } = servers;
    await replica.query('SET GLOBAL super_read_only=0');
    for (const bound of ['max_execution_time=1', "character_set_results='utf16le'", 'sql_select_limit=0']) {
      await connection.query(`SET SESSION ${bound}`);
      // The replica reports its executed GTIDs, and the master must have them too before it may answer.
      await replica.query('CREATE TABLE d.ahead (a INT)');
      await connection.query('SELECT name FROM who');
      const begun = connection.query('BEGIN');
      await servers.replicate();
      await begun;
      await connection.query('ROLLBACK');
      await connection.query('SET NAMES utf8mb4');
      await replica.query('DROP TABLE d.ahead');
      await servers.replicate();
    }
    await replica.query('SET GLOBAL super_read_only=1');
    await connection.query('SET SESSION sql_select_limit=DEFAULT');
    const [rows] = await connection.query<RowDataPacket[]>(
      'SELECT @@character_set_client AS c, @@max_execution_time AS m',
    );
    expect(rows[0]).toEqual({ c: 'utf8mb4', m: 1 });
    await connection.end();
  });

  it('a procedure that fails keeps the effects of its earlier statements', async () => {
    await using proxy = await servers.proxy();
    await servers.both(
      'CREATE PROCEDURE d.half() BEGIN CREATE TEMPORARY TABLE d.who (name VARCHAR(10)); CALL d.nothing(); END',
    );
    const connection = await dial(proxy, { multipleStatements: true });
    await expect(connection.query('CALL half()')).rejects.toMatchObject({ errno: 1305 });
    const [rows] = await connection.query<RowDataPacket[]>('SELECT name FROM who');
    expect(rows).toEqual([]); // the temporary table, which only the master has
    await connection.changeUser({ database: 'd' });
    expect(await who(connection)).toBe('slave');
    await expect(connection.query('CREATE TEMPORARY TABLE who (name VARCHAR(10)); GIBBERISH')).rejects.toMatchObject({
      errno: 1064,
    });
    const [again] = await connection.query<RowDataPacket[]>('SELECT name FROM who');
    expect(again).toEqual([]);
    await connection.end();
  });

  it('a statement that would need two servers is refused with the reason', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy);
    await connection.query("INSERT INTO t (v) VALUES ('a')");
    const [own] = await connection.query<RowDataPacket[]>('SELECT ROW_COUNT() AS n, LAST_INSERT_ID() AS id');
    expect(own[0]).toMatchObject({ n: 1 });
    await servers.replicate();
    await expect.poll(() => who(connection), { timeout: 1000 }).toBe('slave');
    for (const sql of [
      'SELECT FOUND_ROWS(), LAST_INSERT_ID()',
      'SET @n = FOUND_ROWS()',
      'INSERT INTO t (v) VALUES (FOUND_ROWS())',
    ])
      await expect(connection.query(sql), sql).rejects.toMatchObject({ errno: 1105 });
    const [alone] = await connection.query<RowDataPacket[]>('SELECT LAST_INSERT_ID() AS id');
    expect(alone[0]?.['id']).toBe(own[0]?.['id']);
    await connection.end();
  });

  it('a comparison with NULL under sql_auto_is_null asks for the row inserted last', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy);
    await connection.query('SET sql_auto_is_null=1');
    await connection.query("INSERT INTO t (v) VALUES ('newest')");
    await servers.replicate();
    expect(await who(connection, 'SELECT v AS name FROM t WHERE id IS NULL')).toBe('newest');
    await connection.end();
  });

  it('an XPath expression knows the user variables', async () => {
    await using proxy = await servers.proxy();
    const connection = await dial(proxy);
    await connection.query('SET @i = 2');
    expect(await who(connection, "SELECT EXTRACTVALUE('<a><b>x</b><b>y</b></a>', '//b[$@i]') AS name")).toBe('y');
    await connection.end();
  });

  it('a session that no replica accepts does not keep other sessions from the replica', async () => {
    await using proxy = await servers.proxy();
    // The account exists only on the master, as if the replica had not applied its creation yet.
    await servers.master.query(
      "SET sql_log_bin=0; CREATE USER late@'%' IDENTIFIED BY 'l'; GRANT SELECT ON d.* TO late@'%'",
    );
    const [late, other] = [await dial(proxy, { user: 'late', password: 'l' }), await dial(proxy)];
    for (let i = 0; i < 5; i += 1) {
      expect(await who(late)).toBe('master');
      expect(await who(other)).toBe('slave');
    }
    await late.end();
    await other.end();
  });

  it('every function that counts as read-only is built into MySQL', async () => {
    const connection = await dial(await servers.proxy());
    const strangers: string[] = [];
    for (const name of READ_FUNCTIONS) {
      const errno = await connection.query(`/*phxsql:master*/ SELECT ${name}()`).then(
        () => 0,
        (error: { errno: number }) => error.errno,
      );
      if (errno === 1305) strangers.push(name);
    }
    // (Components since 9.6, and the same functions before.)
    expect(strangers.filter((name) => !['MD5', 'SHA', 'SHA1'].includes(name))).toEqual([]);
    await connection.end();
  });
});
