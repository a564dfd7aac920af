/** Runs the same random commands at mysqld and through the statement-aware port, and compares every packet. */

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { u32le } from '../../../mysql/lenenc.ts';
import { CAPABILITY } from '../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { encodeQueryFor, encodeStatementCommand } from '../../../mysql/protocol/statement.ts';
import { count, EXTRA, extraIf } from '../../support/tier.ts';
import type { TestWorker } from '../../unit/proxy/fakes.ts';
import { PacketClient } from './packet-client.ts';
import { RawSession } from './raw-session.ts';
import { account, TwoServers } from './two-servers.ts';

const user = { ...account, database: 'd' };
const MIB = 2 ** 20;

/** The seed's low bits choose among these, so that 128 seeds cover every combination. */
const FRAMING = [
  CAPABILITY.SESSION_TRACK,
  CAPABILITY.DEPRECATE_EOF,
  CAPABILITY.MULTI_STATEMENTS,
  CAPABILITY.OPTIONAL_RESULTSET_METADATA,
  CAPABILITY.QUERY_ATTRIBUTES,
  CAPABILITY.COMPRESS,
  CAPABILITY.ZSTD_COMPRESSION_ALGORITHM,
];
const OTHERS = [
  ...[CAPABILITY.FOUND_ROWS, CAPABILITY.LONG_FLAG, CAPABILITY.NO_SCHEMA, CAPABILITY.ODBC, CAPABILITY.LOCAL_FILES],
  ...[CAPABILITY.IGNORE_SPACE, CAPABILITY.INTERACTIVE, CAPABILITY.CAN_HANDLE_EXPIRED_PASSWORDS],
];

/** No statement changes `n`, and none depends on the rows of `w`, so both servers always give the same results. */
const STATEMENTS = [
  ...['SELECT 1', 'SELECT id, v FROM n WHERE id = 2', 'SELECT v FROM n', 'SELECT id FROM n WHERE id > 9'],
  ...['SELECT v + 1 FROM n', 'SELECT nothing FROM n', 'SELECT 18446744073709551615 + id FROM n', 'SELEC', ''],
  ...['SELECT REPEAT(v, 9000) FROM n', "SELECT 'a' = 'A', COLLATION('a'), DATABASE(), FROM_UNIXTIME(0)"],
  ...['SELECT * FROM plain', 'SELECT e.twice(2)', 'SELECT v FROM n WHERE id = 1 FOR UPDATE', 'SELECT @a'],
  ...['UPDATE n SET v = v', 'UPDATE n SET v = v WHERE id = 9', "INSERT INTO w VALUES (1, 'a'), (2, 'b')"],
  ...["INSERT INTO n VALUES (1, 'a')", "INSERT IGNORE INTO n VALUES (1, 'a')", 'INSERT INTO watched VALUES (1)'],
  ...["LOAD DATA LOCAL INFILE 'f' INTO TABLE w", "SELECT 1; LOAD DATA LOCAL INFILE 'f' INTO TABLE w"],
  ...[
    'BEGIN',
    'START TRANSACTION READ ONLY',
    'COMMIT',
    'COMMIT',
    'ROLLBACK',
    'SET autocommit = 0',
    'SET autocommit = 1',
  ],
  ...['SET NAMES utf8', 'SET NAMES latin1 COLLATE latin1_bin', 'SET CHARACTER SET utf8mb4', 'SET @a = 5'],
  ...['SET character_set_results = NULL', "SET time_zone = '+02:00'", "SET sql_mode = 'NO_BACKSLASH_ESCAPES'"],
  ...['SET sql_mode = DEFAULT', 'USE d', 'USE nowhere', 'SHOW WARNINGS', 'SHOW WARNINGS', 'SELECT @@warning_count'],
  ...['SELECT v FROM n; DO 0; SELECT 2, 3', "SET time_zone = '+01:00'; SELECT nothing", 'CALL results()'],
  ...['CREATE TEMPORARY TABLE IF NOT EXISTS tmp (a INT)', 'DROP TABLE IF EXISTS nothing'],
  ...["PREPARE s FROM 'SELECT 1'", 'KILL QUERY 4000000000', 'SHOW ERRORS'],
  ...['SET session_track_state_change = ON', "SET session_track_transaction_info = 'CHARACTERISTICS'"],
  ...["SET session_track_system_variables = 'sql_mode'", 'SET session_track_schema = OFF'],
  // These have a warning before their first row, and flags that the end of the result does not show.
  ...["SELECT BINARY 'deprecated', v + 1 FROM n", 'SELECT BINARY REPEAT(v, 9000) FROM n', 'SELECT 1 / 0; SELECT 2'],
  ...['SET resultset_metadata = NONE', 'SET resultset_metadata = FULL'],
];

