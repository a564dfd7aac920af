// Statements after which the replicas differ from the master without an error. Each names its row in the manual.

import type { MysqlVersion } from '../../../base/mysql-install.ts';
import type { TestCluster } from '../../support/cluster.ts';

export type Fault = Readonly<{
  /** The name of the case, and of its schema. */
  name: string;
  /** Some words of its row in mysql/REPLICATION-FAULTS.md or docs/LIMITS.md. */
  row: string;
  /** All nodes get these alike, and are proved in them before the statement runs. */
  tables: string;
  statement: string | ((cluster: TestCluster, schema: string) => Promise<void>);
  /** It gives another result on the replicas. */
  read: string;
  /** What the check names. By default it is the table `t`. */
  differs?: string;
  /** The first version on which this case works. */
  since?: MysqlVersion;
}>;

async function inSession(cluster: TestCluster, schema: string, ...statements: readonly string[]): Promise<void> {
  const session = await cluster.connect((await cluster.master()).rw, schema);
  try {
    for (const sql of statements) await session.query(sql);
  } finally {
    session.destroy();
  }
}

const ROWS = 'SELECT * FROM t ORDER BY 1, 2';
const SHOWN = 'SHOW CREATE TABLE t';
const CHILDREN = { read: 'SELECT * FROM c ORDER BY id', differs: 'c' };
const GENERATE_KEYS = "CALL mysql.phxsql_set_session('sql_generate_invisible_primary_key', 'ON')";
const GENERATES_KEYS: MysqlVersion = [8, 0, 30];
const OTHER = 'CREATE TABLE other (id SERIAL)';
/** MySQL logs the settings that a transaction has at its first write. */
const FIRST_WRITE = 'BEGIN; INSERT INTO other VALUES ()';
const RATIOS = 'CREATE TABLE t (id INT PRIMARY KEY, part DECIMAL(30, 25) AS (1 / id) STORED)';
const FAMILY = `CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE, v INT);
  CREATE TABLE c (id INT PRIMARY KEY, p INT, v INT,
    FOREIGN KEY (p) REFERENCES p (u) ON DELETE CASCADE ON UPDATE CASCADE);
  INSERT INTO p VALUES (1, 1, 1), (2, 2, 1), (3, 3, 1); INSERT INTO c (id, p) VALUES (1, 1), (2, 2), (3, 3)`;
const search = (words: string, column = 'v'): string =>
  `SELECT id FROM t WHERE MATCH (${column}) AGAINST ('${words}') ORDER BY id`;

const OF_EXPRESSIONS = 'An expression in a stored generated column';
const OF_STOPWORDS = 'DDL depends on a session value of';
const OF_EMOJIS = 'an ENUM or SET with a character beyond U+FFFF';
const OF_NUMBERING = 'An AUTO_INCREMENT column is added';

export const visit = (id: number): string =>
  `SET time_zone = '+13:00'; ${FIRST_WRITE}; INSERT INTO t (id, at) VALUES (${id}, '2020-01-02 03:00'); COMMIT`;

export const TIME_ZONE: Fault = {
  name: 'time_zone',
  row: OF_EXPRESSIONS,
  tables: `${OTHER}; CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP, day DATE AS (DATE(at)) STORED)`,
  statement: visit(1),
  read: ROWS,
};

/** Only the master's counter knows of the insert that was rolled back. */
const RENUMBERED: Fault = {
  name: 'second_auto_increment',
  row: OF_NUMBERING,
  tables: `CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name CHAR(3));
    INSERT INTO t (name) VALUES ('ann'), ('bob'); BEGIN; INSERT INTO t (name) VALUES ('eve'); ROLLBACK`,
  statement: 'ALTER TABLE t MODIFY id INT, ADD n INT AUTO_INCREMENT UNIQUE',
  read: ROWS,
};

const EMOJI_IN_A_ROW: Fault = {
  name: 'emoji_in_a_row',
  row: OF_EMOJIS,
  tables: "CREATE TABLE model (id INT PRIMARY KEY, vote ENUM('x', '👍')); INSERT INTO model VALUES (1, '👍')",
  statement: 'CREATE TABLE t (PRIMARY KEY (id)) SELECT * FROM model',
  read: ROWS,
};

