// Runs random statements on many kinds of tables, which a replica gets in batches with merged statements.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { TestCluster } from '../../support/cluster.ts';
import {
  beginRestore,
  countLogged,
  countRescues,
  differenceOfReplicas,
  withBacklog,
} from '../../support/differential/copies.ts';
import { twoSlowTransactions } from '../../support/faults/slow-applier.ts';
import { count } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const SESSIONS = 8;
const TRANSACTIONS = 300;
/** There are several short backlogs, because the supervisor restarts a binlogsvr that has been stopped for ten seconds. */
const BACKLOGS = count(17, 1);
/** Few enough that the sessions keep meeting each other's rows. */
const KEYS = 60;
/** Duplicate keys, deadlocks and refusals by a foreign key are part of the workload. */
const EXPECTED_ERRORS = [1062, 1205, 1213, 1451, 1452];

const SCHEMA = `CREATE DATABASE m; USE m;
  CREATE TABLE plain (id INT PRIMARY KEY, v INT, u VARCHAR(9) UNIQUE);
  CREATE TABLE counted (id INT AUTO_INCREMENT PRIMARY KEY, v INT, u VARCHAR(9), KEY (v));
  CREATE TABLE keyless (id INT, v INT, u VARCHAR(9));
  CREATE TABLE indexed (id INT, v INT, u TEXT, KEY (id));
  CREATE TABLE computed (id INT PRIMARY KEY, v INT, u VARCHAR(9), a INT AS (v + 1), b INT AS (v * 2) STORED, KEY (a));
  CREATE TABLE functional (id INT PRIMARY KEY, v INT, u VARCHAR(9), KEY ((v + id)), CHECK (id >= 0));
  CREATE TABLE parted (id INT, v INT, u BLOB, PRIMARY KEY (id, v)) PARTITION BY HASH (v) PARTITIONS 3;
  CREATE TABLE documents (id INT PRIMARY KEY, v INT, u TEXT, j JSON AS (JSON_ARRAY(u)) STORED);
  CREATE TABLE parent (id INT PRIMARY KEY, v INT, u VARCHAR(9));
  CREATE TABLE cascaded (id INT PRIMARY KEY, v INT, u VARCHAR(9),
    FOREIGN KEY (v) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE);
  CREATE TABLE grandchild (id INT PRIMARY KEY, v INT, u VARCHAR(9),
    FOREIGN KEY (v) REFERENCES cascaded (id) ON DELETE CASCADE ON UPDATE CASCADE);
  CREATE TABLE nulled (id INT PRIMARY KEY, v INT, u VARCHAR(9), FOREIGN KEY (v) REFERENCES parent (id) ON DELETE SET NULL);
  CREATE TABLE restricted (id INT PRIMARY KEY, v INT, u VARCHAR(9), FOREIGN KEY (v) REFERENCES plain (id));
  CREATE TABLE triggering (id INT PRIMARY KEY, v INT, u VARCHAR(9));
  CREATE TRIGGER copy AFTER INSERT ON triggering FOR EACH ROW INSERT INTO keyless VALUES (NEW.id, NEW.v, NEW.u);
  CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, v INT);
  CREATE TABLE items (id INT AUTO_INCREMENT PRIMARY KEY, v INT, FOREIGN KEY (v) REFERENCES orders (id))`;
const TABLES = [...SCHEMA.matchAll(/CREATE TABLE (\w+) \(id[^;]*\bu\b/g)].map(([, table]) => table as string);

/** One session runs these in turn. They give statements that are not merged, and tables with new ids. */
const INTERLUDES = [
  "SET binlog_row_image = 'MINIMAL'",
  'SET binlog_row_image = DEFAULT, binlog_rows_query_log_events = ON',
  'SET binlog_rows_query_log_events = OFF, foreign_key_checks = OFF',
  'SET foreign_key_checks = ON',
  'FLUSH LOCAL TABLES',
  "INSERT INTO mysql.time_zone (Use_leap_seconds) VALUES ('N')",
];

function statement(random: Prng): string {
  const table = random.pick(TABLES);
  const key = () => 1 + random.below(KEYS);
  const row = () => `(${key()}, ${key()}, 'w${random.below(10 * KEYS)}')`;
  return random.pick([
    `INSERT INTO ${table} (id, v, u) VALUES ${row()}`,
    `INSERT IGNORE INTO ${table} (id, v, u) VALUES ${row()}, ${row()}, ${row()}`,
    `INSERT INTO ${table} (id, v, u) VALUES ${row()}, ${row()} ON DUPLICATE KEY UPDATE v = ${key()}`,
    `REPLACE INTO ${table} (id, v, u) VALUES ${row()}`,
    `UPDATE ${table} SET v = ${key()} WHERE id = ${key()}`,
    `UPDATE ${table} SET id = ${key()} WHERE id = ${key()}`,
    `DELETE FROM ${table} WHERE id = ${key()}`,
    `DELETE FROM ${table} WHERE id IN (${key()}, ${key()})`,
    `INSERT INTO orders (v) VALUES (${key()})`,
    'INSERT INTO items (v) SELECT MAX(id) FROM orders',
  ]);
}

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
});
afterAll(() => cluster?.destroy());

/** An applier error would be healed by a second attempt or a re-clone, so equal rows alone prove too little. */
async function expectSameRowsWithoutErrors(schema: string): Promise<void> {
  expect(await differenceOfReplicas(cluster, schema)).toBeNull();
  expect(await countLogged(cluster, 'appliers stopped')).toBe(0);
}

