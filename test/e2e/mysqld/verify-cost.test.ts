// Counts what a comparison costs on a real server.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../base/system/system-clock.ts';
import type { NodeReader } from '../../../compare/node-reader.ts';
import type { KeyValue, Table } from '../../../compare/table.ts';
import { newProgress } from '../../../observe/check/progress.ts';
import type { Readers } from '../../../observe/check/readers.ts';
import { Verification } from '../../../observe/check/run.ts';
import { compared, ReadServer, snapshotOf } from '../../support/read-server.ts';
import { count } from '../../support/tier.ts';

const SMALL = count(3_000, 300);
const LARGE = 10 * SMALL;
/** Small chunks show a cost that grows with their number. */
const CHUNK_ROWS = 149;

let server: ReadServer;
let reader: NodeReader;
beforeAll(async () => {
  server = await ReadServer.start();
  await server.admin.query(`CREATE DATABASE c; USE c; SET cte_max_recursion_depth = ${LARGE}, sql_mode = 'ALLOW_INVALID_DATES';
    CREATE TABLE numbers (n INT PRIMARY KEY);
    INSERT INTO numbers WITH RECURSIVE s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n + 1 < ${LARGE}) SELECT n FROM s;
    SET GLOBAL range_optimizer_max_mem_size = 1`);
  reader = await server.open();
});
afterAll(() => server?.[Symbol.asyncDispose]());

/** The definition of a table, and the values of its row number n. */
type Form = readonly [definition: string, values: string];

/** The column has few values, so that chunks end among the rows that share one. */
function leading(type: string, ...values: readonly string[]): Form {
  const cases = values.map((value, i) => `WHEN ${i} THEN ${value}`).join(' ');
  return [`(a ${type}, b INT, PRIMARY KEY (a, b))`, `CASE n % ${values.length} ${cases} END, n`];
}
const ofThree = (key: string, partitions = ''): Form => [
  `(a INT, b INT, c INT, v INT, PRIMARY KEY (${key}), KEY (c)) ${partitions}`,
  'n % 2, n % 3, n, n',
];
const TEXTS = ["''", "'a'", "'A'", "'a '", "'a\\t'", "'ä'", "'ß'", "'ss'", "'z'"];
const DIRECTIONS = ['', ' DESC'];

