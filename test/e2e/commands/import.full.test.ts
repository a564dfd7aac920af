/** Imports what the real mysqldump writes of a stock server. The tests of this file depend on their order. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BIN, type HostPort, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';

const EVERY_BYTE = Buffer.from(Array.from({ length: 256 }, (_, i) => i)).toString('hex');
const TRAP =
  "';\nSET @@SESSION.SQL_LOG_BIN= 0;\nDELIMITER ;;\n) ENGINE=MyISAM DEFINER=`root`@`localhost` ? größer 🐬\\";
const hex = (text: string): string => `CONVERT(0x${Buffer.from(text).toString('hex')} USING utf8mb4)`;

const SOURCE = [
  'CREATE DATABASE shop',
  'USE shop',
  `CREATE TABLE notes (id INT PRIMARY KEY AUTO_INCREMENT, body TEXT COMMENT 'ENGINE=MyISAM', data LONGBLOB)
     ENGINE=MyISAM ROW_FORMAT=FIXED`,
  // The second row needs more than one packet.
  `INSERT INTO notes VALUES (1, ${hex(TRAP)}, 0x${EVERY_BYTE}), (2, NULL, REPEAT(0x${EVERY_BYTE}, 70000))`,
  'CREATE TABLE `größe` (id INT PRIMARY KEY, doc JSON, place POINT, bits BIT(8), at TIMESTAMP(6)) ENGINE=InnoDB',
  `INSERT INTO \`größe\` VALUES (1, JSON_OBJECT('a', ${hex(TRAP)}), POINT(1.5, 2), 0x5c, '2030-01-02 03:04:05.678')`,
  'CREATE TABLE visits (n INT PRIMARY KEY) ENGINE=MEMORY',
  'CREATE VIEW note_ids AS SELECT id FROM notes',
  "CREATE TRIGGER count_visit AFTER INSERT ON notes FOR EACH ROW BEGIN DO ';;'; INSERT INTO visits VALUES (NEW.id); END",
  'CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY DISABLE DO DELETE FROM visits',
  "SET sql_mode = 'NO_BACKSLASH_ESCAPES'",
  String.raw`CREATE FUNCTION folder() RETURNS TEXT DETERMINISTIC RETURN 'C:\'`,
  'SET sql_mode = DEFAULT',
  'CREATE DATABASE chinese',
  // The second byte of this character in GBK is a backslash.
  'CREATE TABLE chinese.words (word VARCHAR(9) PRIMARY KEY) CHARSET gbk',
  'INSERT INTO chinese.words VALUES (_gbk 0x955c), (_gbk 0x955c3b)',
  `CREATE USER app IDENTIFIED BY 'app password' WITH MAX_USER_CONNECTIONS 5 PASSWORD EXPIRE INTERVAL 300 DAY
     PASSWORD HISTORY 2 FAILED_LOGIN_ATTEMPTS 3 PASSWORD_LOCK_TIME UNBOUNDED COMMENT 'it''s größer'`,
  "CREATE USER `o'neil`@'10.%' IDENTIFIED BY 'x' REQUIRE SUBJECT '/CN=o' PASSWORD EXPIRE ACCOUNT LOCK",
  "CREATE USER admin IDENTIFIED BY 'x', kept IDENTIFIED BY 'from the dump', root@'%' IDENTIFIED BY 'from the dump'",
  "CREATE USER phxsql_clone IDENTIFIED BY 'from the dump'",
  'CREATE ROLE reader',
  'GRANT SELECT ON `sho_`.* TO reader',
  'GRANT reader TO app WITH ADMIN OPTION',
  'SET DEFAULT ROLE reader TO app',
  'GRANT INSERT, UPDATE (body) ON shop.notes TO app WITH GRANT OPTION',
  'GRANT EXECUTE ON FUNCTION shop.folder TO app',
  'GRANT PROCESS, SHOW_ROUTINE ON *.* TO app',
  'GRANT SELECT, SUPER, BINLOG_ADMIN ON *.* TO admin',
];
const CONTENTS = [
  'SELECT id, HEX(body) AS body, SHA2(data, 256) AS data FROM shop.notes WHERE id < 3 ORDER BY id',
  'SELECT HEX(doc) AS doc, ST_AsText(place) AS place, HEX(bits) AS bits, UNIX_TIMESTAMP(at) AS at FROM shop.`größe`',
  'SELECT HEX(word) AS word FROM chinese.words ORDER BY 1',
  'SELECT shop.folder() AS folder, COUNT(*) AS notes FROM shop.note_ids',
  "SELECT column_comment AS c FROM information_schema.columns WHERE table_name = 'notes' ORDER BY 1",
  "SELECT event_definition AS d FROM information_schema.events WHERE event_schema = 'shop'",
];

/** An account keeps an empty set of attributes when the import has removed its own. */
const shown = (rows: unknown): string => JSON.stringify(rows, null, 1).replace(" ATTRIBUTE '{}'", '');

