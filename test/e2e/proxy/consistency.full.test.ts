import { randomUUID } from 'node:crypto';
import { closeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { fastClock } from '../../../proxy/relay/fast-clock.ts';
import { LogPosition } from '../../../proxy/split/consistency/log-position.ts';
import { type Consistency, readFloorFor } from '../../../proxy/split/consistency/read-floor.ts';
import { createSharedFile } from '../../../proxy/split/consistency/shared-writes.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../../proxy/split/split-port.ts';
import { FULL } from '../../support/tier.ts';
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
      const position: LogPosition = new LogPosition(fastClock, async (ticket) => {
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

  it('node: no read goes to a replica that lacks a write, however it was committed', async () => {
    const workers = await node('node');
    const readers = await Promise.all(workers.map((worker) => dial(worker)));
    const readAt = (): Promise<string[]> => Promise.all(readers.map((reader) => who(reader)));
    for (const statements of COMMITS) {
      const writer = await dial(workers[0], { multipleStatements: true });
      for (const sql of statements.slice(0, -1)) await writer.query(sql);
      await servers.replicate();
      expect(await readAt(), `before ${statements.join('; ')}`).toEqual(['slave', 'slave']);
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

  it('node: ordinary traffic needs no barrier', async () => {
    const [first, second] = await node('node');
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
    ['node', 'master', 'slave'],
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
