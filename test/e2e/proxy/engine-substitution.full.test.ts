/** Checks that MyISAM and MEMORY tables become InnoDB in scripts that set their own sql_mode. */
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { FULL } from '../../support/tier.ts';
import type { TestWorker } from '../../unit/proxy/fakes.ts';
import { dial, TwoServers, who } from './two-servers.ts';

/** The sakila sample schema begins with this. */
const TRADITIONAL = "SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='TRADITIONAL'";

describe.runIf(FULL)('a script with its own sql_mode', () => {
  let servers: TwoServers;
  let proxy: TestWorker;

  beforeAll(async () => {
    servers = await TwoServers.start();
    proxy = await servers.proxy();
  });
  afterAll(async () => {
    await proxy?.[Symbol.asyncDispose]();
    await servers?.[Symbol.asyncDispose]();
  });

  async function begin(port: 'rw' | 'split', setMode: string): Promise<Connection> {
    const connection = await dial(proxy, { port: proxy.worker.ports[port], multipleStatements: true });
    onTestFinished(() => connection.destroy());
    await connection.query(`DROP TABLE IF EXISTS made; ${setMode}`);
    return connection;
  }

  async function expectSubstitution(connection: Connection, sql: string): Promise<void> {
    const mode = await who(connection, 'SELECT @@sql_mode AS name');
    await connection.query(sql);
    const [warnings] = await connection.query<RowDataPacket[]>('SHOW WARNINGS');
    expect(warnings[0]).toMatchObject({ Level: 'Warning', Code: 3161 });
    expect(await who(connection, 'SELECT @@sql_mode AS name')).toBe(mode);
    expect(JSON.stringify((await connection.query('SHOW CREATE TABLE made'))[0])).toContain('ENGINE=InnoDB');
  }

  it.each(['rw', 'split'] as const)('gets InnoDB on port %s if it is a dump of mysqldump', async (port) => {
    const connection = await begin(port, "/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */");
    await expectSubstitution(connection, 'CREATE TABLE `made` (`a` int NOT NULL) ENGINE=MyISAM DEFAULT CHARSET=latin1');
  });

  it.each([
    [TRADITIONAL, 'CREATE TABLE made (a INT PRIMARY KEY, t TEXT, FULLTEXT (t)) ENGINE=MyISAM'],
    [`${TRADITIONAL}, character_set_connection = utf32`, 'CREATE TABLE made (a INT) ENGINE=MyISAM'],
    [TRADITIONAL, 'CREATE TEMPORARY TABLE made (a INT) ENGINE=MEMORY'],
    [`${TRADITIONAL}; CREATE TABLE made (a INT); BEGIN`, 'ALTER TABLE made ENGINE=MyISAM'],
    ["SET sql_mode = 'ANSI_QUOTES,NO_ENGINE_SUBSTITUTION'", 'CREATE TABLE "made" (a INT) /*!50100 ENGINE=MyISAM */'],
  ])('gets InnoDB on the statement-aware port and keeps its sql_mode: %s; %s', async (setMode, sql) => {
    const connection = await begin('split', setMode);
    await expectSubstitution(connection, sql);
  });

  it('gets error 3161 on the read-write port, which cannot change a statement', async () => {
    const connection = await begin('rw', TRADITIONAL);
    await expect(connection.query('CREATE TABLE made (a INT) ENGINE=MyISAM')).rejects.toMatchObject({ errno: 3161 });
  });

  it('does not run the earlier statements of a query twice', async () => {
    const connection = await begin('split', TRADITIONAL);
    const sql = "INSERT INTO t (v) VALUES ('once'); CREATE TABLE made (a INT) ENGINE=MyISAM";
    await expect(connection.query(sql)).rejects.toMatchObject({ errno: 3161 });
    expect(await who(connection, "/*phxsql:master*/ SELECT COUNT(*) AS name FROM t WHERE v = 'once'")).toBe('1');
  });
});