const statementsAt = async (id: number) => {
  const sql = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_insert', 'Com_update', 'Com_delete')";
  return (await cluster.adminQuery<{ Value: string }>(id, sql)).reduce((sum, { Value }) => sum + Number(Value), 0);
};

test('a replica applies merged statements on all kinds of tables', async () => {
  const master = await cluster.master();
  const [replica] = await cluster.replicas();
  await cluster.sql(master.rw, SCHEMA);
  await cluster.converged();
  const before = await statementsAt(replica!.id);

  let changing = 0;
  const session = async (index: number, backlog: number) => {
    const random = new Prng(backlog * SESSIONS + index + 1);
    const connection = await cluster.admin(master.id);
    // InnoDB does not detect a deadlock that runs through FLUSH TABLES.
    await connection.query('USE m; SET innodb_lock_wait_timeout = 1');
    for (let i = 0; i < TRANSACTIONS; i += 1) {
      if (index === 0 && i % 20 === 0) await connection.query(INTERLUDES[(i / 20) % INTERLUDES.length]!);
      const statements = Array.from({ length: 1 + random.below(3) }, () => statement(random));
      await connection.query('BEGIN');
      for (const sql of statements) {
        const [result] = await connection.query(sql).catch((error) => {
          if (!EXPECTED_ERRORS.includes(error.errno)) throw error;
          return [{ affectedRows: 0 }];
        });
        if ((result as { affectedRows: number }).affectedRows > 0) changing += 1;
      }
      await connection.query('COMMIT');
    }
    connection.destroy();
  };
  for (let backlog = 0; backlog < BACKLOGS; backlog += 1) {
    await cluster.converged();
    await withBacklog(cluster, () => Promise.all(Array.from({ length: SESSIONS }, (_, i) => session(i, backlog))));
  }

  await expectSameRowsWithoutErrors('m');
  expect((await statementsAt(replica!.id)) - before).toBeLessThan(changing * 0.75);
});

const PAIRS = 60;
const ROWS = Array.from({ length: PAIRS }, (_, i) => 1000 + i);

test.each([
  [
    'own_key',
    'CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))',
    ROWS.map((id) => `INSERT INTO t VALUES (${id}, 'apple'); UPDATE t SET id = -id WHERE id = ${id}`),
  ],
  [
    'cascaded_key',
    `CREATE TABLE p (id INT PRIMARY KEY, s VARCHAR(9) UNIQUE); CREATE TABLE q (id INT PRIMARY KEY);
     CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), FULLTEXT (s),
       FOREIGN KEY (id) REFERENCES q (id) ON UPDATE CASCADE, FOREIGN KEY (s) REFERENCES p (s) ON UPDATE CASCADE);
     ${ROWS.map((id) => `INSERT INTO p VALUES (${id}, 'x${id}'); INSERT INTO q VALUES (${id}); INSERT INTO t VALUES (${id}, 'x${id}')`).join(';')}`,
    ROWS.map((id) => `UPDATE p SET s = 'apple ${id - 1000}' WHERE id = ${id}; UPDATE q SET id = -id WHERE id = ${id}`),
  ],
])('a FULLTEXT index finds a row whose primary key the next transaction lowers (%s)', async (schema, tables, pairs) => {
  const { rw } = await cluster.master();
  using restore = await beginRestore(cluster);
  // The DDL is part of the backlog, so the dump server is ahead of the mysqld that it asks about indexes.
  await withBacklog(cluster, () =>
    cluster.sql(rw, `CREATE DATABASE ${schema}; USE ${schema}; ${tables}; ${pairs.slice(0, PAIRS / 2).join(';')}`),
  );
  await cluster.converged();
  await withBacklog(cluster, () => cluster.sql(rw, `USE ${schema}; ${pairs.slice(PAIRS / 2).join(';')}`));
  await expectSameRowsWithoutErrors(schema);
  const matches = `SELECT COUNT(*) AS found FROM ${schema}.t WHERE MATCH (s) AGAINST ('apple' IN BOOLEAN MODE)`;
  for (const { id } of (await cluster.status()).nodes)
    expect(await cluster.adminQuery(id, matches)).toEqual([{ found: PAIRS }]);
  expect(await restore.use((restored) => restored(matches))).toEqual([{ found: PAIRS }]);
});

test('a child row is not inserted ahead of the delete of its parent, if the parent has no primary key', async () => {
  const { rw } = await cluster.master();
  await cluster.sql(
    rw,
    `CREATE DATABASE keyless_parent; USE keyless_parent; CREATE TABLE p (id INT UNIQUE);
     CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (id) ON DELETE CASCADE);
     INSERT INTO p VALUES (${ROWS.join('), (')})`,
  );
  await cluster.converged();
  const pairs = ROWS.map(
    (id) => `BEGIN; DELETE FROM p WHERE id = ${id}; INSERT INTO p VALUES (${id}); COMMIT; INSERT INTO c VALUES (${id})`,
  );
  await withBacklog(cluster, () => cluster.sql(rw, `USE keyless_parent; ${pairs.join(';')}`));
  expect(await differenceOfReplicas(cluster, 'keyless_parent')).toBeNull();
  expect(await countRescues(cluster)).toBe(0);
});

test('one long transaction on the replicas delays no commit, but a second one behind it does', async () => {
  const delayMs = async (): Promise<number | undefined> => {
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE IF NOT EXISTS slow');
    return (await cluster.status()).flow?.delayMs;
  };
  await cluster.converged();
  using slow = await twoSlowTransactions(cluster);
  expect([await delayMs(), await delayMs()]).toEqual([0, 0]);
  slow.finishFirst();
  await eventually('a delay', async () => Boolean(await delayMs()));
});
