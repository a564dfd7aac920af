/**
 * Finds the statements that a read-only mysqld writes to its binlog, which on a replica costs a restart (docs/MYSQL.md).
 * MySQL refuses only the commands that sql_parse.cc marks as changing data. The others that call write_bin_log, or that
 * have an event of their own, are tried here, with one or two of each marked kind.
 */

import { expect, test } from 'vitest';
import { ROOT_DYNAMIC_PRIVILEGES, ROOT_PRIVILEGES } from '../../../mysql/restrictions/privileges.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld } from '../../support/mysqld.ts';

const FLUSHES = ['STATUS', 'TABLES', 'TABLES t', 'USER_RESOURCES', 'OPTIMIZER_COSTS'];
const MAINTENANCE = ['ANALYZE', 'OPTIMIZE', 'REPAIR'].flatMap((verb) =>
  ['t', 'v', 'missing'].map((name) => `${verb} TABLE ${name}`),
);
const HISTOGRAMS = ['UPDATE', 'DROP'].map((verb) => `ANALYZE TABLE t ${verb} HISTOGRAM ON c`);
const HAVE_A_LOCAL_FORM = [
  ...MAINTENANCE,
  ...HISTOGRAMS,
  ...[...FLUSHES, 'PRIVILEGES', 'LOGS', 'ERROR LOGS', 'ENGINE LOGS', 'RELAY LOGS'].map((what) => `FLUSH ${what}`),
];
const xa = (...work: string[]): string =>
  ["XA START 'x'", ...work, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"].join('; ');
const TEMPORARY = 'CREATE TEMPORARY TABLE tmp (id INT PRIMARY KEY)';
const OTHERS = [
  ...['ANALYZE', 'OPTIMIZE', 'REPAIR', 'TRUNCATE', 'REBUILD'].map((verb) => `ALTER TABLE p ${verb} PARTITION p0`),
  ...[
    'CHECK TABLE t',
    'CHECKSUM TABLE t',
    'FLUSH TABLES t WITH READ LOCK',
    'FLUSH TABLES t FOR EXPORT',
    'CACHE INDEX t IN default',
  ],
  ...[
    'INSERT INTO t VALUES (2, 2)',
    'DELETE FROM t WHERE id = 9',
    'DELETE t FROM t JOIN p',
    'UPDATE t, p SET c = 5',
    'TRUNCATE t',
  ],
  ...[
    'DO writes()',
    'SELECT writes()',
    'CREATE TABLE IF NOT EXISTS t (id INT)',
    'DROP TABLE IF EXISTS missing',
    'RENAME TABLE t TO u',
  ],
  ...['VIEW', 'TRIGGER', 'EVENT', 'PROCEDURE', 'FUNCTION', 'DATABASE', 'USER', 'ROLE', 'SERVER'].map(
    (kind) => `DROP ${kind} IF EXISTS missing`,
  ),
  ...[
    'CREATE DATABASE IF NOT EXISTS d',
    'ALTER DATABASE d CHARSET latin1',
    "ALTER FUNCTION writes COMMENT 'x'",
    'ALTER VIEW v AS SELECT 1',
  ],
  ...[
    "SET PASSWORD = 'x'",
    "ALTER USER USER() IDENTIFIED BY 'x'",
    'SET DEFAULT ROLE NONE TO reader',
    'GRANT SELECT ON d.* TO reader',
  ],
  ...[
    'ALTER INSTANCE ROTATE INNODB MASTER KEY',
    'DROP SPATIAL REFERENCE SYSTEM IF EXISTS 7',
    "CREATE TABLESPACE s ADD DATAFILE 's.ibd'",
  ],
  ...[
    'INSERT INTO tmp VALUES (1)',
    'TRUNCATE tmp',
    'ALTER TABLE tmp ADD c INT',
    'CREATE INDEX i ON tmp (id)',
    'DROP TABLE tmp',
  ].map((sql) => `${TEMPORARY}; ${sql}`),
  'BEGIN; SELECT * FROM t FOR SHARE; SAVEPOINT s; ROLLBACK TO s; COMMIT',
  xa(),
  xa('SELECT * FROM t FOR SHARE'),
];

const setup = (
  dynamic: readonly string[],
): string => `SET sql_log_bin = 0; SET GLOBAL super_read_only = OFF, GLOBAL offline_mode = OFF, GLOBAL rpl_semi_sync_source_enabled = OFF;
  CREATE DATABASE d; USE d; CREATE TABLE t (id INT PRIMARY KEY, c INT); CREATE VIEW v AS SELECT * FROM t;
  CREATE TABLE p (id INT PRIMARY KEY) PARTITION BY HASH (id); INSERT INTO t VALUES (1, 1); INSERT INTO p VALUES (1);
  CREATE FUNCTION writes() RETURNS INT BEGIN DELETE FROM t; RETURN 1; END;
  CREATE USER reader, application, administrator; GRANT SELECT ON d.* TO reader; GRANT ALL ON d.* TO application;
  GRANT ${[...ROOT_PRIVILEGES, ...dynamic]} ON *.* TO administrator WITH GRANT OPTION;
  SET GLOBAL super_read_only = ON; SET sql_log_bin = 1`;

test('only the statements that the manual lists are logged, and none changes a row', async () => {
  await using server = await startTestMysqld();
  const known = (await server.query<{ Privilege: string }>('SHOW PRIVILEGES')).map(({ Privilege }) => Privilege);
  await server.query(setup(ROOT_DYNAMIC_PRIVILEGES.filter((name) => known.includes(name))));
  const state = async () => JSON.stringify(await server.query('SELECT @@gtid_executed'));
  const loggedFor = async (user: string): Promise<string[]> => {
    const logged = [];
    for (const sql of [
      ...HAVE_A_LOCAL_FORM,
      ...HAVE_A_LOCAL_FORM.map((each) => each.replace(' ', ' LOCAL ')),
      ...OTHERS,
    ]) {
      const before = await state();
      const connection = await createConnection({
        socketPath: server.socket,
        user,
        database: 'd',
        multipleStatements: true,
      });
      await connection.query(sql).catch(({ errno }) => expect(errno, sql).not.toBe(1064));
      await connection.end();
      if ((await state()) !== before) logged.push(sql);
    }
    return logged;
  };
  const ofTables = [...MAINTENANCE.filter((sql) => !/^OPTIMIZE|^ANALYZE TABLE t/.test(sql)), ...HISTOGRAMS];
  const flushes = [...FLUSHES, ...(known.includes('FLUSH_PRIVILEGES') ? ['PRIVILEGES'] : [])].map(
    (what) => `FLUSH ${what}`,
  );
  expect(await loggedFor('reader')).toEqual([]);
  expect(await loggedFor('application')).toEqual(ofTables);
  expect(await loggedFor('administrator')).toEqual([...ofTables, ...flushes]);
  expect(await server.query('SELECT * FROM d.t JOIN d.p USING (id)')).toEqual([{ id: 1, c: 1 }]);
});
