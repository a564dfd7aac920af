// Legal statements that a stock replica rejects or gets wrong. Each has a name, its tables, and the statement.

export type Case = readonly [name: string, tables: string, statement: string];

const family = (rule: string) => `CREATE TABLE p (id INT PRIMARY KEY, v INT);
  CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE ${rule});
  INSERT INTO p VALUES (1, 1), (2, 1); INSERT INTO c VALUES (1, 1), (2, 2)`;
const REPLACE_PARENTS = 'REPLACE INTO p VALUES (1, 2), (2, 2)';

const CHAIN = `${family('CASCADE')};
  CREATE TABLE g (id INT PRIMARY KEY, c INT, FOREIGN KEY (c) REFERENCES c (id) ON DELETE CASCADE);
  INSERT INTO g VALUES (1, 1), (2, 2)`;

/** A replica has no error with these, and so they must be right at the first attempt. */
export const SILENT_CASES: readonly Case[] = [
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
  [
    'grandchild_without_a_map',
    `${CHAIN}; ALTER TABLE c ADD v INT; CREATE TRIGGER c AFTER UPDATE ON c FOR EACH ROW DELETE FROM p WHERE id = 2`,
    'UPDATE c SET v = 1 WHERE id = 1',
  ],
  [
    'replace_after_a_cascade_without_a_map',
    `${family('CASCADE')}; CREATE TABLE x (id INT PRIMARY KEY); CREATE TABLE y (id INT PRIMARY KEY);
     CREATE TABLE q (id INT PRIMARY KEY, v INT); INSERT INTO q VALUES (1, 1);
     CREATE TABLE d (id INT PRIMARY KEY, q INT, FOREIGN KEY (q) REFERENCES q (id) ON DELETE CASCADE);
     INSERT INTO d VALUES (1, 1);
     CREATE TRIGGER x AFTER INSERT ON x FOR EACH ROW BEGIN UPDATE p SET v = 2; INSERT INTO y VALUES (NEW.id); END;
     CREATE TRIGGER y AFTER INSERT ON y FOR EACH ROW BEGIN DELETE FROM p WHERE id = NEW.id; REPLACE INTO q VALUES (1, 2); END`,
    'INSERT INTO x VALUES (1)',
  ],
  [
    'checks_off_in_a_trigger',
    `${family('CASCADE')}; CREATE TABLE x (id INT);
     CREATE TRIGGER x AFTER INSERT ON x FOR EACH ROW
       BEGIN SET foreign_key_checks = 0; DELETE FROM p WHERE id = 1; SET foreign_key_checks = 1; END`,
    'INSERT INTO x VALUES (1)',
  ],
  [
    'upsert_of_text_without_a_key',
    "CREATE TABLE t (id INT UNIQUE, s TEXT); INSERT INTO t VALUES (1, 'a')",
    "INSERT INTO t VALUES (1, 'b'), (1, 'c') ON DUPLICATE KEY UPDATE s = VALUES(s)",
  ],
  [
    'chain_of_text',
    "CREATE TABLE t (s TEXT); INSERT INTO t VALUES ('a'), ('b')",
    'UPDATE t SET s = CHAR(ASCII(s) + 1)',
  ],
  [
    'chain_with_a_fulltext_index',
    "CREATE TABLE t (id INT UNIQUE, s VARCHAR(9), FULLTEXT (s)); INSERT INTO t VALUES (1, 'apple')",
    "INSERT INTO t VALUES (1, 'berry'), (1, 'cherry'), (1, 'damson') ON DUPLICATE KEY UPDATE s = VALUES(s)",
  ],
];

const SHIFT: Case = [
  'shift_of_a_unique_key',
  'CREATE TABLE t (pos INT UNIQUE, v INT); INSERT INTO t VALUES (1, 1), (2, 2)',
  'UPDATE t SET pos = pos + 1 ORDER BY pos DESC',
];
const JOINED_DELETE = 'DELETE p, c FROM p JOIN c ON c.p = p.id WHERE p.id = 1';
const withoutKey = (rule: string) => family(rule).replace('c (id INT PRIMARY KEY', 'c (id INT');

