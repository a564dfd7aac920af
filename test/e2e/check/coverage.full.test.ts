import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { atLeast, parseMysqlVersion } from '../../../base/mysql-install.ts';
import type { CheckStatus } from '../../../observe/status/data/check-status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { compareNodes } from '../../support/compare-nodes.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { HARMLESS_OBJECTS } from '../../support/workloads/harmless-objects.ts';
import { VERIFIED_TABLES } from '../../support/workloads/verified-tables.ts';

const numbers = (rows: number): string =>
  `WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${rows})`;

describe.runIf(FULL)('the background check: what it finds and what it lets pass', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    const config = '[check]\nmax_cpu_percent = 50\n[mysqld]\ncte_max_recursion_depth = 1000000\n';
    cluster = await TestCluster.start({ config });
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  const sql = async (text: string): Promise<unknown> => cluster.sql((await cluster.master()).rw, text);
  const replica = async (): Promise<number> => (await cluster.replicas())[0]?.id as number;
  /** Waits for exactly these alarms, and returns what each says. */
  const alarms = async (...tables: string[]): Promise<string[]> => {
    const named = (check: CheckStatus) => check.differences.toSorted((a, b) => a.table.localeCompare(b.table));
    const check = await cluster.untilCheck(
      `alarms: ${tables}`,
      (each) =>
        named(each)
          .map(({ table }) => table)
          .join() === tables.join(),
    );
    return named(check).map(({ what }) => what.replace(/^node \d: /, ''));
  };

  test('data that MySQL replicates correctly raises no alarm, even after a switchover and a restart', async () => {
    await sql(`${VERIFIED_TABLES}; ${HARMLESS_OBJECTS}`);
    await cluster.converged();
    const before = (await cluster.healthyMaster()).id;
    expect(await cluster.nextPass()).toMatchObject({ differences: [], lastPass: { skipped: [] } });
    await cluster.cli(['switchover', '--timeout', '60']);
    await cluster.killMysqld(before);
    await eventually('its restart', async () => (await cluster.node(before)).state !== 'slave');
    await cluster.converged();
    expect(await compareNodes(cluster)).toMatchObject({ differences: [], leftOut: new Map(), skipped: new Map() });
    await sql('DROP DATABASE v; DROP DATABASE h');
  });

  test('tables that are swapped, truncated and rewritten all the time raise no alarm', async () => {
    await sql(`CREATE DATABASE d; USE d;
      CREATE TABLE a (id INT PRIMARY KEY, v INT); CREATE TABLE b LIKE a; INSERT INTO a VALUES (1, 1); INSERT INTO b VALUES (2, 2);
      CREATE TABLE p (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2;
      CREATE TABLE f (id INT PRIMARY KEY, v TEXT, FULLTEXT (v)); INSERT INTO f VALUES (1, 'first text'), (2, 'second text')`);
    const { rw } = await cluster.master();
    let rounds = 0;
    const stop = new AbortController();
    const churn = async (statements: string): Promise<void> => {
      const connection = await cluster.connect(rw, 'd');
      for (; !stop.signal.aborted; rounds += 1) await connection.query(statements);
      connection.destroy();
    };
    const churning = Promise.all([
      churn('RENAME TABLE a TO c, b TO a, c TO b; INSERT INTO p VALUES (1); ALTER TABLE p TRUNCATE PARTITION ALL'),
      churn("BEGIN; DELETE FROM f WHERE id = 1; INSERT INTO f VALUES (1, 'first text'); COMMIT"),
      churn('CREATE USER u; CREATE VIEW w AS SELECT 1; DROP USER u; DROP VIEW w'),
    ]);
    try {
      // A pass may be over before much has changed.
      do expect((await cluster.nextPass()).differences).toEqual([]);
      while (rounds <= 50);
    } finally {
      stop.abort();
      await churning;
    }
    await sql('DROP DATABASE d');
    await cluster.requireNoAlarm();
  });

  test('statements that MySQL replicates wrongly are found, and dropping the tables ends the alarms', async () => {
    await cluster.keepDifferences(/^(l\.|plugins$)/);
    await sql(`CREATE DATABASE l; USE l;
      CREATE TABLE a_stopwords_off (id INT PRIMARY KEY, v TEXT); INSERT INTO a_stopwords_off VALUES (1, 'about this');
      CREATE TABLE list (value VARCHAR(30) PRIMARY KEY); INSERT INTO list VALUES ('apple');
      CREATE TABLE b_own_stopwords (id INT PRIMARY KEY, v TEXT); INSERT INTO b_own_stopwords VALUES (1, 'green apple'), (2, 'green pear');
      SET innodb_ft_user_stopword_table = 'l/list'; CREATE FULLTEXT INDEX f ON b_own_stopwords (v);
      SET innodb_ft_user_stopword_table = NULL, innodb_ft_enable_stopword = OFF; CREATE FULLTEXT INDEX f ON a_stopwords_off (v);
      CREATE TABLE c_division (id INT PRIMARY KEY); INSERT INTO c_division VALUES (3);
      SET div_precision_increment = 20; ALTER TABLE c_division ADD part DECIMAL(30, 25) AS (1 / id) STORED;
      CREATE TABLE d_week (id DATE PRIMARY KEY); INSERT INTO d_week VALUES ('2021-01-01');
      SET default_week_format = 3; ALTER TABLE d_week ADD w INT AS (WEEK(id)) STORED;
      CREATE TABLE e_cipher (id INT PRIMARY KEY); INSERT INTO e_cipher VALUES (1);
      SET block_encryption_mode = 'aes-256-ecb'; ALTER TABLE e_cipher ADD c VARBINARY(32) AS (AES_ENCRYPT(id, 'k')) STORED;
      CREATE TEMPORARY TABLE model (v VARCHAR(10)) CHARSET latin1; CREATE TABLE g_alike LIKE model;
      CREATE TABLE f_numbered (v INT)`);
    // A table without a key keeps its rows in the order of their arrival, and a replica gets them in the order of commits.
    const sessions = await Promise.all([1, 2].map(async () => cluster.connect((await cluster.master()).rw, 'l')));
    await sessions[0]?.query('BEGIN; INSERT INTO f_numbered VALUES (1)');
    await sessions[1]?.query('INSERT INTO f_numbered VALUES (2)');
    await cluster.converged();
    await sessions[0]?.query('COMMIT; ALTER TABLE f_numbered ADD id INT AUTO_INCREMENT PRIMARY KEY');
    for (const session of sessions) session.destroy();
    await sql("INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'");
    const tables = [
      'a_stopwords_off',
      'b_own_stopwords',
      'c_division',
      'd_week',
      'd_week',
      'e_cipher',
      'f_numbered',
      'g_alike',
    ];
    expect(await alarms(...tables.map((name) => `l.${name}`), 'plugins')).toEqual([
      'its definition differs: stopwords of index `f`',
      'its FULLTEXT index `f` finds other rows',
      'its rows differ',
      'its definition differs: column `w`',
      ...Array(3).fill('its rows differ'),
      'its columns are others',
      'auth_socket (missing)',
    ]);
    await sql('DROP DATABASE l; UNINSTALL PLUGIN auth_socket');
    await alarms();
  });

  test('an update that an applier with MySQL bug 101828 makes to the wrong row is found', async () => {
    await cluster.keepDifferences(/^h\.t$/);
    await sql(`CREATE DATABASE h; CREATE TABLE h.t (a VARCHAR(9), b VARCHAR(9), c INT);
      INSERT INTO h.t VALUES ('x', '', 0), ('', 'x', 0); UPDATE h.t SET c = 1 WHERE a = ''`);
    await cluster.converged();
    const [changed] = await cluster.adminQuery(await replica(), 'SELECT a FROM h.t WHERE c = 1');
    // LIMITS.md and the warning about such tables say that 9.7 has the fix.
    if (atLeast(parseMysqlVersion(testMysqlInstall().version)!, [9, 7, 0])) expect(changed).toEqual({ a: '' });
    if (changed?.['a'] === '') expect((await cluster.nextPass()).differences).toEqual([]);
    else expect(await alarms('h.t')).toEqual(['its rows differ; it has 2, and the others have 2']);
    await sql('DROP DATABASE h');
    await alarms();
  });

  test('a FULLTEXT index that misses rows gives a warning, which counts against no node', async () => {
    cluster.expectDifferences(/^x\.posts$/);
    const rows = `${numbers(60)} SELECT n + 100, CONCAT('hello w', n) FROM s`;
    await sql(
      `CREATE DATABASE x; CREATE TABLE x.posts (id INT PRIMARY KEY, body TEXT, FULLTEXT (body)); INSERT INTO x.posts ${rows}`,
    );
    await cluster.converged();
    const node = await replica();
    // InnoDB loses the document of a row whose primary key is lowered in the transaction that has inserted it.
    await writeUnlogged(
      cluster,
      node,
      'DELETE FROM x.posts WHERE id = 130',
      "BEGIN; INSERT INTO x.posts VALUES (500, 'hello w30'); UPDATE x.posts SET id = 130 WHERE id = 500; COMMIT",
    );
    const search = "SELECT id FROM x.posts WHERE MATCH (body) AGAINST ('hello')";
    expect(await cluster.adminQuery(node, search)).toHaveLength(59);
    const what = 'its FULLTEXT index `body` finds 59 rows where the others find 60';
    expect(await alarms('x.posts')).toEqual([what]);
    const verified = JSON.parse(await cluster.cli(['verify', '--table', 'x', '--json']));
    expect(verified).toMatchObject({ differences: [], warnings: [{ node, what }] });
    expect((await cluster.node(node)).reason).not.toContain('maintenance');
    expect((await cluster.status()).check?.differing).toEqual([]);
    expect(await cluster.cli(['status'])).toContain('warning: An indexed read of x.posts has different results');
    const { host, port } = (await cluster.master()).http;
    const metrics = await (await fetch(`http://${host}:${port}/metrics`)).text();
    expect(metrics).toMatch(/^phxsql_check_differences\S* 0$/m);
    expect(metrics).toMatch(/^phxsql_check_fulltext_warnings\S* 1$/m);
    await sql('ALTER TABLE x.posts FORCE');
    await alarms();
  });

  test('accounts, routines, triggers, views and events are compared, and a password hash is never shown', async () => {
    const kinds = ['accounts', 'events', 'routines', 'triggers', 'views'];
    await cluster.keepDifferences(new RegExp(`^(${kinds.join('|')})$`));
    await sql(`USE x; CREATE USER app IDENTIFIED BY 'one'; CREATE PROCEDURE p () SELECT 1; CREATE VIEW w AS SELECT 1;
      CREATE TRIGGER g BEFORE INSERT ON posts FOR EACH ROW SET NEW.id = 1; CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1`);
    await cluster.converged();
    await writeUnlogged(
      cluster,
      await replica(),
      "USE x; ALTER USER app IDENTIFIED BY 'two'; DROP TRIGGER g; CREATE OR REPLACE VIEW w AS SELECT 2",
      'CREATE FUNCTION only_here () RETURNS INT RETURN 1; ALTER EVENT e DO SELECT 2',
    );
    expect(await alarms(...kinds)).toEqual(["'app'@'%'", 'x.e', 'x.only_here (extra)', 'x.g (missing)', 'x.w']);
    expect((await compareNodes(cluster)).differences.map(({ table }) => table)).toEqual(kinds);
    await sql('DROP DATABASE x; DROP USER app');
    await alarms();
  });

  test('a table without a key that is too large for one snapshot is reported, and verify compares it', async () => {
    await sql(`CREATE DATABASE k; CREATE TABLE k.bag (n INT, v TEXT); CREATE TABLE k.keyed (n INT PRIMARY KEY, v TEXT);
      INSERT INTO k.bag ${numbers(200_000)} SELECT n, 'x' FROM s; INSERT INTO k.keyed SELECT * FROM k.bag`);
    await cluster.converged();
    await cluster.cli(['config', 'set', 'check.max_snapshot_ms=100']);
    const why = 'it has no usable primary key, and is too large to be read in one snapshot';
    await cluster.untilCheck(
      'the skipped table',
      ({ lastPass }) => lastPass?.skipped.some((each) => each.why === why) === true,
    );
    expect((await cluster.nextPass()).lastPass).toMatchObject({
      tables: 1,
      rows: 200_000,
      skipped: [{ table: 'k.bag', why }],
    });
    expect(await cluster.cli(['doctor'])).toContain(`The check could not compare k.bag: ${why}.`);
    expect(await cluster.cli(['verify', '--table', 'k.bag'])).toContain('200000 rows');
    await cluster.cli(['config', 'unset', 'check.max_snapshot_ms']);
    await cluster.untilCheck('a pass over both', ({ lastPass }) => lastPass?.rows === 400_000);
  });

  test('a pass goes on within its table after a failover', async () => {
    await sql('DROP TABLE k.bag');
    await cluster.cli(['config', 'set', 'check.max_cpu_percent=1']);
    const position = async (): Promise<number | null> => {
      const { pass } = JSON.parse(await cluster.checkStateAt((await cluster.master()).rpc));
      return pass?.position ? pass.beganAt : null;
    };
    const beganAt = new Date(
      await eventually('a position within the table', position, { limitMs: 240_000 }),
    ).toISOString();
    const { epoch, master } = await cluster.status();
    await cluster.killNode(master as number);
    await eventually('a failover', async () => (await cluster.status()).epoch > epoch);
    await cluster.healthy();
    await cluster.cli(['config', 'set', 'check.max_cpu_percent=50']);
    const { lastPass } = await cluster.untilCheck(
      'the end of that pass',
      ({ lastPass }) => (lastPass?.beganAt ?? '') >= beganAt,
    );
    expect(lastPass).toMatchObject({ beganAt, rows: 200_000 });
  });

  test('the check can be turned off, and status says so', async () => {
    await cluster.cli(['config', 'set', 'check.enabled=false']);
    await cluster.untilCheck('off', ({ off }) => off !== null);
    expect(await cluster.cli(['status'])).toMatch(/The check does not run, because check.enabled is false on node \d/);
  });
});