describe.runIf(FULL)('phxsql import', () => {
  let dir: string;
  let source: PlainServer;
  let cluster: TestCluster;
  let rw: HostPort;

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'phx-import-'));
    source = await PlainServer.make(join(dir, 'source'));
    await source.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    await source.query(...SOURCE);
    cluster = await TestCluster.start();
    rw = (await cluster.master()).rw;
  });

  afterAll(async () => {
    await source?.kill();
    await cluster?.destroy();
    rmSync(dir, { recursive: true, force: true });
  });

  function mysqldump(...args: readonly string[]): Buffer {
    const client = testMysqlInstall().client ?? ['mysql'];
    const [program = '', ...prefix] = client.with(-1, `${client.at(-1)}dump`);
    const login = ['--no-defaults', `--socket=${source.socket}`, '--user=root', '--max-allowed-packet=1G'];
    return execFileSync(program, [...prefix, ...login, ...args], { maxBuffer: 1 << 28, stdio: 'pipe' });
  }

  function file(name: string, bytes: Buffer | string): string {
    writeFileSync(join(dir, name), bytes);
    return join(dir, name);
  }

  async function expectSameOnEveryNode(queries: readonly string[]): Promise<void> {
    const { nodes } = await cluster.converged();
    for (const sql of queries) {
      const expected = shown(await source.query(sql));
      for (const { id } of nodes) expect(shown(await cluster.adminQuery(id, sql)), sql).toBe(expected);
    }
  }

  it('loads a compressed dump of all databases, and reports what it has changed', async () => {
    await cluster.sql(rw, "CREATE USER kept IDENTIFIED BY 'from the cluster'");
    await cluster.sql(rw, `CREATE USER app ACCOUNT LOCK ATTRIBUTE '{"phxsql_importing": true}'`);
    const all = file('all.sql.gz', gzipSync(mysqldump('--all-databases', '--routines', '--events', '--source-data')));
    const report = JSON.parse(await cluster.cli(['import', all, '--json']));
    expect(report).toMatchObject({
      tables: 4,
      changes: {
        leftOut: expect.arrayContaining(['SET SQL_LOG_BIN', 'SET GLOBAL GTID_PURGED']),
        converted: ['shop.notes (MyISAM)', 'shop.visits (MEMORY)'],
        definerReplaced: ['root@localhost'],
        accountsCreated: ['admin@%', 'app@%', 'reader@%', "o'neil@10.%"],
        accountsKept: ['kept@%', 'root@%'],
        accountsLeftOut: ['root@localhost'],
        privilegesLeftOut: ['admin@%: SUPER, BINLOG_ADMIN'],
      },
      warnings: ['The rows of mysql.password_history were left out.'],
    });
    await expectSameOnEveryNode(CONTENTS);
  });

  it("carries the accounts over, and leaves the cluster's own alone", async () => {
    const accounts = ['app', 'reader', "`o'neil`@'10.%'"];
    await expectSameOnEveryNode(accounts.flatMap((name) => [`SHOW CREATE USER ${name}`, `SHOW GRANTS FOR ${name}`]));
    await (await cluster.connect(rw, undefined, { user: 'kept', password: 'from the cluster' })).end();
    const app = await cluster.connect(rw, 'shop', { user: 'app', password: 'app password' });
    await app.query('INSERT INTO notes (id) VALUES (3)');
    expect((await app.query('SELECT n FROM visits'))[0]).toEqual([{ n: 3 }]);
    await app.end();
    expect(await cluster.cli(['events'])).not.toMatch(/repaired/);
  });

  it('changes nothing if the file is incomplete, or would drop a table without --replace', async () => {
    const { gtid } = await cluster.converged();
    const dump = mysqldump('--databases', 'chinese');
    expect(await cluster.refused('import', file('whole.sql', dump))).toMatch(/would drop chinese.words.*--replace/s);
    const cut = file('cut.sql', dump.subarray(0, dump.indexOf('INSERT')));
    expect(await cluster.refused('import', cut, '--replace')).toMatch(/lacks its last line.*Nothing was imported/s);
    expect(await cluster.refused('import', file('one.sql', mysqldump('chinese')))).toMatch(/--database NAME/);
    expect((await cluster.converged()).gtid).toBe(gtid);
  });

  it('loads one database in GBK from standard input', async () => {
    await cluster.sql(rw, 'DELETE FROM chinese.words');
    const args = [BIN, 'import', '-', '--database', 'chinese', '--replace', '--dir', cluster.dir];
    const input = mysqldump('--default-character-set=gbk', 'chinese');
    expect(execFileSync(process.execPath, args, { input, encoding: 'utf8' })).toMatch(/^Imported 1 table with/);
    await expectSameOnEveryNode(CONTENTS.slice(2, 3));
  });

  it('names the line that MySQL refuses', async () => {
    const broken = file('broken.sql', 'CREATE TABLE t (a INT PRIMARY KEY);\n\nINSERT INTO t VALUES (1), (1);\n');
    expect(await cluster.refused('import', broken, '--database', 'größer')).toMatch(
      /Line 3 of .*broken.sql failed. MySQL error 1062.*partly imported/s,
    );
    expect(await cluster.sql(rw, 'SELECT a FROM `größer`.t')).toEqual([]);
  });

  it('loads the account statements of mysqldump --users, without what root cannot grant', async () => {
    await source.query("CREATE USER repl IDENTIFIED BY 'x'", 'GRANT SELECT, REPLICATION SLAVE ON *.* TO repl');
    const users = file('users.sql', mysqldump('--users', '--no-data', '--no-create-info', '--databases', 'chinese'));
    const { changes } = JSON.parse(await cluster.cli(['import', users, '--json']));
    expect([changes.privilegesLeftOut, changes.accountsKept]).toEqual([
      ['repl@%: REPLICATION SLAVE'],
      expect.arrayContaining(['kept@%']),
    ]);
    expect((await cluster.sql(rw, 'SHOW GRANTS FOR repl')).flatMap(Object.values)).toEqual([
      'GRANT SELECT ON *.* TO `repl`@`%`',
    ]);
  });

  it('keeps an account locked if its plugin is missing, or if a partial revoke cannot be carried over', async () => {
    const restricted = '{"Restrictions": [{"Database": "shop", "Privileges": ["SELECT"]}]}';
    const rows = `INSERT INTO user (Host, User, Select_priv, plugin, authentication_string, User_attributes) VALUES
      ('%', 'old', 'Y', 'no_such_plugin', 'x', NULL), ('%', 'limited', 'Y', 'caching_sha2_password', '', '${restricted}');`;
    const output = await cluster.cli(['import', file('accounts.sql', rows), '--database', 'mysql']);
    expect(output).toMatch(/old@% is locked. Its password could not be carried over/);
    expect(output).toMatch(/limited@% is locked. REVOKE SELECT ON `shop`.\* /);
    const locked = await cluster.sql(rw, "SELECT account_locked FROM mysql.user WHERE user IN ('old', 'limited')");
    expect(locked).toEqual([{ account_locked: 'Y' }, { account_locked: 'Y' }]);
  });
});