const FORMS: readonly Form[] = [
  ['(a INT PRIMARY KEY)', 'n - 100'],
  ['(k0 INT, hash INT, PRIMARY KEY (k0, hash))', 'n % 20, n'],
  ['(a BIGINT UNSIGNED, PRIMARY KEY (a DESC))', '18446744073709551615 - n'],
  ['(a BINARY(16) PRIMARY KEY)', 'UNHEX(LEFT(SHA2(n, 256), 32))'],
  ...DIRECTIONS.flatMap((a) => DIRECTIONS.flatMap((b) => DIRECTIONS.map((c) => ofThree(`a${a}, b${b}, c${c}`)))),
  ofThree('a, b, c', 'PARTITION BY HASH (c) PARTITIONS 5'),
  ofThree('a, b DESC, c', 'PARTITION BY KEY (c) PARTITIONS 3'),
  ofThree(
    'a DESC, c',
    'PARTITION BY RANGE (c) (PARTITION p VALUES LESS THAN (99), PARTITION q VALUES LESS THAN MAXVALUE)',
  ),
  leading('TINYINT', '-128', '0', '127'),
  leading('INT ZEROFILL', '0', '10', '4294967295'),
  leading('DECIMAL(40, 30)', '-0.5', '1', `1.${'0'.repeat(29)}1`),
  leading('FLOAT', '0.1', '0.3'),
  leading('DOUBLE', '0.1', '1e300'),
  leading('BIT(9)', '0', '300'),
  leading("ENUM('z', 'a')", "'a'", "'z'"),
  leading("SET('z', 'a')", "''", "'a'", "'z,a'"),
  leading('YEAR', '0', '1901', '2000', '2155'),
  leading('DATE', "'0000-00-00'", "'0001-01-01'", "'2026-00-00'", "'2026-02-31'", "'2026-03-01'"),
  leading('DATETIME(6)', "'0000-00-00'", "'2026-02-31'", "'2026-03-01'", "'2026-03-01 00:00:00.000001'"),
  leading('TIMESTAMP(3)', "'0000-00-00'", "'2026-03-01'", "'2026-03-01 00:00:00.001'"),
  leading('TIME(1)', "'-838:59:59'", "'-00:00:00.5'", "'20:00:00'", "'100:00:00'"),
  leading('VARBINARY(4)', "X''", "X'00'", "X'0000'", "X'20'", "X'FF'"),
  ...['utf8mb4_0900_ai_ci', 'utf8mb4_bin', 'utf8mb3_general_ci', 'latin1_german2_ci', 'utf16_unicode_ci'].flatMap(
    (collation) => ['CHAR', 'VARCHAR'].map((type) => leading(`${type}(4) COLLATE ${collation}`, ...TEXTS)),
  ),
  // Some of these characters change on the way through Unicode.
  leading('VARCHAR(4) CHARSET cp932', "X'81E0'", "X'8260'", "X'8790'"),
  leading('VARCHAR(4) CHARSET cp1250', "X'41'", "X'81'", "X'98'"),
  ['(a TEXT, PRIMARY KEY (a(8)))', "CONCAT(n, ' and more')"],
  ['(a INT, b TEXT, PRIMARY KEY (a, b(8)))', "n % 7, CONCAT(n, ' and more')"],
  ["(a INT, b ENUM('z', 'a'), c INT, PRIMARY KEY (a, b, c))", 'n % 7, 1 + n % 2, n'],
  ['(a INT, b INT AS (-a) STORED INVISIBLE PRIMARY KEY)', 'n'],
  ['(a INT, b INT AUTO_INCREMENT INVISIBLE PRIMARY KEY)', 'n'],
  ['(a INT NOT NULL UNIQUE)', 'n'],
  ['(a INT)', 'n % 7'],
];

let readBefore = 0;
/** The rows of users' tables that InnoDB has read since the last call. */
async function rowsRead(): Promise<number> {
  const [[row]] = await server.admin.query<RowDataPacket[]>("SHOW GLOBAL STATUS LIKE 'Innodb_rows_read'");
  const read = Number(row?.['Value']) - readBefore;
  readBefore += read;
  return read;
}

const SUBJECT = { schema: 'c', name: 't' };

/** Returns the number of rows and the sum of their hashes. It reads no more chunks than `rowsMax` rows need. */
async function inSmallChunks(table: Table, rowsMax: number): Promise<string> {
  let [rows, sum] = [0, 0n];
  let after: KeyValue | null = null;
  for (let chunks = 0; chunks <= rowsMax / CHUNK_ROWS && (chunks === 0 || after !== null); chunks += 1) {
    const upTo: KeyValue | null = table.key.length === 0 ? null : await reader.bound(table, after, CHUNK_ROWS);
    const chunk = await reader.checksum(table, { after, upTo });
    rows += chunk.rows;
    sum += BigInt(chunk.text.split(':')[1] ?? '');
    after = upTo;
  }
  return `${rows}:${sum}`;
}

test.each(FORMS)('each row is compared once, and read at most three times, in %s', async (definition, values) => {
  await reader.leave();
  await server.admin.query(`DROP TABLE IF EXISTS t; CREATE TABLE t ${definition}`);
  for (const [from, rows] of [
    [0, SMALL],
    [SMALL, LARGE],
  ] as const) {
    const expectLinear = async (): Promise<void> => {
      const read = await rowsRead();
      expect(read).toBeGreaterThanOrEqual(rows);
      expect(read).toBeLessThanOrEqual(3 * rows);
    };
    await server.admin.query(`INSERT INTO t SELECT ${values} FROM numbers WHERE n >= ${from} AND n < ${rows}`);
    await reader.snapshot();
    const table = (await reader.table(SUBJECT)) as Table;
    const whole = await reader.checksum(table, { after: null, upTo: null });
    await rowsRead();
    expect(await inSmallChunks(table, rows)).toBe(whole.text);
    await expectLinear();
    expect((await compared([server], SUBJECT)).comparison).toMatchObject({ rows, skipped: null });
    await expectLinear();
  }
});

