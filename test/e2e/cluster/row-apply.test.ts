import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';

const SESSIONS = 8;
const TRANSACTIONS = FULL ? 5_000 : 300;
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
  CREATE TABLE searched (id INT PRIMARY KEY, v INT, u TEXT, j JSON AS (JSON_ARRAY(u)) STORED, FULLTEXT (u));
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
  cluster = await TestCluster.start();
});
afterAll(() => cluster?.destroy());

/** An applier error would be healed by a second attempt or a re-clone, so equal rows alone prove too little. */
async function expectSameRowsWithoutErrors(schema: string): Promise<void> {
  const { nodes } = await cluster.converged(120_000);
  expect(new Set(await cluster.checksums(schema)).size).toBe(1);
  for (const { id } of nodes) {
    const lines = readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8').split('\n');
    expect(lines.filter((line) => line.includes('appliers stopped'))).toEqual([]);
  }
}

const family = (rule: string) => `CREATE TABLE p (id INT PRIMARY KEY, v INT);
  CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE ${rule});
  INSERT INTO p VALUES (1, 1), (2, 1); INSERT INTO c VALUES (1, 1), (2, 2)`;
const REPLACE_PARENTS = 'REPLACE INTO p VALUES (1, 2), (2, 2)';

test.each([
  // From MySQL 9.6 on, a replica that followed the foreign keys would get other rows or an error from these.
  ['replace_cascade', family('CASCADE'), REPLACE_PARENTS],
  ['replace_set_null', family('SET NULL'), REPLACE_PARENTS],
  ['replace_restrict', family('RESTRICT'), REPLACE_PARENTS],
  [
    'replace_in_a_cycle',
    `CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE, p INT, FOREIGN KEY (p) REFERENCES t (id) ON DELETE SET NULL);
     INSERT INTO t VALUES (2, 6, NULL), (3, NULL, NULL)`,
    'REPLACE INTO t VALUES (3, 6, 2)',
  ],
  [
    'delete_ignore',
    `CREATE TABLE p (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
     CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE RESTRICT);
     INSERT INTO p VALUES (4, NULL), (6, NULL), (2, 6); INSERT INTO c VALUES (1, 2)`,
    'DELETE IGNORE FROM p WHERE id IN (4, 6)',
  ],
  // In these two the master logs the children without a table map, so a replica has to run the cascade itself.
  [
    'nested_triggers',
    `${family('CASCADE')}; CREATE TABLE x (id INT PRIMARY KEY); CREATE TABLE y (id INT PRIMARY KEY);
     CREATE TRIGGER x AFTER INSERT ON x FOR EACH ROW BEGIN UPDATE p SET v = 2; INSERT INTO y VALUES (NEW.id); END;
     CREATE TRIGGER y AFTER INSERT ON y FOR EACH ROW DELETE FROM p WHERE id = NEW.id`,
    'INSERT INTO x VALUES (1)',
  ],
  [
    'prepared_without_checks',
    `${family('CASCADE')}; CREATE TABLE x (id INT);
     CREATE TRIGGER p AFTER DELETE ON p FOR EACH ROW INSERT INTO x VALUES (OLD.id)`,
    `SET foreign_key_checks = 0; PREPARE s FROM 'DELETE FROM p WHERE id = 1'; SET foreign_key_checks = 1; EXECUTE s`,
  ],
])("replicas get the master's rows whatever it makes of foreign keys (%s)", async (schema, tables, statement) => {
  const { rw } = await cluster.master();
  await cluster.sql(rw, `CREATE DATABASE ${schema}; USE ${schema}; ${tables}`);
  // Older versions refuse some of these statements.
  await cluster.sql(rw, `USE ${schema}; ${statement}`).catch((error) => expect([1451, 1452]).toContain(error.errno));
  await expectSameRowsWithoutErrors(schema);
});

test('a replica applies merged statements on all kinds of tables', async () => {
  const master = await cluster.master();
  const [replica] = await cluster.replicas();
  await cluster.sql(master.rw, SCHEMA);
  await cluster.converged();
  const statementsAt = async (id: number) => {
    const sql = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_insert', 'Com_update', 'Com_delete')";
    return (await cluster.adminQuery<{ Value: string }>(id, sql)).reduce((sum, { Value }) => sum + Number(Value), 0);
  };
  const before = await statementsAt(replica!.id);

  let changing = 0;
  const session = async (index: number) => {
    const random = new Prng(index + 1);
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
  // What arrives as a backlog is batched at any rate of commits. The other replica gets the transactions as they come.
  kill(replica!.pids.binlogsvr, 'SIGSTOP');
  try {
    await Promise.all(Array.from({ length: SESSIONS }, (_, index) => session(index)));
  } finally {
    kill(replica!.pids.binlogsvr, 'SIGCONT');
  }

  await expectSameRowsWithoutErrors('m');
  expect((await statementsAt(replica!.id)) - before).toBeLessThan(changing * 0.75);
});