const PREPARED: readonly (readonly [string, ...string[]])[] = [
  ['SELECT id, v FROM n WHERE id > ? ORDER BY id', '1'],
  ['SELECT v FROM n'],
  ["SELECT BINARY 'deprecated'"],
  ['SELECT nothing FROM n'],
  ['UPDATE n SET v = v WHERE id = ?', '2'],
  ['CALL results()'],
  ['CALL echo(?, ?)', '3', ''],
  ['CALL echo(?, ?)', '40000', ''],
];

/** The port answers these itself. Its error replaces the last statement's warnings, where MySQL's is added to them. */
const MALFORMED: readonly (readonly number[])[] = [
  ...[[], [0], [99], [COMMAND.STMT_EXECUTE, 1], [COMMAND.STMT_RESET, 1], [COMMAND.STMT_RESET, 9, 9, 9, 9]],
];
const CLEAR_WARNINGS = 'SELECT v FROM n';

const COMMANDS: readonly (readonly number[])[] = [
  ...[[COMMAND.PING], [COMMAND.PING], [COMMAND.RESET_CONNECTION], [COMMAND.RESET_CONNECTION], [COMMAND.INIT_DB, 0x64]],
  ...[
    [COMMAND.SET_OPTION, 0, 0],
    [COMMAND.SET_OPTION, 1, 0],
    [COMMAND.SET_OPTION, 7, 0],
    [COMMAND.INIT_DB, 0x7a],
  ],
  ...MALFORMED,
];

type Step = Readonly<{ name: string; run: (client: PacketClient) => Promise<void> }>;

type Gtid = Readonly<{ uuid: string; number: number }>;

/** Both runs commit on the same master, so the GTIDs in a packet are counted from the start of its run. */
function relativeTo({ uuid, number }: Gtid, packet: string): string {
  const digits = '(?:3\\d){6}';
  const gtids = new RegExp(`(?<=${Buffer.from(`${uuid}:`).toString('hex')}(?:${digits}2d)?)${digits}`, 'g');
  return packet.replace(gtids, (hex) => `(${Number(Buffer.from(hex, 'hex').toString()) - number})`);
}

const NO_CURSOR_HEX = Buffer.from('#HY000The statement (').toString('hex');

/** MySQL also uses up an id for a failed prepare and for PREPARE in SQL, and the port does not. */
function skipsStatementId({ name }: Step, answer = ''): boolean {
  return name.startsWith('PREPARE ') || (name.startsWith('prepare ') && / ff/.test(answer));
}

function withoutStatementId(step: Step, packets: string[], answerAt: number): string[] {
  if (!step.name.startsWith('prepare ')) return packets;
  return packets.map((packet, i) =>
    packet.replace(i === answerAt ? /(?<= 00).{8}/ : new RegExp(`(?<=${NO_CURSOR_HEX})(?:3\\d)+`), '(id)'),
  );
}

function randomFrom(seed: number): (below: number) => number {
  let state = Math.imul(seed + 1, 0x9e37_79b9);
  return (below) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
}

/** With `noisy`, every statement leaves a warning, and so do those that the port runs after a reset or for an error. */
function stepFrom(random: (below: number) => number, noisy: boolean): Step {
  const pick = <T>(list: readonly T[]): T => list[random(list.length)]!;
  const kind = random(10);
  if (kind < 6) {
    const sql = pick(STATEMENTS);
    return {
      name: sql,
      run: async (client) => {
        // For the port, the server has tracked transactions all along. Otherwise it would only begin now.
        if (sql.includes('transaction_info')) await client.command(Buffer.from([COMMAND.RESET_CONNECTION]));
        await client.query(sql);
      },
    };
  }
  if (kind < 8) {
    const bytes = pick(COMMANDS);
    const asksWarnings = random(2) === 0 && !(noisy && bytes[0] === COMMAND.RESET_CONNECTION);
    return {
      name: `command ${bytes}, warnings ${asksWarnings}`,
      run: async (client) => {
        await client.command(Buffer.from(bytes));
        if (MALFORMED.includes(bytes)) await client.query(CLEAR_WARNINGS);
        else if (asksWarnings) await client.query('SHOW WARNINGS');
      },
    };
  }
  const [sql, ...values] = pick(PREPARED);
  const cursor = sql.startsWith('SELECT') && random(2) === 0;
  const between = pick(['', '', 'BEGIN', 'SHOW WARNINGS']);
  return {
    name: `prepare ${sql}, ${between}, cursor ${cursor}`,
    run: async (client) => {
      const id = await client.prepare(sql);
      if (id === null) return;
      if (between !== '') await client.query(between);
      await client.execute(id, values, cursor);
      for (const rows of cursor ? [1, 9, 1] : []) {
        await client.rows(Buffer.concat([encodeStatementCommand(COMMAND.STMT_FETCH, id), u32le(rows)]));
      }
      // The last fetch had no open cursor, which counts as malformed too.
      if (cursor) await client.query(CLEAR_WARNINGS);
      await client.command(encodeStatementCommand(COMMAND.STMT_RESET, id));
    },
  };
}

