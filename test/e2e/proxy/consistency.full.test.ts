// Tests which writes a read sees across connections and proxy workers.

import { randomUUID } from 'node:crypto';
import { closeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../base/system/system-clock.ts';
import { LogPosition } from '../../../proxy/split/consistency/log-position.ts';
import { type Consistency, readFloorFor } from '../../../proxy/split/consistency/read-floor.ts';
import { createSharedFile } from '../../../proxy/split/consistency/table-locks.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { TestWorker } from '../../unit/proxy/fakes.ts';
import { dial, TwoServers, who } from './two-servers.ts';

const INSERT = "INSERT INTO t (v) VALUES ('x')";

/** Ways to commit. The last statement of each is the one whose OK acknowledges the write. */
const COMMITS: readonly (readonly string[])[] = [
  [INSERT],
  ['BEGIN', INSERT, 'COMMIT'],
  ['BEGIN', INSERT, 'COMMIT AND CHAIN'],
  ['BEGIN', INSERT, 'BEGIN'],
  ['BEGIN', INSERT, 'LOCK TABLES t READ'],
  ['SET autocommit = 0', INSERT, 'SET autocommit = 1'],
  ['SET autocommit = 0', 'LOCK TABLES t WRITE', INSERT, 'UNLOCK TABLES'],
  ["XA START 'x'", INSERT, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"],
  [`DO 1; ${INSERT}; DO 1`],
  ['CALL commits_by_begin()'],
  ['SELECT writes()'],
  ['/*phxsql:master*/ SELECT * FROM writing_view'],
  ['SELECT * FROM writing_view'],
  ['BEGIN', 'SELECT * FROM writing_view', 'COMMIT'],
  ['SET session_track_gtids = OFF', INSERT],
  ['SET session_track_gtids = OFF', 'SET @a = writes()'],
  ["ALTER TABLE t COMMENT 'changed'"],
];

/**
 * The replica executes nothing until `replicate` is called, so a read that must see a write has to go to the master.
 */
describe.runIf(FULL)('consistency across connections and workers', () => {
  let servers: TwoServers;
  let barriers = 0;

  beforeAll(async () => {
    servers = await TwoServers.start();
    await servers.both(`SET GLOBAL log_bin_trust_function_creators = ON;
      CREATE FUNCTION d.writes() RETURNS INT BEGIN INSERT INTO d.t (v) VALUES ('x'); RETURN 1; END;
      CREATE VIEW d.writing_view AS SELECT d.writes() AS n;
      CREATE PROCEDURE d.commits_by_begin() BEGIN START TRANSACTION; DO d.writes(); START TRANSACTION; END`);
  });
  afterAll(() => servers?.[Symbol.asyncDispose]());

  /** Starts two workers of one node. The master's gtid_executed stands in for the log. */
  async function node(consistency: Consistency): Promise<readonly [TestWorker, TestWorker]> {
    const fd = createSharedFile(2, tmpdir());
    onTestFinished(() => closeSync(fd));
    const start = async (index: number): Promise<TestWorker> => {
      const position: LogPosition = new LogPosition(systemClock, async (ticket) => {
        barriers += 1;
        const [row] = await servers.master.query<{ g: string }>('SELECT @@GLOBAL.gtid_executed AS g');
        position.answered(ticket, row!.g);
      });
      const floor = readFloorFor(consistency, position, { fd, index, workers: 2 });
      const limits = { ...DEFAULT_SPLIT_LIMITS, replicaWaitMs: 0, replicaPauseMs: 0 };
      const proxy = await TestWorker.start({}, { split: { limits, settings: DEFAULT_SPLIT_SETTINGS, floor } });
      onTestFinished(() => proxy[Symbol.asyncDispose]());
      proxy.master(1, servers.master.port, 1, 3_600_000);
      proxy.replicas({ node: 2, port: servers.replica.port });
      return proxy;
    };
    await servers.replicate();
    return [await start(0), await start(1)];
  }

  it('with consistency global, no read goes to a replica that lacks a write, however it was committed', async () => {
    const workers = await node('global');
    const readers = await Promise.all(workers.map((worker) => dial(worker)));
    const readAt = (): Promise<string[]> => Promise.all(readers.map((reader) => who(reader)));
    for (const statements of COMMITS) {
      const writer = await dial(workers[0], { multipleStatements: true });
      for (const sql of statements.slice(0, -1)) await writer.query(sql);
      await servers.replicate();
      const before = statements.includes('LOCK TABLES t WRITE') ? 'master' : 'slave';
      expect(await readAt(), `before ${statements.join('; ')}`).toEqual([before, before]);
      await writer.query(statements.at(-1)!);
      expect(await readAt(), statements.join('; ')).toEqual(['master', 'master']);
      await writer.end();
    }
  });

  it('a read on the master waits for what a replica has shown to a client with EOF packets', async () => {
    const [worker] = await node('session');
    const reader = await dial(worker);
    const atMaster = (): Promise<string> => who(reader, '/*phxsql:master*/ SELECT name FROM who');
    expect([await who(reader), await atMaster()]).toEqual(['slave', 'master']);
    await servers.replica.query(`SET GLOBAL gtid_purged = '+${randomUUID()}:1'`);
    expect(await who(reader)).toBe('slave');
    await expect(atMaster()).rejects.toThrow('may already be visible on a replica');
    await servers.replicate();
    expect(await atMaster()).toBe('master');
  });

  describe('table locks', () => {
    const LOCK = 'LOCK TABLES t WRITE';
    const READ = 'SELECT name FROM who WHERE (SELECT COUNT(*) FROM t) >= 0';

    async function connect(worker: TestWorker): Promise<Connection> {
      const connection = await dial(worker, { multipleStatements: true });
      onTestFinished(() => connection.destroy());
      return connection;
    }
    const waiting = (server: 'master' | 'replica', count: number): Promise<boolean> =>
      eventually(`${count} sessions that wait on the ${server}`, async () => {
        const sql = "SELECT 1 FROM performance_schema.processlist WHERE STATE LIKE '%lock'";
        return (await servers[server].query(sql)).length === count;
      });

    it.each(['session', 'global'] as const)(
      '%s: reads on all workers wait, and then see every write',
      async (level) => {
        const workers = await node(level);
        const [writer, ...readers] = [await connect(workers[0]), await connect(workers[0]), await connect(workers[1])];
        const readAt = (): Promise<string[]> => Promise.all(readers.map((reader) => who(reader, READ)));
        const idle = await connect(workers[1]);
        expect(await readAt()).toEqual(['slave', 'slave']);
        await writer.query(LOCK);
        await writer.query(INSERT);
        await servers.replicate();
        const reads = readAt();
        await waiting('master', 2);
        await writer.query(INSERT);
        await writer.query('UNLOCK TABLES');
        expect(await reads).toEqual(['master', 'master']);
        // The lock is gone, but the replica still shows only the first write.
        expect(await who(idle, READ)).toBe('master');
        await servers.replicate();
        expect([...(await readAt()), await who(idle, READ)]).toEqual(['slave', 'slave', 'slave']);
      },
    );

    it('count from the start of a query with several statements', async () => {
      const [first, second] = await node('global');
      const [writer, gate, reader] = [await connect(first), await connect(first), await connect(second)];
      await gate.query("DO GET_LOCK('gate', 0)");
      const written = writer.query(`${LOCK}; ${INSERT}; DO GET_LOCK('gate', 60); ${INSERT}; UNLOCK TABLES`);
      await waiting('master', 1);
      await servers.replicate();
      const read = who(reader, READ);
      await waiting('master', 2);
      await gate.query("DO RELEASE_LOCK('gate')");
      await written;
      expect(await read).toBe('master');
    });

    it.each([
      ['UNLOCK TABLES', (writer: Connection) => writer.query('UNLOCK TABLES')],
      ['BEGIN', (writer: Connection) => writer.query('BEGIN')],
      ['a reset', (writer: Connection) => (writer as unknown as { reset(): Promise<void> }).reset()],
      ['COM_CHANGE_USER', (writer: Connection) => writer.changeUser({ database: 'd' })],
      ['the connection', (writer: Connection) => writer.destroy()],
    ])('end with %s', async (_, end) => {
      const [first, second] = await node('global');
      const [writer, reader] = [await connect(first), await connect(second)];
      await writer.query(LOCK);
      expect(await who(reader)).toBe('master');
      await end(writer);
      await eventually('a read on the replica', async () => (await who(reader, READ)) === 'slave');
    });

    it('keep no read from the replica if they are only for reading, or were refused', async () => {
      const [worker] = await node('global');
      const [writer, reader] = [await connect(worker), await connect(worker)];
      await expect(writer.query('LOCK TABLES nothing WRITE')).rejects.toMatchObject({ errno: 1146 });
      expect(await who(reader, READ)).toBe('slave');
      await writer.query('LOCK TABLES t READ');
      expect(await who(reader, READ)).toBe('slave');
    });

    it('count although the session has switched their reports off', async () => {
      const [worker] = await node('global');
      const [writer, reader] = [await connect(worker), await connect(worker)];
      await writer.query('SET session_track_transaction_info = OFF');
      await writer.query(LOCK);
      expect(await who(reader)).toBe('master');
    });

    it.each([
      ['runs again on the master', 'master'],
      ['is not repeated after KILL QUERY', 1317],
    ])('a read that the replica had not begun before the lock %s', async (_, outcome) => {
      const [first, second] = await node('global');
      const [writer, reader] = [await connect(first), await connect(second)];
      const delayer = await dial(first, { port: servers.replica.port });
      onTestFinished(() => delayer.destroy());
      await servers.replica.query('SET GLOBAL super_read_only = OFF');
      await delayer.query(LOCK);
      const read = who(reader, READ).catch(({ errno }) => errno);
      await waiting('replica', 1);
      await writer.query(`${LOCK}; ${INSERT}; ${INSERT}; UNLOCK TABLES`);
      if (outcome === 1317) await writer.query(`KILL QUERY ${reader.threadId}`);
      else await delayer.query('UNLOCK TABLES');
      expect(await read).toBe(outcome);
      await servers.replicate();
      expect(await who(reader)).toBe('slave');
    });

    it('a read that has to follow the previous statement to the replica gets an error', async () => {
      const [worker] = await node('global');
      const [writer, reader] = [await connect(worker), await connect(worker)];
      expect(await who(reader, READ)).toBe('slave');
      await writer.query(LOCK);
      expect(await who(reader, 'SELECT FOUND_ROWS() AS name')).toBe('1');
      await expect(reader.query('SELECT ROW_COUNT(), v FROM t')).rejects.toMatchObject({ errno: 1105 });
    });

    it.each([
      ["DO GET_LOCK('l', 0)", "SELECT GET_LOCK('l', 60)", "DO RELEASE_LOCK('l')"],
      ["DO GET_LOCK('l', 0)", "/*phxsql:slave*/ SELECT GET_LOCK('l', 60)", "DO RELEASE_LOCK('l')"],
      [LOCK, 'LOCK TABLES t READ; UNLOCK TABLES', 'UNLOCK TABLES'],
      [LOCK, 'BEGIN; SELECT COUNT(*) FROM t; COMMIT', 'UNLOCK TABLES'],
    ])(
      'a session sees what was written under %s through any port, once it has waited in %s',
      async (lock, wait, unlock) => {
        const [worker] = await node('session');
        const [writer, reader] = [await dial(worker, { port: worker.worker.ports.rw }), await connect(worker)];
        onTestFinished(() => writer.destroy());
        expect(await who(reader)).toBe('slave');
        await writer.query(lock);
        const waited = reader.query(wait);
        await waiting('master', 1);
        await writer.query(INSERT);
        await writer.query(unlock);
        await waited;
        expect(await who(reader)).toBe('master');
      },
    );
  });

  it('with consistency session, ordinary traffic needs no read barrier', async () => {
    const [first, second] = await node('session');
    const [writer, reader] = [await dial(first), await dial(second)];
    const round = async (): Promise<void> => {
      for (const sql of ['SET NAMES utf8mb4', INSERT, 'BEGIN', INSERT, 'SAVEPOINT s', 'SELECT 1', 'COMMIT']) {
        await writer.query(sql);
      }
      await writer.execute(INSERT);
      await writer.query('SELECT LAST_INSERT_ID()');
      await writer.query('SHOW TABLES');
      await writer.ping();
      await servers.replicate();
      expect(await who(reader)).toBe('slave');
    };
    await round();
    const before = barriers;
    await round();
    expect(barriers).toBe(before);
  });

  it.each([
    ['session', 'slave', 'slave'],
    ['global', 'master', 'master'],
  ] as const)(
    '%s: reads go to the %s after a write at this node, to the %s after one elsewhere',
    async (level, here, away) => {
      const [first, second] = await node(level);
      const [writer, reader] = [await dial(first), await dial(second)];
      expect(await who(reader)).toBe('slave');
      await writer.query(INSERT);
      expect(await who(reader)).toBe(here);
      await servers.replicate();
      expect(await who(reader)).toBe('slave');
      await servers.master.query("INSERT INTO d.t (v) VALUES ('x')");
      expect(await who(reader)).toBe(away);
    },
  );
});
