// Replays the archived binlog of a real server into a copy of its earlier data, and compares the two.

import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Archive } from '../../../backup/archive/files.ts';
import { type BackupFacts, planReplay } from '../../../backup/archive/plan.ts';
import { type Replayed, replayArchive } from '../../../backup/archive/replay.ts';
import { searchArchive } from '../../../backup/archive/search.ts';
import { parseStopPoint, type StopFlags } from '../../../backup/archive/stop-point.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { OfflineServer } from '../../../mysqld/host/offline/offline-server.ts';
import { archiveBinlogs, binlogsIn, LIKE_A_MASTER, logFacts } from '../../support/fixtures/archive-binlogs.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';

const ARGS = ['--innodb-redo-log-capacity=32M'];
const CHECKSUMS = 'CHECKSUM TABLE shop.orders, shop.blobs, shop.parent, shop.child, shop.payments';

describe.runIf(FULL)('replaying the archive', () => {
  let home: string;
  let master: PlainServer;
  let archive: Archive;
  let backup: BackupFacts;
  let beforeDrop: unknown;
  let drop: string;
  let copies = 0;
  const said: string[] = [];

  const executed = async (): Promise<string> =>
    GtidSet.parse(String((await master.query('SELECT @@gtid_executed AS g'))[0]?.['g'])).toString();

  async function gtidOf(...statements: string[]): Promise<string> {
    const before = GtidSet.parse(await executed());
    await master.query(...statements);
    return GtidSet.parse(await executed())
      .subtract(before)
      .toString();
  }

  /** Restores into a new directory, and returns the results of `queries` there. */
  async function restore(flags: StopFlags, ...queries: string[]): Promise<[Replayed, ...unknown[]]> {
    copies += 1;
    const datadir = join(home, `copy-${copies}`);
    cpSync(join(home, 'backup'), datadir, { recursive: true });
    const install = testMysqlInstall();
    const plan = await planReplay(archive, [backup], parseStopPoint(flags).stop);
    const replayed = await replayArchive(plan, {
      install,
      datadir,
      args: ARGS,
      relayBytes: 300_000,
      say: (line) => said.push(line),
    });
    expect(readdirSync(datadir).filter((name) => /replay|relay/.test(name))).toEqual([]);
    const args = [...ARGS, '--skip-log-bin'];
    await using server = await OfflineServer.start({ install, datadir, args, clock: systemClock });
    const results: unknown[] = [];
    for (const query of queries) results.push(await server.query(query));
    return [replayed, ...results];
  }

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-replay-'));
    archive = { target: await openTarget(join(home, 'target')), key: null };
    master = await PlainServer.make(join(home, 'master'));
    await master.start(LIKE_A_MASTER);
    await master.query(
      'CREATE DATABASE shop',
      'CREATE TABLE shop.orders (id INT PRIMARY KEY, n INT)',
      'CREATE TABLE shop.blobs (id INT PRIMARY KEY, b LONGBLOB)',
      'CREATE TABLE shop.payments (id INT PRIMARY KEY)',
      'CREATE TABLE shop.parent (id INT PRIMARY KEY)',
      'CREATE TABLE shop.child (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES shop.parent (id) ON DELETE CASCADE)',
      `CREATE PROCEDURE shop.fill (a INT, b INT) WHILE a < b DO
         INSERT INTO shop.orders VALUES (a, 0); UPDATE shop.orders SET n = n + 1 WHERE id = a DIV 7; SET a = a + 1;
       END WHILE`,
    );
    backup = { gtidSet: await executed(), finishedAt: new Date().toISOString() };
    await master.stop();
    cpSync(master.datadir, join(home, 'backup'), {
      recursive: true,
      filter: (path) => !/binlog\.|auto\.cnf/.test(path),
    });
    await master.start(LIKE_A_MASTER);
    await master.query('CALL shop.fill(0, 700)', 'FLUSH BINARY LOGS', 'CALL shop.fill(700, 1000)');
    await master.query("XA START 'a'", 'INSERT INTO shop.payments VALUES (1)', "XA END 'a'", "XA PREPARE 'a'");
    await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(await executed()));
    await master.query(
      'INSERT INTO shop.blobs SELECT id, REPEAT(CHAR(65 + id), 1000000) FROM shop.orders WHERE id < 20',
      "XA COMMIT 'a'",
      "CREATE USER app IDENTIFIED BY 'a secret'",
      'GRANT SELECT ON shop.* TO app',
      'SET @t = NOW() + INTERVAL 1 DAY',
      'CREATE EVENT shop.paused ON SCHEDULE EVERY 1 DAY STARTS @t DISABLE DO DO 1',
      'INSERT INTO shop.parent VALUES (1), (2), (3)',
      'INSERT INTO shop.child VALUES (1, 1), (2, 2), (3, 3)',
      'REPLACE INTO shop.parent VALUES (3)',
      'CALL shop.fill(1000, 1100)',
      'USE shop',
      'DELETE p, c FROM parent p JOIN child c ON c.p = p.id WHERE p.id = 1',
      'CALL shop.fill(1100, 1200)',
      'SET SESSION binlog_transaction_compression = ON',
      'DELETE FROM shop.orders WHERE id BETWEEN 500 AND 599',
    );
    beforeDrop = await master.query(CHECKSUMS);
    await master.query("XA START 'b'", 'INSERT INTO shop.payments VALUES (2)', "XA END 'b'", "XA PREPARE 'b'");
    drop = await gtidOf('USE shop', 'DROP TABLE orders');
    await master.query("XA COMMIT 'b'");
    await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(await executed()));
  });

  afterAll(async () => {
    await master?.kill();
    rmSync(home, { recursive: true, force: true });
  });

  it('gives the data of the master, with its accounts and its disabled events', async () => {
    const [replayed, sums, users, events] = await restore(
      {},
      CHECKSUMS,
      "SELECT db FROM mysql.db WHERE user = 'app'",
      'SELECT status AS s FROM information_schema.EVENTS',
    );
    expect(replayed).toMatchObject({ gtidSet: await executed(), preparedXa: [] });
    expect(sums).toEqual(await master.query(CHECKSUMS));
    expect(said).toContain('mysqld rejected a row of shop.child. Replaying its changes row by row.');
    expect([users, events]).toEqual([[{ db: 'shop' }], [{ s: 'DISABLED' }]]);
  });

  it('stops before a DROP TABLE, and rolls back what was prepared there', async () => {
    const [replayed, sums, prepared] = await restore({ beforeGtid: drop }, CHECKSUMS, 'XA RECOVER');
    expect(replayed.preparedXa).toEqual(["X'62',X'',1"]);
    expect([sums, prepared]).toEqual([beforeDrop, []]);
  });

  it('finds the DROP TABLE, and a large DELETE in a compressed transaction', async () => {
    const found = await Array.fromAsync(searchArchive(archive, { tables: ['shop.orders'], kinds: ['ddl', 'delete'] }));
    expect(found.slice(-2)).toMatchObject([
      { changes: [{ table: 'shop.orders', kind: 'delete', rows: 100 }] },
      { gtid: drop, statement: expect.stringContaining('DROP TABLE `orders`') },
    ]);
    const accounts = await Array.fromAsync(searchArchive(archive, { match: 'create user' }));
    expect(accounts.map(({ statement }) => statement)).toEqual(["CREATE USER 'app'@'%' IDENTIFIED …"]);
  });

  it('names a transaction that cannot be applied, and passes it once an operator has skipped it', async () => {
    await master.query('SET sql_log_bin = 0', 'INSERT INTO shop.payments VALUES (9)');
    const bad = await gtidOf('UPDATE shop.payments SET id = 10 WHERE id = 9');
    await master.query('INSERT INTO shop.payments VALUES (11)');
    await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(await executed()));
    await expect(restore({})).rejects.toThrow(`mysqld cannot apply ${bad} (error 1032)`);
    await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(await executed(), { skipped: bad }));
    const [, ids] = await restore({}, 'SELECT GROUP_CONCAT(id ORDER BY id) AS ids FROM shop.payments');
    expect(ids).toEqual([{ ids: '1,2,11' }]);
  });
});