for (const gtids of ['OFF', 'OWN_GTID']) {
  const name = `the packets of the statement-aware port, with session_track_gtids ${gtids}`;
  describe(name, extraIf(gtids !== 'OFF'), () => {
    let servers: TwoServers;
    let proxy: TestWorker;

    beforeAll(async () => {
      servers = await TwoServers.start(['max_allowed_packet=20M', `session_track_gtids=${gtids}`]);
      await servers.both(`
      CREATE TABLE d.n (id INT PRIMARY KEY, v VARCHAR(20)); INSERT INTO d.n VALUES (1,'a'), (2,'b'), (3,'c');
      CREATE TABLE d.w (id INT, v VARCHAR(20)); CREATE TABLE d.watched (a INT); CREATE VIEW d.plain AS SELECT v FROM d.n;
      CREATE TRIGGER d.remember BEFORE INSERT ON d.watched FOR EACH ROW SET @a = NEW.a;
      CREATE FUNCTION e.twice(a INT) RETURNS INT DETERMINISTIC RETURN 2 * a;
      CREATE PROCEDURE d.results() BEGIN DECLARE c CURSOR FOR SELECT 1; OPEN c; SELECT 1 AS a; SELECT v FROM d.n; END;
      CREATE PROCEDURE d.counted() SELECT ROW_COUNT();
      CREATE PROCEDURE d.echo(IN n INT, OUT v TEXT) SET v = REPEAT('x', n);
      CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT ON *.* TO phxsql_proxy`);
      const { uuid, number } = await lastGtid();
      await servers.master.query(`SET GLOBAL gtid_purged = '+${uuid}:${number + 1}-100000'`);
      proxy = await servers.proxy({ ownPasswords: () => ['own'] });
    });
    afterAll(async () => {
      await proxy?.[Symbol.asyncDispose]();
      await servers?.[Symbol.asyncDispose]();
    });

    /** Returns the master's last GTID. All numbers have six digits, so that packets with a GTID have one length. */
    async function lastGtid(): Promise<Gtid> {
      const [row] = await servers.master.query<{ uuid: string; executed: string }>(
        'SELECT @@server_uuid AS uuid, @@GLOBAL.gtid_executed AS executed',
      );
      return { uuid: row!.uuid, number: Number(row!.executed.match(`${row!.uuid}:1-(\\d+)`)?.[1]) };
    }

    const seeds = Array.from({ length: count(256, 16) }, (_, seed) => seed);

    it.each(seeds)('are those of mysqld, seed %i', async (seed) => {
      const random = randomFrom(seed);
      const chosen = [...FRAMING.filter((_, bit) => (seed >> bit) & 1), ...OTHERS.filter(() => random(2) === 0)];
      const flags = chosen.reduce((all, flag) => all | flag, 0);
      // Most random steps soon keep a session on the master, so each run begins with a read that the replica answers.
      const read: Step = {
        name: 'SELECT v FROM n',
        run: async (client) => void (await client.query('SELECT v FROM n')),
      };
      const noisy = (flags & CAPABILITY.NO_SCHEMA) !== 0;
      const steps = [read, ...Array.from({ length: 30 }, () => stepFrom(random, noisy))];
      const record = async (port: number): Promise<string[][]> => {
        using session = await RawSession.open(port, user, flags);
        const client = new PacketClient(session, flags);
        const answers: string[][] = [];
        const committed = await lastGtid();
        let idsDiffer = false;
        for (const step of steps) {
          // With NO_SCHEMA every statement leaves a deprecation warning, the port's own statements too.
          if (noisy) await client.query('DO 0');
          await step.run(client);
          const packets = client.take().map((packet) => relativeTo(committed, packet));
          const answerAt = noisy ? 1 : 0;
          answers.push(idsDiffer ? withoutStatementId(step, packets, answerAt) : packets);
          idsDiffer ||= skipsStatementId(step, packets[answerAt]);
          // The replica keeps up, so that reads go there whenever the session allows it.
          if (port !== servers.master.port && /INSERT|LOAD|COMMIT|DROP|transaction_info/.test(step.name))
            await servers.replicate();
        }
        await client.query('ROLLBACK');
        await servers.replicate();
        return answers;
      };
      const wanted = await record(servers.master.port);
      const got = await record(proxy.worker.ports.split);
      steps.forEach((_, i) => {
        const before = steps.slice(0, i + 1).map(({ name }) => name);
        expect(got[i], `flags ${flags.toString(16)} after ${before.join(' | ')}`).toEqual(wanted[i]);
      });
    });

    it.each([0, CAPABILITY.DEPRECATE_EOF])('keep ROW_COUNT() and FOUND_ROWS(), flags %i', EXTRA, async (flags) => {
      const before = ['SELECT v + 1 FROM n', 'SELECT v FROM n FOR UPDATE', 'SELECT nothing FROM n', 'SHOW TABLES'];
      const record = async (port: number): Promise<string[]> => {
        using session = await RawSession.open(port, user, flags);
        const client = new PacketClient(session, flags);
        for (const sql of [...before, "INSERT INTO w VALUES (1, 'a')"]) {
          await client.query(sql);
          await client.query('SELECT ROW_COUNT(), @@warning_count');
          await servers.replicate();
        }
        await client.query('SELECT v FROM n');
        await client.query('SELECT FOUND_ROWS()');
        await client.query('SELECT v FROM n FOR UPDATE');
        await client.query('CALL counted()');
        // The option that the port sets to restore the row count is as the client left it.
        await client.query('DO 1; DO 2');
        return client.take();
      };
      expect(await record(proxy.worker.ports.split)).toEqual(await record(servers.master.port));
    });

    it.each([0, CAPABILITY.DEPRECATE_EOF])('are those of mysqld wherever a result fails, flags %i', async (flags) => {
      const handlers = ['', 'EXIT HANDLER FOR SQLEXCEPTION RESIGNAL', 'CONTINUE HANDLER FOR SQLEXCEPTION DO 0'];
      const statements: string[] = [];
      // The table has three rows, so the last of these fails only after its result.
      for (const row of [1, 2, 4]) {
        const select = `SELECT JSON_TYPE(IF(id = ${row}, v, '1')) FROM n ORDER BY id`;
        statements.push(select);
        for (const [i, handler] of handlers.entries()) {
          const body = `${handler && `DECLARE ${handler};`} ${select}; SELECT nothing; SELECT 2;`;
          await servers.both(`CREATE PROCEDURE IF NOT EXISTS d.fails${row}${i}() BEGIN ${body} END`);
          statements.push(`CALL fails${row}${i}()`);
        }
      }
      const record = async (port: number): Promise<string[]> => {
        await servers.replicate();
        using session = await RawSession.open(port, user, flags);
        const client = new PacketClient(session, flags);
        for (const sql of statements) {
          await client.query(sql);
          await client.execute((await client.prepare(sql))!, []);
        }
        return client.take();
      };
      const direct = await record(servers.master.port);
      expect(await record(proxy.worker.ports.split)).toEqual(direct);
      expect(await record(proxy.worker.ports.rw)).toEqual(direct);
      expect(proxy.worker.stats.split?.unreadable).toBe(0);
    });

    it('answer a read from the replica in these runs', async () => {
      const [row] = await servers.replica.query<{ n: number }>(
        "SELECT COUNT_FETCH AS n FROM performance_schema.table_io_waits_summary_by_table WHERE OBJECT_NAME = 'n'",
      );
      expect(Number(row?.n)).toBeGreaterThan(seeds.length);
    });

    it.each([20 * MIB + 5000, 30 * MIB, 70 * MIB])(
      'give error 1153 for a statement of %i bytes every time, and then close',
      EXTRA,
      async (bytes) => {
        const statement = encodeQueryFor(`DO '${'x'.repeat(bytes)}'`, false);
        for (let i = 0; i < 4; i += 1) {
          using session = await RawSession.open(proxy.worker.ports.split, user);
          session.send(statement);
          const { payload, sequence } = await session.next();
          expect([payload.readUInt16LE(1), sequence]).toEqual([1153, Math.ceil(bytes / (16 * MIB - 1))]);
          await expect(session.next()).rejects.toThrow('closed');
        }
      },
    );

    it('give error 1153 below 1 MiB too, also for a read on the replica', EXTRA, async () => {
      await servers.both('SET GLOBAL max_allowed_packet = 102400');
      try {
        for (const verb of ['DO', 'SELECT']) {
          using session = await RawSession.open(proxy.worker.ports.split, user);
          const [answer] = await session.ask(encodeQueryFor(`${verb} '${'x'.repeat(1_000_000)}'`, false), 1);
          expect(answer?.readUInt16LE(1)).toBe(1153);
          await expect(session.next()).rejects.toThrow('closed');
        }
      } finally {
        await servers.both(`SET GLOBAL max_allowed_packet = ${20 * MIB}`);
      }
    });
  });
}
