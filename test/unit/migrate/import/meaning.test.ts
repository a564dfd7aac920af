// Tests the rewrites that keep the meaning of older and foreign dumps. test/e2e/commands/import-dumps loads real ones.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PhxError } from '../../../../base/errors.ts';
import { planned } from './dumps.ts';

const from = (server: string, sql: string): string =>
  `-- MySQL dump 10.13\n-- Server version\t${server}\n${sql};\n-- Dump completed\n`;

describe('utf8mb4 without a collation', () => {
  it.each([
    'CREATE DATABASE d /*!40100 DEFAULT CHARACTER SET utf8mb4§ */',
    'CREATE TABLE t (a text CHARACTER SET utf8mb4§, b text CHARSET utf8mb4 COLLATE utf8mb4_bin) DEFAULT CHARSET=utf8mb4§',
    "CREATE TABLE t (a int COMMENT 'CHARSET utf8mb4') DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin",
    'CREATE FUNCTION f(a VARCHAR(9) CHARSET utf8mb4§) RETURNS text CHARSET utf8mb4§ RETURN CAST(a AS CHAR CHARSET utf8mb4)',
    'CREATE PROCEDURE p() SET CHARACTER SET utf8mb4',
    'CREATE PROCEDURE p() CREATE TABLE t (a text CHARSET utf8mb4 NOT NULL COLLATE utf8mb4_bin) ENGINE=InnoDB DEFAULT CHARSET=utf8mb4§',
    'SET NAMES utf8mb4§',
    'SET character_set_client = utf8mb4',
  ])('keeps the old default at each § of %s', async (marked) => {
    const sql = marked.replaceAll('§', '');
    expect((await planned(from('5.7.44-log', sql))).statements).toEqual([
      marked.replaceAll('§', ' COLLATE utf8mb4_general_ci'),
    ]);
    expect((await planned(from('8.0.36', sql))).statements).toEqual([sql]);
  });

  it("is not judged by PHP's version in a French dump of phpMyAdmin", async () => {
    const head =
      '-- phpMyAdmin SQL Dump\n-- Hôte : 127.0.0.1\n-- Version du serveur :  10.4.17-MariaDB\n-- Version de PHP : 8.0.2\n';
    expect((await planned(`${head}SET NAMES utf8mb4;`)).planner.origin.server).toBe('mariadb');
  });

  it('gets a warning if the server is unknown, if a value is converted to it, or if a table names no character set', async () => {
    const warnings = async (text: string) => (await planned(text)).report.warnings;
    expect(await warnings('CREATE TABLE t (a text) CHARSET utf8mb4;')).toEqual([
      expect.stringContaining('--collation utf8mb4='),
    ]);
    expect(await warnings(from('5.7.44', 'CREATE VIEW v AS SELECT CONVERT(1 USING utf8mb4)'))).toEqual([
      expect.stringContaining('shop.v converts'),
    ]);
    expect(await warnings(from('10.11.6-MariaDB', 'CREATE TABLE t (a text)'))).toEqual([
      expect.stringContaining('shop.t names no character set'),
    ]);
  });
});

it.each([
  [
    "CREATE TABLE t (a blob DEFAULT x'00' NOT NULL, b text DEFAULT NULL)",
    "CREATE TABLE t (a blob DEFAULT (x'00') NOT NULL, b text DEFAULT NULL)",
  ],
  [
    'CREATE TABLE t (a date DEFAULT now(), b datetime(6) DEFAULT now(6), c int DEFAULT `d`)',
    'CREATE TABLE t (a date DEFAULT (now()), b datetime(6) DEFAULT now(6), c int DEFAULT (`d`))',
  ],
  ['/*!999999\\- enable the sandbox mode */ \nDO 1', 'DO 1'],
  ['GRANT SELECT, REPLICATION SLAVE ON *.* TO `a`@`%`', 'GRANT SELECT ON *.* TO `a`@`%`'],
  ['GRANT BINLOG_ADMIN,CLONE_ADMIN ON *.* TO `a`@`%`', 'GRANT USAGE ON *.* TO `a`@`%`'],
])('rewrites %s', async (sql, expected) => {
  expect((await planned(`${sql};`)).statements).toEqual([expected]);
});

it('replaces the values of generated columns, wherever they are listed', async () => {
  const { statements } = await planned(`CREATE TABLE t (a text, g int GENERATED ALWAYS AS (1) STORED);
    INSERT INTO t VALUES ('),(',-1),(f(1,2),NULL); INSERT INTO t (G, a) VALUES (1,'x'); INSERT INTO t (a) VALUES ('y');`);
  expect(statements.slice(1)).toEqual([
    "INSERT INTO t VALUES ('),(',DEFAULT),(f(1,2),DEFAULT)",
    "INSERT INTO t (G, a) VALUES (DEFAULT,'x')",
    "INSERT INTO t (a) VALUES ('y')",
  ]);
});

it('leaves an account that the cluster has as it is, and still grants it to others as a role', async () => {
  const existing = { hasAccount: (user: string) => user === 'old', hasSchema: () => false, hasTable: () => false };
  const sql = 'CREATE USER `old`@`%`; GRANT SELECT ON *.* TO `old`@`%`; GRANT `old`@`%` TO `new`@`%`;';
  const { statements, report } = await planned(sql, { existing });
  expect([statements, report.toJSON().changes.accountsKept]).toEqual([['GRANT `old`@`%` TO `new`@`%`'], ['old@%']]);
});

it('plans any sequence of words, or refuses it with a message', async () => {
  const words =
    'CREATE TABLE|INSERT INTO t|GRANT|CREATE USER|t|(|)|,|AS|DEFAULT|text|uuid|VALUES|CHARSET|utf8mb4|COLLATE|=|ON|*|.|@|CONSTRAINT|;';
  const property = fc.asyncProperty(fc.array(fc.constantFrom(...words.split('|')), { size: 'medium' }), (some) =>
    planned(from('5.7.44', `CREATE TABLE t (g int AS (1)); ${some.join(' ')}`)).then(
      Boolean,
      (error) => error instanceof PhxError,
    ),
  );
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