it.runIf(FULL)('replays binlog files that use the same XIDs, as those of two masters may', async () => {
  const home = mkdtempSync(join(tmpdir(), 'phx-replay-'));
  const master = await PlainServer.make(join(home, 'master'));
  onTestFinished(async () => {
    await master.kill();
    rmSync(home, { recursive: true, force: true });
  });
  const executed = async (): Promise<string> =>
    GtidSet.parse(String((await master.query('SELECT @@gtid_executed AS g'))[0]?.['g'])).toString();
  await master.start(LIKE_A_MASTER);
  await master.query('CREATE DATABASE shop', 'CREATE TABLE shop.orders (id INT AUTO_INCREMENT PRIMARY KEY)');
  const backup = { gtidSet: await executed(), finishedAt: new Date().toISOString() };
  await master.stop();
  const datadir = join(home, 'copy');
  cpSync(master.datadir, datadir, { recursive: true, filter: (path) => !/binlog\.|auto\.cnf/.test(path) });
  // An XID is the number of a query since mysqld started. DDL between the rows keeps them out of batches.
  const statements = ['INSERT INTO shop.orders VALUES ()', 'CREATE TABLE shop.t (id INT)', 'DROP TABLE shop.t'];
  let gtidSet = '';
  for (let life = 0; life < 2; life += 1) {
    await master.start(LIKE_A_MASTER);
    await master.query(...Array.from({ length: 10 }, () => statements).flat());
    gtidSet = await executed();
    await master.stop();
  }
  const archive = { target: await openTarget(join(home, 'target')), key: null };
  await archiveBinlogs(archive, binlogsIn(master.datadir), logFacts(gtidSet));
  const plan = await planReplay(archive, [backup], parseStopPoint({}).stop);
  const replayed = await replayArchive(plan, { install: testMysqlInstall(), datadir, args: ARGS });
  expect(replayed).toMatchObject({ gtidSet, transactions: 60 });
});