export const EMOJI_WITHOUT_A_ROW: Fault = {
  name: 'emoji_without_a_row',
  row: OF_EMOJIS,
  tables: OTHER,
  statement: "CREATE TEMPORARY TABLE model (id INT PRIMARY KEY, vote ENUM('x', '👍')); CREATE TABLE t LIKE model",
  read: `WITH RECURSIVE members (n, vote) AS (SELECT 0, vote FROM (SELECT 1) AS one LEFT JOIN t ON FALSE
    UNION ALL SELECT 2, 2 FROM members WHERE n = 0) SELECT * FROM members`,
  since: [9, 7, 0],
};

/**
 * A table without a key keeps its rows in the order of their arrival, and a replica gets them in the order of the commits.
 * Only the last two of many rows differ, so that no sample finds them.
 */
function numberedAtTheEnd(name: string, statement: string, differs = 't'): Fault {
  return {
    name,
    row: OF_NUMBERING,
    tables: `CREATE TABLE t (v INT); SET cte_max_recursion_depth = 30000;
      INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30000) SELECT i FROM n`,
    async statement(cluster, schema) {
      const slow = await cluster.connect((await cluster.master()).rw, schema);
      try {
        await slow.query('BEGIN; INSERT INTO t VALUES (-1)');
        await inSession(cluster, schema, 'INSERT INTO t VALUES (-2)');
        await cluster.converged();
        await slow.query(`COMMIT; ${statement}`);
      } finally {
        slow.destroy();
      }
    },
    read: `SELECT * FROM ${differs} WHERE v < 0 ORDER BY id`,
    differs,
  };
}
const NUMBER = 'ADD id INT AUTO_INCREMENT PRIMARY KEY';

/** The server converts the text, so that the driver need not know the character set. */
const inCharset = (charset: string, sql: string): string =>
  `SET @sql = CAST(CONVERT('${sql}' USING ${charset}) AS BINARY); SET character_set_client = ${charset},
     character_set_connection = ${charset}; SET @sql = CONVERT(@sql USING ${charset}); PREPARE s FROM @sql; EXECUTE s`;

