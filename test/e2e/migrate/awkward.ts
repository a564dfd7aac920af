// Tables, values and accounts that a copy made with SQL easily gets wrong.

import type { Prng } from '../../../base/prng.ts';
import type { Scenario } from '../../support/differential/scenario.ts';

const sql = String.raw;

/** Each fits any table of the differential test. */
const EXPRESSIONS = [
  sql`e1 VARCHAR(60) AS (REGEXP_REPLACE(s, '\\s', '\\\\')) STORED`,
  sql`e2 VARCHAR(60) AS (CONCAT(s, '''s \\ "ä"')) VIRTUAL`,
  'e3 DECIMAL(20, 10) AS (LENGTH(s) / 7) STORED',
  'e4 VARCHAR(20) AS (LOWER(HEX(LENGTH(s)))) STORED',
  "e5 INT AS (WEEK(DATE '2021-01-01' + INTERVAL LENGTH(s) DAY)) STORED",
  sql`e6 VARCHAR(20) DEFAULT 'it''s C:\\' COMMENT 'a \\ and a '''`,
  "e7 JSON DEFAULT (JSON_OBJECT('price', 19.90, 'at', NOW()))",
  'e8 FLOAT NOT NULL DEFAULT 1234567',
  sql`e9 ENUM('a\\b', 'men''s') DEFAULT 'men''s'`,
  sql`CHECK (s REGEXP '^\\w+\\s\\w+$')`,
  sql`CHECK (s NOT IN ('men''s', 'C:\\'))`,
];

export function withExpressions(scenario: Scenario, random: Prng): Scenario {
  const some = (): string => EXPRESSIONS.map((each) => (random.chance(1, 3) ? `${each}, ` : '')).join('');
  const setup = scenario.setup.map((each) => each.replace(/^CREATE TABLE .*? b INT, /, (head) => head + some()));
  return { ...scenario, setup, sessions: 1 };
}

/** The names are columns of odd.typed. */
const JSON_LEAVES = [
  ...['19.90', '19.95', '123456789012345678.12', 'CAST(5 AS DECIMAL)', '-0.000', '-0e0', '1e300', '3e0', 'RAND(7) / 3'],
  ...['5', 'CAST(5 AS UNSIGNED)', '5000000000', '~0', '-9223372036854775808', 'TRUE', 'NULL', '0.9999999999999999e0'],
  ...['NOW(6)', 'CURDATE()', "TIME '-838:00:00.5'", "'2020-01-01'", "'base64:type15:AA=='", sql`'🐬''\\\0\n"'`],
  ...["x''", "REPEAT(x'ff27', 60)", 'flag', 'bits', 'tiny', 'large', 'uuid', 'no_day', 'POINT(0.1, 2)'],
];
const JSON_KEYS = ["''", "'10'", "'9'", "'a'", "'B'", "'ä'", "'__proto__'", sql`'"\\'''`];

function randomJson(random: Prng, depth: number): string {
  if (depth === 0 || random.chance(1, 4)) return random.pick(JSON_LEAVES);
  const values = Array.from({ length: random.below(5) }, () => randomJson(random, depth - 1));
  if (random.chance(1, 2)) return `JSON_ARRAY(${values})`;
  return `JSON_OBJECT(${values.map((value) => `${random.pick(JSON_KEYS)}, ${value}`)})`;
}

/** This zone is two hours ahead of UTC until 2020-10-25 01:00 UTC, and one hour afterwards. */
export const ZONE: readonly string[] = [
  "INSERT INTO mysql.time_zone VALUES (1, 'N')",
  "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 3600, 0, 'W'), (1, 1, 7200, 1, 'S')",
  'INSERT INTO mysql.time_zone_transition VALUES (1, 1585443600, 1), (1, 1603587600, 0)',
  "INSERT INTO mysql.time_zone_name VALUES ('Somewhere', 1)",
  "SET GLOBAL time_zone = 'Somewhere'",
];

