import { describe, expect, it } from 'vitest';
import { planAccounts } from '../../../../migrate/accounts/accounts.ts';
import { planned } from './dumps.ts';

describe('planning the statements of a dump', () => {
  it.each([
    'SET @@SESSION.SQL_LOG_BIN= 0',
    'set sql_log_bin := 0',
    "SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ 'a:1-5,\nb:1'",
    '/*!50606 SET GLOBAL INNODB_STATS_AUTO_RECALC=OFF */',
    'SET GLOBAL max_connections = 500, wait_timeout = 5',
    "CHANGE MASTER TO MASTER_LOG_FILE='binlog.000001', MASTER_LOG_POS=4",
    'STOP REPLICA',
    '/*! FLUSH PRIVILEGES */',
    'DROP DATABASE /*!32312 IF EXISTS*/ `mysql`',
    'DROP TABLE IF EXISTS `mysql`.`user`',
    'DROP USER `root`@`%`',
    "GRANT ALL ON *.* TO 'phxsql_agent'@'localhost'",
    'CREATE TABLE `all` (`a` int) ENGINE=MRG_MyISAM UNION=(`a`,`b`)',
  ])('leaves out %s, and reports it', async (sql) => {
    const { statements, report } = await planned(`${sql};`);
    expect(statements).toEqual([]);
    expect(report.lines()).not.toEqual([]);
  });

  it.each([
    'SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN',
    'SET @sql_log_bin = 0',
    'CREATE TABLE `t` (`engine` int, CHECK (engine = myisam)) ENGINE=InnoDB ROW_FORMAT=COMPRESSED KEY_BLOCK_SIZE=8',
    'CREATE PROCEDURE `p`() CREATE TABLE t (a int) ENGINE=MyISAM',
    'CREATE DEFINER=`app`@`localhost` PROCEDURE `p`() DO 1',
    'CREATE USER `app`@`%`',
  ])('runs %s as it is', async (sql) => {
    const { statements, report } = await planned(`${sql};`);
    expect([statements, report.lines()]).toEqual([[sql], []]);
  });

  it.each([
    [
      "CREATE TABLE t (a int) ENGINE=MyISAM ROW_FORMAT=FIXED KEY_BLOCK_SIZE=1024 DATA DIRECTORY='/d' COMMENT='c'",
      "CREATE TABLE t (a int) ENGINE=InnoDB    COMMENT='c'",
    ],
    [
      'CREATE TABLE t (a int) ENGINE=MyISAM /*!50100 PARTITION BY LIST (a) (PARTITION p VALUES IN (1) ENGINE = MyISAM)*/',
      'CREATE TABLE t (a int) ENGINE=InnoDB /*!50100 PARTITION BY LIST (a) (PARTITION p VALUES IN (1) ENGINE = InnoDB)*/',
    ],
    [
      "/*!50003 SET sql_mode = 'STRICT_TRANS_TABLES,NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION' */",
      "/*!50003 SET sql_mode = 'STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION' */",
    ],
    [
      "/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER t 'DEFINER=`root`@`localhost`' */",
      "/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`%`*/ /*!50003 TRIGGER t 'DEFINER=`root`@`localhost`' */",
    ],
  ])('changes %s, and reports it', async (sql, expected) => {
    const { statements, report } = await planned(`${sql};`);
    expect(statements).toEqual([expected]);
    expect(report.lines()).not.toEqual([]);
  });

  it('runs nothing in schema mysql except settings, and warns of rows that somebody may miss', async () => {
    const { statements, report } = await planned(
      `USE mysql; DROP TABLE IF EXISTS proc; SET @a = 1; LOCK TABLES proc WRITE; INSERT INTO proc VALUES (1);
       INSERT INTO help_topic VALUES (1); USE shop; DO 1;`,
    );
    expect(statements).toEqual(['SET @a = 1', 'USE shop', 'DO 1']);
    expect(report.toJSON().warnings).toEqual([expect.stringContaining('mysql.proc')]);
  });

  const existing = {
    hasAccount: () => false,
    hasSchema: (database: string) => database === 'shop',
    hasTable: (database: string, table = 't') => database === 'shop' && table === 't',
  };

  it.each([
    'DROP TABLE IF EXISTS `t`',
    '/*!50001 DROP VIEW IF EXISTS `t`*/',
    'DROP DATABASE `shop`',
    `DROP TABLE ${'other, '.repeat(20)}t`,
    'DROP TABLES other, `shop`.`t`',
    'DROP VIEW other, t',
    'TRUNCATE t',
    'CREATE TABLE t (a int)',
    'TRUNCATE TABLE shop.t',
    'RENAME TABLE t TO other',
    'CREATE OR REPLACE VIEW t AS SELECT 1',
    'CREATE OR REPLACE ALGORITHM=MERGE DEFINER=`a`@`b` SQL SECURITY DEFINER VIEW `shop`.`t` AS SELECT 1',
    'ALTER VIEW t AS SELECT 1',
    'ALTER TABLE t DROP COLUMN a',
    'DELETE FROM t',
    'UPDATE other JOIN t SET a = 1',
    'REPLACE INTO `t` VALUES (1)',
  ])('runs %s against an existing table only with --replace', async (sql) => {
    await expect(planned(`${sql};`, { existing })).rejects.toThrow(/would drop .*shop/);
    expect((await planned(`${sql};`, { existing, replace: true })).statements).toEqual([sql]);
  });

  it.each([
    'DROP TABLE other, elsewhere.t',
    'CREATE OR REPLACE VIEW other AS SELECT * FROM t',
    '/*!40000 ALTER TABLE `t` DISABLE KEYS */',
    'INSERT INTO `t` VALUES (1)',
  ])('runs %s without --replace, because it destroys nothing that exists', async (sql) => {
    expect((await planned(`${sql};`, { existing })).statements).toEqual([sql]);
  });

  it.each(['DROP TABLE other, mysql.user;', 'TRUNCATE mysql.db;'])('refuses %s even with --replace', async (sql) => {
    await expect(planned(sql, { replace: true })).rejects.toThrow('would change the system schema mysql');
  });

  it('reads accounts from rows with a list of columns and values in hex', async () => {
    const { planner, report } = await planned(
      `USE mysql; INSERT INTO user (Host, User, Select_priv, Super_priv, plugin, authentication_string) VALUES
       ('%', 'o\\'neil', 'Y', 'Y', 'p', 0x00FF), ('localhost', '', 'Y', 'N', 'p', NULL);`,
    );
    expect(planAccounts(planner.grantTables, () => false, report)).toMatchObject([
      {
        create: expect.stringContaining("CREATE USER 'o''neil'@'%' IDENTIFIED WITH 'p' AS 0x00ff "),
        grants: ["GRANT SELECT ON *.* TO 'o''neil'@'%'"],
      },
    ]);
    const changes = { privilegesLeftOut: ["o'neil@%: SUPER"], accountsLeftOut: ['@localhost'] };
    expect(report.toJSON()).toMatchObject({ changes });
  });
});