/** The cluster repairs these with its default settings. */
export const REPAIRED: readonly Fault[] = [
  TIME_ZONE,
  {
    name: 'division',
    row: OF_EXPRESSIONS,
    tables: 'CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (3)',
    statement: 'SET div_precision_increment = 20; ALTER TABLE t ADD part DECIMAL(30, 25) AS (1 / id) STORED',
    read: ROWS,
  },
  {
    name: 'late_sql_mode',
    row: 'A transaction changes `sql_mode` or `lc_time_names`',
    tables: `${OTHER}; CREATE TABLE t (id INT PRIMARY KEY, exact DATETIME(3), rough DATETIME AS (exact) STORED)`,
    statement: `${FIRST_WRITE}; SET sql_mode = 'TIME_TRUNCATE_FRACTIONAL';
      INSERT INTO t (id, exact) VALUES (1, '2020-01-01 00:00:00.9'); COMMIT`,
    read: ROWS,
  },
  {
    name: 'stopwords_off',
    row: OF_STOPWORDS,
    tables: "CREATE TABLE t (id INT PRIMARY KEY, v TEXT); INSERT INTO t VALUES (1, 'about this'), (2, 'green apple')",
    statement: 'SET innodb_ft_enable_stopword = OFF; CREATE FULLTEXT INDEX words ON t (v)',
    read: search('about'),
  },
  {
    name: 'explicit_defaults',
    row: 'A session with its own `explicit_defaults_for_timestamp`',
    tables: 'CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP NOT NULL)',
    statement: 'SET explicit_defaults_for_timestamp = OFF; OPTIMIZE TABLE t',
    read: SHOWN,
  },
  {
    name: 'older_session',
    row: 'A setting that the binlog does not record',
    tables: RATIOS,
    async statement(cluster, schema) {
      await cluster.cli(['config', 'set', 'div_precision_increment=20']);
      const older = await cluster.connect((await cluster.master()).rw, schema);
      try {
        await cluster.cli(['config', 'unset', 'div_precision_increment']);
        await cluster.healthy();
        await older.query('INSERT INTO t (id) VALUES (3)');
      } finally {
        older.destroy();
      }
    },
    read: ROWS,
  },
  {
    name: 'index_of_a_foreign_key',
    row: 'declares a foreign key without an index for it',
    tables: `CREATE TABLE p (id INT PRIMARY KEY); ${GENERATE_KEYS};
      CREATE TABLE t (p INT, v INT, FOREIGN KEY (p) REFERENCES p (id))`,
    statement: 'ALTER TABLE t ADD KEY wider (p, v)',
    read: SHOWN,
    since: GENERATES_KEYS,
  },
  EMOJI_IN_A_ROW,
  EMOJI_WITHOUT_A_ROW,
  {
    name: 'float_default',
    row: 'a FLOAT default with more than six digits',
    tables: OTHER,
    statement: 'CREATE TABLE t (id INT PRIMARY KEY, f FLOAT NOT NULL DEFAULT 1.2345678) SELECT 1 AS id',
    read: 'SELECT CAST(DEFAULT(f) AS DOUBLE) AS f FROM t',
  },
  {
    name: 'ansi_mode',
    row: 'names a character set for the table',
    tables: OTHER,
    statement: "SET sql_mode = 'ANSI'; CREATE TABLE t (id INT PRIMARY KEY) CHARSET latin1 SELECT 1 AS id",
    read: SHOWN,
  },
  {
    name: 'misread_backslash',
    row: 'names both engine and character set',
    tables: OTHER,
    statement: String.raw`${GENERATE_KEYS}; SET sql_mode = 'NO_BACKSLASH_ESCAPES';
      CREATE TABLE t (path VARCHAR(20) DEFAULT 'a\b') ENGINE = InnoDB CHARSET = utf8mb4`,
    read: SHOWN,
    since: GENERATES_KEYS,
  },
  {
    name: 'misread_table_name',
    row: 'names both engine and character set',
    tables: OTHER,
    statement: `${GENERATE_KEYS}; ${inCharset('latin1', 'CREATE TABLE café (v INT) ENGINE = InnoDB CHARSET = utf8mb4')}`,
    read: 'SHOW TABLES',
    differs: 'cafÃ©',
    since: GENERATES_KEYS,
  },
  {
    name: 'misread_view_name',
    row: 'in a session with a rare character set',
    tables: OTHER,
    statement: inCharset('hp8', 'CREATE VIEW été AS SELECT 1 AS one'),
    read: 'SHOW TABLES',
    differs: 'views',
  },
  RENUMBERED,
  numberedAtTheEnd('first_auto_increment', `ALTER TABLE t ${NUMBER}`),
  numberedAtTheEnd('renamed_at_once', `ALTER TABLE t ${NUMBER}; RENAME TABLE t TO renamed`, 'renamed'),
  {
    name: 'checks_off_in_a_trigger',
    row: 'sets `foreign_key_checks` between two changes',
    // The master does not write the child, whose last change there seems to be two hours old.
    tables: `${FAMILY}; DELETE FROM c WHERE id = 1; SET timestamp = UNIX_TIMESTAMP() - 7200; ALTER TABLE c FORCE;
      ${OTHER}; CREATE TRIGGER other AFTER INSERT ON other FOR EACH ROW BEGIN
      DELETE FROM p WHERE id = 1; SET foreign_key_checks = 0; DELETE FROM p WHERE id = 2; SET foreign_key_checks = 1; END`,
    statement: 'INSERT INTO other VALUES ()',
    ...CHILDREN,
  },
  {
    name: 'order_of_cascades',
    row: 'whose referenced key is not unique',
    tables: `SET @unused = 0 /*!80400 , restrict_fk_on_non_standard_key = OFF */; CREATE TABLE p (k INT, v INT, KEY (k));
      CREATE TABLE c (id INT PRIMARY KEY, k INT, FOREIGN KEY (k) REFERENCES p (k) ON UPDATE CASCADE);
      INSERT INTO p VALUES (1, 1), (2, 2); INSERT INTO c VALUES (1, 1), (2, 2)`,
    statement: 'UPDATE p SET k = k + 1 ORDER BY k DESC',
    ...CHILDREN,
  },
];

const OF_LOGGED_CASCADES = '`innodb_native_foreign_keys` is OFF';

/** These need innodb_native_foreign_keys OFF, and compressed transactions. */
export const WITH_LOGGED_CASCADES: readonly Fault[] = [
  {
    name: 'trigger_changes_its_parent',
    row: OF_LOGGED_CASCADES,
    tables: `${FAMILY}; CREATE TRIGGER c BEFORE UPDATE ON c FOR EACH ROW UPDATE p SET u = 9 WHERE u = OLD.p`,
    statement: 'UPDATE c SET v = 1 WHERE id = 1',
    ...CHILDREN,
  },
  {
    name: 'large_compressed_replace',
    row: OF_LOGGED_CASCADES,
    tables: `${FAMILY}; CREATE TABLE large (id SERIAL, v LONGBLOB)`,
    statement: `BEGIN; ${"INSERT INTO large (v) VALUES (REPEAT('x', 34000000)); ".repeat(2)}
      REPLACE INTO p VALUES (1, 1, 5); COMMIT`,
    ...CHILDREN,
  },
];