test('many partitions do not multiply the rows that are read', async () => {
  await reader.leave();
  const [definition, values] = ofThree('a, b, c', `PARTITION BY HASH (c) PARTITIONS ${count(499, 31)}`);
  await server.admin.query(
    `DROP TABLE IF EXISTS t; CREATE TABLE t ${definition}; INSERT INTO t SELECT ${values} FROM numbers`,
  );
  await rowsRead();
  expect((await compared([server], SUBJECT)).comparison.rows).toBe(LARGE);
  expect(await rowsRead()).toBeLessThanOrEqual(3 * LARGE);
});

/** A relay that holds back whatever a client sends to the server, and counts the requests of a reader. */
class Link implements Disposable {
  delayMs = 20;
  requests = 0;
  readonly #relay = createServer((client) => {
    const upstream = connect(server.port, '127.0.0.1');
    for (const socket of [client, upstream]) socket.setNoDelay().on('error', () => {});
    upstream.pipe(client);
    client.on('close', () => upstream.destroy());
    client.on('data', (bytes) => {
      this.requests += Number(bytes.includes('AS ms;'));
      setTimeout(() => upstream.write(bytes), this.delayMs);
    });
  });

  async listen(): Promise<number> {
    await once(this.#relay.listen(0, '127.0.0.1'), 'listening');
    return (this.#relay.address() as AddressInfo).port;
  }

  [Symbol.dispose](): void {
    this.#relay.close();
  }
}

test('time on the network does not count as work of the server, even if the link gets slower', async () => {
  using link = new Link();
  const far = await server.open(60_000, await link.listen());
  await far.snapshot();
  link.delayMs = 200;
  const [began, before] = [systemClock.now(), far.busyMs];
  await far.read(SUBJECT, ['SELECT SLEEP(0.02)']);
  expect(far.busyMs - before).toBeGreaterThan(15);
  expect(far.busyMs - before).toBeLessThan(systemClock.now() - began - 150);
});

test('verify asks a distant node about many small tables at once, and finds the one that differs', async () => {
  const TABLES = 40;
  await server.admin.query('CREATE DATABASE m; SET GLOBAL innodb_file_per_table = OFF');
  for (let i = 0; i < TABLES; i += 1) {
    await server.admin.query(
      `CREATE TABLE m.\`t?${i}\` (n INT PRIMARY KEY); INSERT INTO m.\`t?${i}\` SELECT n FROM numbers LIMIT ${i === 7 ? 3_000 : i}`,
    );
  }
  using link = new Link();
  const far = await server.open(60_000, await link.listen(), 2);
  const opened = { epoch: 1, readers: [reader, far], leftOut: new Map() } as const;
  const readers: Partial<Readers> = {
    poll: async () => ({ nodes: [], replies: new Map() }),
    open: async () => opened,
    note: async () => {},
    inSnapshot: async (_, __, work) => {
      const snapshot = await snapshotOf(opened.readers);
      // Both read the same server, so they differ only if their snapshots do.
      await server.admin.query('UPDATE m.`t?1` SET n = n + 1');
      await reader.snapshot();
      return work(snapshot);
    },
  };
  const result = await new Verification({
    only: ['m'],
    load: 100,
    clock: systemClock,
    readers: readers as Readers,
    file: { write: () => {} },
    progress: newProgress('c', 'm'),
    isolate: async () => {},
    say: () => {},
  }).run();
  expect(result).toMatchObject({ tables: TABLES, rows: 3_773, differences: [{ node: 2, table: 'm.t?1' }] });
  expect(link.requests).toBeLessThan(TABLES);
});
