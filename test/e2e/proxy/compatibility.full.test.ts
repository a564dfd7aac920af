// Tests that the features of the client protocol work through every port.

import { execFile } from 'node:child_process';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { encodeLenencBytes, u32le } from '../../../mysql/lenenc.ts';
import { CAPABILITY } from '../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { encodeQueryFor, encodeStatementCommand, parsePrepared } from '../../../mysql/protocol/statement.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import type { TestWorker } from '../../unit/proxy/fakes.ts';
import { RawSession } from './raw-session.ts';
import { account, TwoServers } from './two-servers.ts';

const run = promisify(execFile);
const MIB = 2 ** 20;
const BIG = 64 * MIB;
const user = { ...account, database: 'd' };

/**
 * Runs the features of MySQL's clients directly on a server and through each port. The server's answers are the
 * reference. Raw sessions must get the very same bytes, except for the ids of prepared statements.
 */
describe.runIf(FULL)('compatibility', () => {
  let servers: TwoServers;
  let proxy: TestWorker;

  beforeAll(async () => {
    servers = await TwoServers.start(['max_allowed_packet=256M']);
    await servers.both(
      "CREATE TABLE d.n (id INT PRIMARY KEY, v VARCHAR(20)); INSERT INTO d.n VALUES (1,'a'),(2,'b'),(3,'c')",
    );
    await servers.both("CREATE USER other@'%' IDENTIFIED BY 'o'; GRANT SELECT ON d.* TO other@'%'");
    proxy = await servers.proxy();
  });
  afterAll(async () => {
    await proxy?.[Symbol.asyncDispose]();
    await servers?.[Symbol.asyncDispose]();
  });

  type Place = Readonly<{ port: number; direct: number }>;
  const PORTS = ['rw', 'ro', 'split'] as const;
  /** Returns the port, and the server whose answers it must reproduce. */
  const place = (name: (typeof PORTS)[number]): Place => ({
    port: proxy.worker.ports[name],
    direct: name === 'ro' ? servers.replica.port : servers.master.port,
  });
  /** Checks that `act` gives the same result through the port as on the server. */
  async function same<T>({ port, direct }: Place, act: (port: number) => Promise<T>): Promise<T> {
    const wanted = await act(direct);
    expect(await act(port)).toEqual(wanted);
    return wanted;
  }
  async function withRaw<T>(port: number, flags: number, act: (session: RawSession) => Promise<T>): Promise<T> {
    using session = await RawSession.open(port, user, flags);
    return await act(session);
  }
  async function withMysql2<T>(
    port: number,
    options: ConnectionOptions,
    act: (c: Connection) => Promise<T>,
  ): Promise<T> {
    const connection = await createConnection({ host: '127.0.0.1', port, ...user, ...options });
    try {
      return await act(connection);
    } finally {
      connection.destroy();
    }
  }
  const query = (sql: string): Buffer => encodeQueryFor(sql, false);
  const hex = (packets: readonly Buffer[]): string[] => packets.map((packet) => packet.toString('hex'));

  describe.each(PORTS)('%s', (name) => {
    it.each([
      ['zlib', CAPABILITY.COMPRESS],
      ['zstd', CAPABILITY.ZSTD_COMPRESSION_ALGORITHM],
    ])('the protocol can be compressed with %s', async (_, flag) => {
      await same(place(name), (port) =>
        withRaw(port, flag | CAPABILITY.DEPRECATE_EOF, async (session) => {
          const before = session.bytesIn;
          const answer = await session.ask(query("SELECT REPEAT('compress me ', 1000000) AS v"), 4);
          // These twelve million bytes compress well.
          expect(session.bytesIn - before).toBeLessThan(MIB);
          expect(answer[2]?.length).toBeGreaterThan(12_000_000);
          const long = await session.ask(query(`SELECT LENGTH('${'x'.repeat(3 * MIB)}') AS n`), 4);
          return [...hex(answer.slice(0, 2)), answer[2]?.length, ...hex(long.slice(0, 3))];
        }),
      );
    });

    it.each([
      ['with', 0],
      ['without', CAPABILITY.DEPRECATE_EOF],
    ])('rows, empty results, errors, prepared statements and cursors work %s EOF packets', async (_, flag) => {
      const eof = flag === 0 ? 1 : 0;
      await same(place(name), (port) =>
        withRaw(port, flag, async (session) => {
          const rows = await session.ask(query('SELECT id, v FROM n ORDER BY id'), 1 + 2 + eof + 3 + 1);
          const none = await session.ask(query('SELECT id FROM n WHERE id > 9'), 1 + 1 + eof + 1);
          const error = await session.ask(query('SELECT nothing FROM n'), 1);
          // This error arises in the first row, after the columns have been sent.
          const late = await session.ask(query('SELECT 18446744073709551615 + id FROM n'), 1 + 1 + eof + 1);
          expect(late.at(-1)?.[0]).toBe(0xff);
          const text = Buffer.from('SELECT id, v FROM n WHERE id > ? ORDER BY id');
          const prepared = await session.ask(
            Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), text]),
            1 + 1 + eof + 2 + eof,
          );
          const { statementId } = parsePrepared(prepared[0]!);
          const execute = (cursor: number): Buffer =>
            Buffer.concat([
              Buffer.from([COMMAND.STMT_EXECUTE]),
              u32le(statementId),
              Buffer.from([cursor, 1, 0, 0, 0, 0, 1, 3, 0]), // not null, types follow: LONG
              u32le(0),
            ]);
          const all = await session.ask(execute(0), 1 + 2 + eof + 3 + 1);
          // A cursor: columns now, rows when they are fetched.
          const opened = await session.ask(execute(1), 1 + 2 + 1);
          const fetch = (count: number): Buffer =>
            Buffer.concat([encodeStatementCommand(COMMAND.STMT_FETCH, statementId), u32le(count)]);
          const two = await session.ask(fetch(2), 2 + 1);
          const last = await session.ask(fetch(5), 1 + 1);
          const reset = await session.ask(encodeStatementCommand(COMMAND.STMT_RESET, statementId), 1);
          const closed = await session.ask(fetch(1), 1);
          session.send(encodeStatementCommand(COMMAND.STMT_CLOSE, statementId));
          const gone = await session.ask(execute(0), 1);
          expect(gone[0]?.[0]).toBe(0xff);
          const named = [closed, gone].map(([packet]) => packet!.subarray(0, 9)); // the texts tell the statement's number
          prepared[0]!.writeUInt32LE(0, 1);
          const results = [...rows, ...none, ...error, ...late, ...prepared, ...all, ...opened];
          return hex([...results, ...two, ...last, ...reset, ...named]);
        }),
      );
    });

    it('query attributes reach the server', async () => {
      const attributed = Buffer.concat([
        Buffer.from([COMMAND.QUERY, 1, 1, 0, 1, 0xfd, 0]),
        encodeLenencBytes('trace'),
        encodeLenencBytes('a1b2'),
        Buffer.from('SELECT v FROM n WHERE id = 2'),
      ]);
      const answer = await same(place(name), (port) =>
        withRaw(port, CAPABILITY.QUERY_ATTRIBUTES | CAPABILITY.DEPRECATE_EOF, async (session) =>
          hex(await session.ask(attributed, 4)),
        ),
      );
      expect(Buffer.from(answer[2]!, 'hex').toString()).toContain('b');
    });

    it('several statements in one query work only if the client has allowed them', async () => {
      await same(place(name), (port) =>
        withRaw(port, CAPABILITY.MULTI_STATEMENTS | CAPABILITY.DEPRECATE_EOF, async (session) =>
          hex(await session.ask(query('SELECT 1; DO 0; SELECT 2, 3; SELECT nothing'), 4 + 1 + 5 + 1)),
        ),
      );
      const refused = await same(place(name), (port) =>
        withRaw(port, 0, async (session) => hex(await session.ask(query('SELECT 1; SELECT 2'), 1))),
      );
      expect(refused[0]?.startsWith('ff2804')).toBe(true); // 1064
    });

    it('COM_RESET_CONNECTION, COM_INIT_DB, COM_PING, COM_STATISTICS and COM_SET_OPTION work', async () => {
      await same(place(name), (port) =>
        withRaw(port, CAPABILITY.DEPRECATE_EOF, async (session) => {
          const said: string[] = [];
          const ask = async (payload: Buffer, count: number): Promise<void> => {
            said.push(...hex(await session.ask(payload, count)));
          };
          await ask(query("SET @a = 1, SESSION sql_mode = 'ANSI'"), 1);
          await ask(query('SELECT @a, @@sql_mode'), 5);
          await ask(Buffer.from([COMMAND.RESET_CONNECTION]), 1);
          await ask(query('SELECT @a, DATABASE()'), 5);
          await ask(Buffer.concat([Buffer.from([COMMAND.INIT_DB]), Buffer.from('e')]), 1);
          await ask(query('SELECT DATABASE()'), 4);
          await ask(Buffer.concat([Buffer.from([COMMAND.INIT_DB]), Buffer.from('nowhere')]), 1);
          await ask(Buffer.from([COMMAND.PING]), 1);
          await ask(Buffer.from([COMMAND.SET_OPTION, 0, 0]), 1);
          await ask(query('SELECT 1; SELECT 2'), 8);
          expect((await session.ask(Buffer.from([COMMAND.STATISTICS]), 1))[0]?.toString()).toContain('Uptime');
          return said;
        }),
      );
    });

    it('COM_CHANGE_USER works on an open connection', async () => {
      const [change] = await same(place(name), (port) =>
        withMysql2(port, {}, async (connection) => {
          await connection.query('SET @a = 1');
          await connection.changeUser({ user: 'other', password: 'o', database: 'd' });
          const [rows] = await connection.query<RowDataPacket[]>(
            'SELECT CURRENT_USER() AS u, DATABASE() AS d, @a AS a',
          );
          const refused = await connection
            .query('CREATE TABLE mine (a INT)')
            .catch((error: { errno: number }) => error.errno);
          return [rows[0], refused];
        }),
      );
      expect(change).toEqual({ u: 'other@%', d: 'd', a: null });
    });

    it('packets of 64 MiB pass both ways, as text and prepared', async () => {
      const value = 'y'.repeat(BIG);
      await same(place(name), (port) =>
        withMysql2(port, {}, async (connection) => {
          const [text] = await connection.query<RowDataPacket[]>('SELECT LENGTH(?) AS n, REPEAT("z", ?) AS v', [
            value,
            BIG,
          ]);
          const [prepared] = await connection.execute<RowDataPacket[]>('SELECT LENGTH(?) AS n', [value]);
          return [text[0]?.['n'], text[0]?.['v'].length, prepared[0]?.['n']];
        }),
      );
    });

    it('a statement may have the maximum of parameters, with more than a megabyte', async () => {
      const values = Array.from({ length: 65_535 }, (_, i) => `${i}`.padStart(20, 'x'));
      const sql = `SELECT ? IN (${values.slice(1).fill('?').join(',')}) AS v`;
      await same(place(name), (port) =>
        withMysql2(port, {}, async (connection) => (await connection.execute<RowDataPacket[]>(sql, values))[0]),
      );
    });

    it('a command larger than max_allowed_packet gets an error that says so', async () => {
      const errno = await same(place(name), (port) =>
        withMysql2(port, {}, async (connection) => {
          connection.on('error', () => {}); // The server then ends the session.
          const [[most]] = await connection.query<RowDataPacket[]>('SELECT @@max_allowed_packet AS n');
          const sql = `DO '${'x'.repeat(most?.['n'])}'`;
          return connection.query(sql).catch((error: { errno: number }) => error.errno);
        }),
      );
      expect(errno).toBe(1153);
    });

    it('LOAD DATA LOCAL works', async () => {
      const lines = Array.from({ length: 20_000 }, (_, i) => `${i}\t${'x'.repeat(90)}\n`).join('');
      const [loaded] = await same(place(name), (port) =>
        withMysql2(port, {}, async (connection) => {
          await connection.query('CREATE TEMPORARY TABLE loaded (a INT, b VARCHAR(100))');
          const [result] = await connection.query({
            sql: "LOAD DATA LOCAL INFILE 'lines' INTO TABLE loaded",
            infileStreamFactory: () => Readable.from([Buffer.from(lines)]),
          } as never);
          const [sum] = await connection.query<RowDataPacket[]>('SELECT COUNT(*) AS n, SUM(a) AS s FROM loaded');
          return [(result as { affectedRows: number }).affectedRows, sum];
        }),
      );
      expect(loaded).toBe(20_000);
    });

    it.each([
      ['in the clear, by RSA', {}],
      ['over TLS', { ssl: { rejectUnauthorized: false } }],
    ])('the full authentication of caching_sha2_password works %s', async (_, options) => {
      await same(place(name), async (port) => {
        // The server's password cache is now empty, so the next login must be a full authentication.
        for (const server of [servers.master, servers.replica]) await server.query('FLUSH LOCAL PRIVILEGES');
        return withMysql2(port, options, async (connection) => {
          const [rows] = await connection.query<RowDataPacket[]>('SELECT CURRENT_USER() AS u');
          return rows;
        });
      });
      const wrong = withMysql2(place(name).port, { ...options, password: 'wrong' }, async () => 'let in');
      await expect(wrong).rejects.toMatchObject({ errno: 1045 });
    });

    it.skipIf(testMysqlInstall().client === null)(
      'the mysql client works with compression, with and without TLS',
      async () => {
        const [file, ...prefix] = testMysqlInstall().client!;
        for (const options of [
          ['--compression-algorithms=zstd', '--zstd-compression-level=7', '--ssl-mode=REQUIRED'],
          ['--compression-algorithms=zlib', '--ssl-mode=DISABLED', '--get-server-public-key'],
        ]) {
          const output = await same(place(name), async (port) => {
            const sql =
              'SELECT id, v FROM n ORDER BY id; SELECT LENGTH(REPEAT("x", 5000000)); SELECT REPEAT("x", 5000000); SELECT DATABASE()';
            const to = [
              '--no-defaults',
              '-h127.0.0.1',
              `-P${port}`,
              `-u${user.user}`,
              `-p${user.password}`,
              ...options,
            ];
            const { stdout } = await run(file!, [...prefix, ...to, '-N', '-e', sql, 'd'], { maxBuffer: 64 * MIB });
            return stdout.replace(/x+/, (long) => `${long.length} x`);
          });
          expect(output).toBe('1\ta\n2\tb\n3\tc\n5000000\n5000000 x\nd\n');
        }
      },
    );

    it('mysql2 works with compression', async () => {
      await same(place(name), (port) =>
        withMysql2(port, { compress: true } as ConnectionOptions, async (connection) => {
          const [rows] = await connection.query<RowDataPacket[]>(
            'SELECT id, v, REPEAT(v, 100000) AS r FROM n ORDER BY id',
          );
          const [prepared] = await connection.execute<RowDataPacket[]>('SELECT v FROM n WHERE id = ?', [3]);
          return [rows, prepared];
        }),
      );
    });
  });
});