/** These are for a cluster with lower_case_table_names = 1 and compressed transactions. */
export const WITH_OTHER_SETTINGS: readonly Fault[] = [
  { ...EMOJI_IN_A_ROW, name: 'compressed_create' },
  { ...RENUMBERED, name: 'compressed_alter' },
  numberedAtTheEnd('other_spelling', `ALTER TABLE Other_Spelling.T ${NUMBER}`),
  numberedAtTheEnd('renamed_in_other_spelling', `ALTER TABLE T ${NUMBER}; RENAME TABLE t TO Renamed`, 'renamed'),
];

/** Both rows have the same CRC32. */
export const BUG_101828: Fault = {
  name: 'bug_101828',
  row: 'bug 101828',
  tables: "CREATE TABLE t (a VARCHAR(9), b VARCHAR(9), c INT); INSERT INTO t VALUES ('x', '', 0), ('', 'x', 0)",
  statement: "UPDATE t SET c = 1 WHERE a = ''",
  read: ROWS,
};

/** The rows stay equal, and an index finds other ones. The check only warns of these. */
export const OF_INDEXES: readonly Fault[] = [
  {
    name: 'index_in_a_time_zone',
    row: 'An index on an expression',
    tables: `${OTHER}; CREATE TABLE t (id INT PRIMARY KEY, at TIMESTAMP, KEY by_day ((DATE(at))))`,
    statement: visit(1),
    read: "SELECT id FROM t FORCE INDEX (by_day) WHERE DATE(at) = '2020-01-02'",
  },
  {
    name: 'own_stopwords',
    row: 'A FULLTEXT index is built with a session',
    tables: `CREATE TABLE list (value VARCHAR(30) PRIMARY KEY); INSERT INTO list VALUES ('apple');
      CREATE TABLE t (id INT PRIMARY KEY, v TEXT); INSERT INTO t VALUES (1, 'green apple'), (2, 'green pear')`,
    statement: "SET innodb_ft_user_stopword_table = 'own_stopwords/list'; CREATE FULLTEXT INDEX words ON t (v)",
    read: search('apple'),
  },
  {
    name: 'replaced_document',
    row: 'A FULLTEXT index loses rows',
    tables: `CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE, v TEXT, FULLTEXT (v));
      INSERT INTO t VALUES (1, 1, 'apple'), (2, 2, 'berry')`,
    statement: "REPLACE INTO t VALUES (3, 3, 'cherry'), (4, 3, 'cherry')",
    read: search('cherry'),
    since: [9, 7, 0],
  },
  {
    name: 'second_fulltext_index',
    row: 'A table gets a second FULLTEXT index',
    tables: `CREATE TABLE t (id INT PRIMARY KEY, v TEXT, w TEXT, FULLTEXT (v));
      INSERT INTO t VALUES (1, 'apple', 'apple'), (2, 'berry', 'berry');
      BEGIN; INSERT INTO t VALUES (3, 'x', 'x'); ROLLBACK; INSERT INTO t VALUES (4, 'x', 'x'); DELETE FROM t WHERE id = 4`,
    statement: `ALTER TABLE t ADD FULLTEXT (w);
      INSERT INTO t VALUES (5, 'cherry', 'cherry'); INSERT INTO t VALUES (6, 'cherry', 'cherry')`,
    read: search('cherry', 'w'),
  },
];

export const RENAMED_PARENT_KEY: Fault = {
  name: 'renamed_parent_key',
  row: 'One ALTER TABLE with `ALGORITHM=INPLACE`',
  tables: FAMILY,
  statement: 'ALTER TABLE p ADD w INT, RENAME COLUMN u TO code, ALGORITHM = INPLACE',
  ...CHILDREN,
};

export async function commit(
  cluster: TestCluster,
  { name, statement }: Pick<Fault, 'name' | 'statement'>,
): Promise<void> {
  await (typeof statement === 'string' ? inSession(cluster, name, statement) : statement(cluster, name));
}
