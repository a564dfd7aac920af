/** A new cluster treats accounts, events and administration as a stock MySQL server does. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const CONFIG = `
[server]
components = ["validate_password"]
resource_groups = ["batch VCPU = 0"]
[mysqld]
sql_mode = "ONLY_FULL_GROUP_BY,STRICT_TRANS_TABLES,NO_ZERO_IN_DATE,NO_ZERO_DATE,ERROR_FOR_DIVISION_BY_ZERO"
plugin_load_add = ["mysql_no_login.so"]
`;
const APP = { user: 'app', password: 'Pass-word-1' };
const MYSQLDUMP = fileURLToPath(new URL('../../support/host-tools/mysqldump', import.meta.url));

describe.runIf(FULL)('a new cluster', () => {
  let cluster: TestCluster;
  let rw: HostPort;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: CONFIG });
    rw = (await cluster.master()).rw;
  });
  afterAll(() => cluster?.destroy());

  /** The first row of the answer of each node's MySQL, once all have applied the log. */
  async function onAll(sql: string): Promise<unknown[]> {
    const { nodes } = await cluster.converged();
    return Promise.all(nodes.map(async ({ id }) => (await cluster.adminQuery(id, sql))[0]));
  }
  const thrice = (row: object): object[] => [row, row, row];

  async function expectAppToRead(...tables: readonly string[]): Promise<void> {
    for (const { mysql } of (await cluster.converged()).nodes) {
      await eventually(`app reads on port ${mysql.port}`, async () => {
        const connection = await cluster.connect(mysql, undefined, APP);
        const sql = tables.map((table) => `SELECT * FROM ${table}`).join(';');
        return await connection.query(sql).finally(() => connection.destroy());
      });
    }
  }

  test('escaped and wildcard grants work on every node, also on a re-cloned and on a restarted one', async () => {
    await cluster.sql(
      rw,
      `CREATE DATABASE my_db; CREATE DATABASE shop_1; CREATE TABLE my_db.t (id INT PRIMARY KEY);
       CREATE TABLE shop_1.t (id INT PRIMARY KEY); CREATE USER app IDENTIFIED BY '${APP.password}';
       GRANT ALL ON \`my\\_db\`.* TO app; GRANT ALL ON \`shop\\_%\`.* TO app`,
    );
    await expectAppToRead('my_db.t', 'shop_1.t');
    const [first, second] = await cluster.replicas();
    await cluster.cli(['node', 'restart', String(first!.id), '--new-data']);
    await cluster.cli(['node', 'restart', String(second!.id)]);
    await expectAppToRead('my_db.t', 'shop_1.t');
    expect(await onAll('SELECT @@partial_revokes AS enabled')).toEqual(thrice({ enabled: 0 }));
  });

  test('every node has the components, plugins and resource groups, and MD5() and SHA1()', async () => {
    const sql = `SELECT MD5('a') AS md5, LEFT(SHA1('a'), 8) AS sha1, @@validate_password.policy AS policy,
      (SELECT COUNT(*) FROM information_schema.RESOURCE_GROUPS WHERE RESOURCE_GROUP_NAME = 'batch') AS batch,
      (SELECT PLUGIN_STATUS FROM information_schema.PLUGINS WHERE PLUGIN_NAME = 'mysql_no_login') AS plugin`;
    expect(await onAll(sql)).toEqual(
      thrice({
        md5: '0cc175b9c0f1b6a831c399e269772661',
        sha1: '86f7e437',
        policy: 'MEDIUM',
        batch: 1,
        plugin: 'ACTIVE',
      }),
    );
    await cluster.sql(rw, 'CREATE RESOURCE GROUP mine TYPE = USER');
    const warnings = async (): Promise<string[]> =>
      (await cluster.status()).warnings.filter((each) => /component|resource group/.test(each));
    await eventually('a warning', async () => (await warnings()).length > 0);
    expect(await warnings()).toEqual([expect.stringContaining('resource group mine is not replicated')]);
    await cluster.sql(rw, 'DROP RESOURCE GROUP mine');
  });

  test('MyISAM and MEMORY tables become InnoDB, and a table that needs innodb_strict_mode off replicates', async () => {
    const connection = await cluster.connect(rw, 'my_db');
    for (const table of ['TABLE a (id INT PRIMARY KEY) ENGINE=MyISAM', 'TEMPORARY TABLE b (id INT) ENGINE=MEMORY']) {
      await connection.query(`CREATE ${table}`);
      expect((await connection.query('SHOW WARNINGS'))[0]).toContainEqual(expect.objectContaining({ Code: 1266 }));
    }
    const columns = Array.from({ length: 300 }, (_, i) => `c${i} CHAR(40)`);
    const wide = `CREATE TABLE wide (id INT PRIMARY KEY, ${columns.join()}) CHARSET latin1`;
    await expect(connection.query(wide)).rejects.toMatchObject({ errno: 1118 });
    await connection.query(`CALL mysql.phxsql_set_session('innodb_strict_mode', 'OFF'); ${wide}`);
    connection.destroy();
    const sql = `SELECT GROUP_CONCAT(ENGINE) AS engines FROM information_schema.TABLES
      WHERE TABLE_SCHEMA = 'my_db' AND TABLE_NAME IN ('a', 'wide')`;
    expect(await onAll(sql)).toEqual(thrice({ engines: 'InnoDB,InnoDB' }));
    expect(await cluster.cli(['events'])).not.toContain('applier error');
  });

  test('a new master keeps a locked root locked, and keeps each event enabled or disabled', async () => {
    const create = (name: string, state: string): string =>
      `CREATE EVENT IF NOT EXISTS my_db.${name} ON SCHEDULE EVERY 1 DAY ${state} DO DO 1`;
    await cluster.sql(rw, `${create('café', 'ENABLE')}; ALTER EVENT my_db.cafe DISABLE`);
    // MySQL disables this event because its time is past, which its statement does not show.
    await cluster.sql(rw, "CREATE EVENT my_db.past ON SCHEDULE AT '2020-01-01' ON COMPLETION PRESERVE DO DO 1");
    const { id } = await cluster.master();
    const logged = `SELECT 1 FROM performance_schema.events_statements_summary_by_user_by_event_name
      WHERE USER = 'phxsql_agent' AND EVENT_NAME = 'statement/sql/alter_event' AND COUNT_STAR > 0`;
    await eventually('the master corrects the log', async () => (await cluster.adminQuery(id, logged))[0]);
    await cluster.sql(rw, 'ALTER EVENT my_db.past ON SCHEDULE EVERY 1 DAY');
    await cluster.sql(
      rw,
      `${create('off', 'ENABLE')}; ALTER EVENT my_db.off DISABLE; ${create('off', 'ENABLE')};
       ${create('runs', 'ENABLE')}; ${create('runs', 'DISABLE')}; ${create('never', 'DISABLE')};
       ALTER USER root@'%' ACCOUNT LOCK`,
    );
    await cluster.cli(['switchover']);
    await expect(cluster.sql(rw, 'DO 1')).rejects.toMatchObject({ errno: 3118 });
    await cluster.cli(['account', 'admin', 'restore']);
    const events = await eventually('the events have their states', async () => {
      const rows = await cluster.sql<{ name: string; status: string }>(
        rw,
        'SELECT EVENT_NAME AS name, STATUS AS status FROM information_schema.EVENTS ORDER BY 1',
      );
      return (
        rows.every(({ status }) => !status.includes('SIDE')) && rows.map(({ name, status }) => `${name} ${status}`)
      );
    });
    expect(events).toEqual(['café DISABLED', 'never DISABLED', 'off DISABLED', 'past DISABLED', 'runs ENABLED']);
  });

  test('verify finds the tables that MySQL has replicated differently, and no others', async () => {
    await cluster.keepDifferences(/^j\.(shares|words)$/);
    await cluster.sql(
      rw,
      `CREATE DATABASE j; USE j;
       CREATE TABLE same (id INT PRIMARY KEY AUTO_INCREMENT, v VARCHAR(20) DEFAULT (CONCAT('a', 'b')),
         g VARCHAR(30) AS (CONCAT(v, 'x')) STORED, CHECK (v <> 'no'), FULLTEXT (v), KEY ((LOWER(v))));
       INSERT INTO same (v) VALUES ('about this'); SET NAMES latin1; ALTER TABLE same ADD w INT, FORCE;
       CREATE TABLE copied SELECT id, v FROM same; CREATE TABLE alike LIKE same;
       CALL mysql.phxsql_set_session('sql_generate_invisible_primary_key', 'ON'); CREATE TABLE keyless (a INT);
       CREATE TABLE words (id INT PRIMARY KEY, v TEXT); INSERT INTO words VALUES (1, 'about this');
       SET innodb_ft_enable_stopword = OFF; CREATE FULLTEXT INDEX f ON words (v);
       CREATE TABLE shares (id INT PRIMARY KEY); INSERT INTO shares VALUES (3);
       SET div_precision_increment = 20; ALTER TABLE shares ADD part DECIMAL(30, 25) AS (1 / id) STORED`,
    );
    await cluster.converged();
    const { differences, warnings } = JSON.parse(
      await cluster.cli(['verify', '--json', '--report-only']).catch(({ stdout }: { stdout: string }) => stdout),
    ) as Record<'differences' | 'warnings', readonly { table: string; what: string }[]>;
    expect(differences.map(({ table, what }) => `${table}: ${what}`)).toEqual([
      'j.shares: 1 rows changed, 0 missing, 0 extra',
    ]);
    expect(warnings).toMatchObject([{ table: 'j.words', what: 'its definition differs: stopwords of index `f`' }]);
    await cluster.sql(rw, 'DROP DATABASE j');
    expect(await cluster.cli(['verify'])).toContain('no difference');
  });

  test("a stock server's dump of schema mysql brings its accounts, and the cluster keeps its own", async () => {
    const stock = await PlainServer.make(join(cluster.dir, 'stock'));
    await stock.start([]);
    await stock.query(
      `CREATE USER app IDENTIFIED BY '${APP.password}', root@'%' IDENTIFIED BY 'test root password'`,
      "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
      'GRANT SELECT ON `my\\_db`.* TO app',
    );
    const { stdout: dump } = await promisify(execFile)(
      MYSQLDUMP,
      ['-S', stock.socket, '-u', 'root', '--set-gtid-purged=OFF', '--flush-privileges', '--hex-blob', '-B', 'mysql'],
      {
        env: { ...process.env, PHXSQL_CACHE: defaultCacheDir(process.env), HOSTS_DIR: cluster.dir },
        maxBuffer: 1 << 26,
      },
    ).finally(() => stock.kill());
    const before = await cluster.converged();
    // Root is refused the dump's SET GLOBAL, which `mysql --force` passes over.
    const allowed = dump.replaceAll(/^.*SET GLOBAL .*$/gm, '');
    await cluster.sql(rw, allowed.replaceAll('FLUSH PRIVILEGES', 'CALL mysql.phxsql_flush_privileges()'));
    await eventually('the repair', async () => /repaired the cluster's accounts/.test(await cluster.cli(['events'])));
    await expect(cluster.sql(rw, 'SET sql_log_bin = 0')).rejects.toMatchObject({ errno: 1227 });
    await expectAppToRead('my_db.t');
    expect((await cluster.status()).epoch).toBe(before.epoch);
    // The dump declares the log tables as CSV, which they still are.
    const report = await cluster.cli(['doctor', '--json']).catch(({ stdout }: { stdout: string }) => stdout);
    expect(report).toContain('no table has got InnoDB');
    await cluster.cli(['switchover']);
    expect(await cluster.cli(['verify'])).toContain('no difference');
  });

  test('the cluster comes back when all nodes are killed before its accounts are repaired', async () => {
    const session = await cluster.connect(rw, 'mysql');
    session.on('error', () => {});
    const { nodes } = await cluster.converged();
    const sql = "SELECT COUNT(*) AS n FROM mysql.user WHERE User LIKE 'phxsql%' OR User LIKE 'mysql.%'";
    // The master puts the repair off for as long as this session is at work in schema mysql.
    await session.query("DELETE FROM user WHERE User <> 'root' AND User <> 'app'");
    await eventually('every node has the damage', async () => {
      await session.query('DO 1');
      const counts = await Promise.all(nodes.map(({ mysql }) => cluster.sql<{ n: number }>(mysql, sql)));
      return counts.every(([row]) => row?.n === 0);
    });
    await cluster.killAll();
    await cluster.resume();
    await eventually('the repair', async () => (await cluster.sql<{ n: number }>(rw, sql))[0]?.n === 8);
    expect(await onAll(sql)).toEqual(thrice({ n: 8 }));
    expect(await cluster.cli(['verify'])).toContain('no difference');
    expect((await cluster.status()).warnings.join()).not.toMatch(/sql_log_bin|accounts/);
  });
});
