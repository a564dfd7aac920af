/** Checks what the prefix rule assumes of a transaction that a standby's filter leaves out (binlogsvr/api/prefix-holes.ts). */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { isGtidEvent } from '../../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC } from '../../../mysql/binlog/binlog-file.ts';
import { isEmptyTransaction } from '../../../mysql/binlog/empty-transaction.ts';
import { eventsOf } from '../../../mysql/binlog/event-splitter.ts';
import { typeOfEvent } from '../../../mysql/binlog/row-transaction.ts';
import { binlogsIn } from '../../support/fixtures/archive-binlogs.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { GTIDS, MOVER_PASSWORD, StockSource } from '../standby/site.ts';

const HEARTBEAT = 'INSERT INTO mysql.heartbeat VALUES (1, 1) ON DUPLICATE KEY UPDATE value = value + 1';

let home: string;
let source: StockSource;
let replica: PlainServer;

const catchUp = async () => replica.query(`DO WAIT_FOR_EXECUTED_GTID_SET('${await source.executed()}', 60)`);

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-ignored-'));
  [source, replica] = await Promise.all([StockSource.make(home), PlainServer.make(join(home, 'replica'))]);
  await Promise.all([source.start(), replica.start([...GTIDS, '--server-id=2'])]);
  await source.populate();
  await source.server.query(
    'GRANT REPLICATION SLAVE ON *.* TO mover',
    'CREATE TABLE mysql.heartbeat (id INT PRIMARY KEY, value BIGINT)',
  );
  await replica.query(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${source.port}, SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
    'CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (mysql.heartbeat)',
  );
});
afterAll(async () => {
  await Promise.all([source?.server.kill(), replica?.kill()]);
  rmSync(home, { recursive: true, force: true });
});

test.each(['OFF', 'ON'])('an ignored transaction is logged as an empty one, with compression %s', async (setting) => {
  await replica.query(
    'STOP REPLICA',
    // Parallel workers may log an ignored transaction after a later one.
    'SET GLOBAL replica_parallel_workers = 1',
    `SET GLOBAL binlog_transaction_compression = ${setting}`,
    `START REPLICA USER = 'mover' PASSWORD = ${JSON.stringify(MOVER_PASSWORD)}`,
  );
  await catchUp();
  await replica.query('FLUSH LOCAL BINARY LOGS');
  await source.server.query(
    'INSERT INTO shop.orders VALUES (1, 1)',
    HEARTBEAT,
    'DELETE FROM shop.orders',
    'DROP TABLE IF EXISTS shop.missing',
    'SET binlog_format = STATEMENT',
    HEARTBEAT,
  );
  await catchUp();
  const transactions: Buffer[][] = [];
  for (const event of eventsOf(readFileSync(binlogsIn(replica.datadir).at(-1)!).subarray(BINLOG_MAGIC.length))) {
    if (isGtidEvent(typeOfEvent(event)!)) transactions.push([]);
    transactions.at(-1)?.push(event);
  }
  const areEmpty = transactions.map((events) => isEmptyTransaction(Buffer.concat(events)));
  expect(areEmpty).toEqual([false, true, false, false, true]);
});