export const oddSchema = (random: Prng): readonly string[] => [
  'CREATE DATABASE odd',
  'USE odd',
  "SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'",
  "CREATE TABLE words (value VARCHAR(30)) SELECT 'banned' AS value",
  'CREATE TABLE texts (id INT PRIMARY KEY, grams TEXT, plain TEXT, FULLTEXT (grams) WITH PARSER ngram, FULLTEXT (plain))',
  "INSERT INTO texts VALUES (1, 'java', 'about banned')",
  sql`CREATE TABLE orders (id INT UNSIGNED PRIMARY KEY, phone VARCHAR(20), mail VARCHAR(20), below INT AS (id - 9) STORED,
    digits VARCHAR(20) AS (REGEXP_REPLACE(phone, '\\D', '')) STORED, KEY ((REPLACE(mail, '\\', '"'))),
    CONSTRAINT is_mail CHECK (mail REGEXP '^.+@.+\\..+$'))`,
  "INSERT INTO orders (id, phone, mail) VALUES (1, '(12) 34-56', 'a@b.c')",
  'ANALYZE TABLE orders UPDATE HISTOGRAM ON phone WITH 7 BUCKETS',
  `CREATE TABLE items (of_order INT UNSIGNED, kind VARCHAR(9) CHECK (kind IN ('men''s', 'kids')),
    CONSTRAINT to_order FOREIGN KEY (of_order) REFERENCES orders (id) ON DELETE RESTRICT)`,
  "INSERT INTO items VALUES (1, 'men''s')",
  'CREATE TABLE no_rows (a FLOAT DEFAULT 1234567, b FLOAT NOT NULL DEFAULT 1.2345678, c FLOAT DEFAULT 0.1, at TIMESTAMP NOT NULL)',
  'CREATE TABLE typed (flag BIT, bits BIT(64), tiny TINYBLOB, large LONGBLOB, uuid BINARY(4), no_day DATE)',
  "INSERT INTO typed VALUES (1, ~0, '', 0xe25c27f0, 0xff, 0)",
  'CREATE TABLE documents (v JSON, n JSON)',
  ...[...JSON_LEAVES, ...Array.from({ length: 100 }, () => randomJson(random, 4))].map(
    (value) => `INSERT INTO documents (v) SELECT JSON_EXTRACT(JSON_ARRAY(${value}), '$[0]') FROM typed`,
  ),
  'CREATE TABLE epochs (id INT PRIMARY KEY, at DATETIME AS (FROM_UNIXTIME(id + 0.25)) STORED)',
  'INSERT INTO epochs (id) VALUES (1603582200)',
  'CREATE TABLE visits (id INT PRIMARY KEY, at TIMESTAMP(3) NULL, hour INT AS (HOUR(at)) STORED, never TIMESTAMP DEFAULT 0)',
  // The first two rows are in the hour that occurs twice.
  ...['+02:00', '+01:00', '+00:00'].flatMap((zone, i) => [
    `SET time_zone = '${zone}'`,
    `INSERT INTO visits (id, at) VALUES (${i}, '2020-10-25 02:30:00.5'), (${i + 10}, NULL)`,
  ]),
  'INSERT INTO epochs (id) VALUES (1603582201)',
  'SET sql_generate_invisible_primary_key = ON',
  'CREATE TABLE hidden_key (a INT)',
  'INSERT INTO hidden_key VALUES (1), (1)',
];

export const SERVER_OBJECTS: readonly string[] = [
  "CREATE USER ops IDENTIFIED BY 'old' PASSWORD HISTORY 3",
  "ALTER USER ops IDENTIFIED BY 'new' RETAIN CURRENT PASSWORD",
  'CREATE PROCEDURE mysql.rds_kill (id INT) KILL id',
  'CREATE FUNCTION mysql.rds_version () RETURNS INT NO SQL RETURN 1',
  'CREATE VIEW mysql.rds_users AS SELECT user FROM mysql.user',
  'GRANT EXECUTE ON FUNCTION mysql.rds_version TO ops',
  'GRANT PROXY ON app TO ops',
  'CREATE TABLE shop.gone (a INT)',
  'GRANT SELECT, UPDATE (a) ON shop.gone TO ops',
  'DROP TABLE shop.gone',
  "CREATE SERVER far FOREIGN DATA WRAPPER mysql OPTIONS (USER 'nobody')",
  `CREATE SPATIAL REFERENCE SYSTEM 1000000 NAME 'own' DEFINITION
    'GEOGCS["own",DATUM["d",SPHEROID["s",6378137,298]],PRIMEM["Greenwich",0],UNIT["degree",0.017453292519943278],AXIS["Lat",NORTH],AXIS["Lon",EAST]]'`,
  'CREATE DATABASE frozen',
  'CREATE TABLE frozen.t SELECT 1 AS a',
  'ALTER DATABASE frozen READ ONLY = 1',
  'SET timestamp = 1600000000',
  "CREATE EVENT shop.missed ON SCHEDULE AT '2021-01-01' DISABLE DO DO 1",
];

/** A replica stops at each of these if it lacks something. */
export const LATER_WORK: readonly string[] = [
  'DELETE FROM odd.documents',
  'DELETE FROM odd.typed',
  'DELETE FROM odd.hidden_key',
  'GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO ops',
  'GRANT SELECT (user) ON mysql.rds_users TO ops',
  'REVOKE EXECUTE ON FUNCTION mysql.rds_version FROM ops',
  'REVOKE PROXY ON app FROM ops',
  'REVOKE SELECT ON shop.gone FROM ops',
  'ALTER USER ops DISCARD OLD PASSWORD',
  'ALTER DATABASE frozen READ ONLY = 0',
  'ANALYZE TABLE odd.orders DROP HISTOGRAM ON phone',
  'DROP PROCEDURE mysql.rds_kill',
  'DROP USER app',
  'CREATE TABLE shop.places (p POINT SRID 1000000)',
  "ALTER EVENT shop.missed COMMENT 'still here'",
];
