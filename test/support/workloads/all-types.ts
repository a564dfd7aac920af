// A schema with every kind of column and object, for tests that copy tables with SQL.

const EVERY_BYTE = Buffer.from(Array.from({ length: 256 }, (_, i) => i)).toString('hex');

export const ALL_TYPES: readonly string[] = [
  'CREATE DATABASE `größe` COLLATE utf8mb4_general_ci',
  'USE `größe`',
  "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'",
  'CREATE TABLE parents (id INT PRIMARY KEY AUTO_INCREMENT, name VARCHAR(9))',
  "INSERT INTO parents VALUES (0, 'zero'), (1, '🐬')",
  `CREATE TABLE \`wérte\` (id BIGINT UNSIGNED PRIMARY KEY, parent INT, f FLOAT, d DOUBLE, n DECIMAL(40, 20), y YEAR,
     e ENUM('2', '1', 'ß'), s SET('b', 'a'), bits BIT(64), raw BLOB, old VARCHAR(9) CHARSET latin1,
     wide VARCHAR(9) CHARSET utf16, doc JSON, place POINT SRID 4326, at TIMESTAMP(6) NULL, day DATE, span TIME(3),
     hidden INT INVISIBLE, twice DOUBLE AS (d * 2) VIRTUAL, note TEXT DEFAULT ('none'),
     since TIMESTAMP NULL DEFAULT '2020-01-01 00:00:00',
     CONSTRAINT to_parent FOREIGN KEY (parent) REFERENCES parents (id), CONSTRAINT small CHECK (hidden < 9))`,
  `INSERT INTO \`wérte\` (id, parent, f, d, n, y, e, s, bits, raw, old, wide, doc, place, at, day, span, hidden, note) VALUES
     (18446744073709551615, 0, 1.2345678, 0.1e0 + 0.2e0, 1.00000000000000000001, 0, '1', 'a,b', ~0, 0x${EVERY_BYTE}, 'größer',
      '🐬''', '{"a": "🐬\\\\n''", "b": 1.5}', ST_SRID(POINT(1, 2), 4326), '2030-10-27 02:30:00.123456', '2020-02-31',
      '-838:00:00.5', 7, 'C:\\\\'),
     (1, NULL, 3.402823466e38, -1e-300, 0, 2155, 'ß', '', 0, '', '', '', 'null', NULL, 0, 0, 0, NULL, NULL)`,
  'SET sql_mode = DEFAULT',
  'CREATE VIEW z_names AS SELECT name FROM parents',
  'CREATE VIEW a_names AS SELECT name FROM z_names',
  "CREATE TRIGGER renames BEFORE INSERT ON parents FOR EACH ROW SET NEW.name = 'größer'",
  'CREATE PROCEDURE counts(OUT n INT) SELECT COUNT(*) INTO n FROM parents',
];

/** Returns a query whose result is equal on two servers only if the table has exactly the same values. */
export const allValuesOf = (table: string): string =>
  `SELECT CAST(id AS CHAR) AS id, parent, f + 0e0 AS f, d, n, y + 0 AS y, e + 0 AS e, s + 0 AS s, HEX(bits) AS bits, HEX(raw) AS raw,
     HEX(old) AS old, HEX(wide) AS wide, HEX(doc) AS doc, HEX(place) AS place, CAST(UNIX_TIMESTAMP(at) AS CHAR) AS at,
     CAST(day AS CHAR) AS day, span, hidden, twice, note, UNIX_TIMESTAMP(DEFAULT(since)) AS since FROM ${table} ORDER BY id`;