/** The applier rejects these, with InnoDB's cascades or with logged ones, until they are sent row by row. */
export const REJECTED_CASES: readonly Case[] = [
  SHIFT,
  [
    'large_shift',
    `CREATE TABLE t (pos INT UNIQUE, v CHAR(200)); SET cte_max_recursion_depth = 10000;
     INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9000) SELECT i, REPEAT(i, 50) FROM n`,
    SHIFT[2],
  ],
  [
    'upsert_without_a_key',
    'CREATE TABLE t (a INT UNIQUE, b INT UNIQUE, v INT); INSERT INTO t VALUES (1, 2, 0), (2, 1, 0)',
    `INSERT INTO t VALUES (2, 3, 0), (1, 1, 0), (2, 2, 0), (1, 4, 0) ON DUPLICATE KEY UPDATE b = VALUES(b), v = v + 1`,
  ],
  [
    'ring',
    `CREATE TABLE a (id INT UNIQUE); CREATE TABLE b (id INT UNIQUE, FOREIGN KEY (id) REFERENCES a (id) ON UPDATE CASCADE);
     INSERT INTO a VALUES (1); INSERT INTO b VALUES (1); ALTER TABLE a ADD FOREIGN KEY (id) REFERENCES b (id) ON UPDATE CASCADE`,
    'UPDATE a SET id = 2 WHERE id = 1',
  ],
  ['joined_delete', CHAIN, JOINED_DELETE],
  ['joined_delete_without_a_key', withoutKey('CASCADE'), JOINED_DELETE],
  ['joined_delete_after_set_null', withoutKey('SET NULL'), JOINED_DELETE],
];

/** Only an administrator may set these. */
export const SESSION_CASES: readonly Case[] = [
  ['compressed_shift', SHIFT[1], `SET binlog_transaction_compression = ON; ${SHIFT[2]}`],
  ['compressed_replace', family('CASCADE'), `SET binlog_transaction_compression = ON; ${REPLACE_PARENTS}`],
  ['minimal_shift', SHIFT[1], `SET binlog_row_image = 'MINIMAL'; ${SHIFT[2]}`],
  [
    'partial_json_shift',
    `CREATE TABLE t (pos INT UNIQUE, j JSON); INSERT INTO t VALUES (1, '{"a": 1, "b": "${'x'.repeat(50)}"}'), (2, '{"a": 2}')`,
    `SET binlog_row_value_options = 'PARTIAL_JSON'; UPDATE t SET pos = pos + 1, j = JSON_SET(j, '$.a', 5) ORDER BY pos DESC`,
  ],
];

/** MySQL logs the child's insert as independent of the slow transaction that inserts its parent. */
export const CHILD_OVERTAKES_PARENT: Case = [
  'child_overtakes_parent',
  `CREATE TABLE p (id INT UNIQUE); CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (id));
   CREATE TABLE slow (id INT PRIMARY KEY, n INT); SET cte_max_recursion_depth = 10000;
   INSERT INTO slow WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) SELECT i, 0 FROM n`,
  [1, 2, 3]
    .map((id) => `BEGIN; UPDATE slow SET n = ${id}; INSERT INTO p VALUES (${id}); COMMIT; INSERT INTO c VALUES (${id})`)
    .join(';'),
];

/** Only a mysqld with innodb_native_foreign_keys copies a row that has no parent. */
export const REBUILD_WITH_ORPHAN: Case = [
  'rebuild_with_orphan',
  `CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (id));
   SET foreign_key_checks = 0; INSERT INTO c VALUES (1); SET foreign_key_checks = 1`,
  'ALTER TABLE c ADD v INT, ALGORITHM = COPY',
];

/** The OPTIMIZE does not get the table, and is logged all the same. A stock replica waits for ever. */
export const OPTIMIZE_BESIDE_XA: Case = [
  'optimize_beside_xa',
  'CREATE TABLE t (id INT PRIMARY KEY)',
  `XA START 'x'; INSERT INTO t VALUES (1); XA END 'x'; XA PREPARE 'x';
   SET lock_wait_timeout = 1; OPTIMIZE TABLE t; XA COMMIT 'x'; INSERT INTO t VALUES (2)`,
];

/** MySQL logs these values without escaping them. */
export const ACCOUNTS = String.raw`CREATE USER quoted REQUIRE SUBJECT '/CN=it''s' COMMENT 'it''s';
  CREATE USER slashed REQUIRE SUBJECT '/O=Acme\\, Inc.'; ALTER USER quoted REQUIRE SUBJECT '/CN=it''s' ISSUER '/CN=o''b'`;
export const REQUIREMENTS_SQL = `SELECT CAST(x509_subject AS CHAR) AS subject, CAST(x509_issuer AS CHAR) AS issuer
  FROM mysql.user WHERE user IN ('quoted', 'slashed') ORDER BY user DESC`;
export const REQUIREMENTS = [
  { subject: String.raw`/O=Acme\, Inc.`, issuer: '' },
  { subject: "/CN=it's", issuer: "/CN=o'b" },
];
