/** Views, routines, triggers and events that MySQL versions may store or show in different words. */

const QUERIES: readonly string[] = [
  'SELECT * FROM base',
  "SELECT id, CONCAT(name, 'ü''\\\\', _latin1'x', N'y') AS c, name COLLATE utf8mb4_bin AS b FROM base",
  'SELECT id FROM base a WHERE EXISTS (SELECT 1 FROM base b WHERE b.id = a.id + 1)',
  'SELECT id FROM base WHERE id NOT IN (SELECT n FROM base) AND NOT (n > 1 OR n IS NULL)',
  'SELECT id FROM base WHERE id IN (SELECT n FROM base) OR id > ALL (SELECT n FROM base) OR id <> ANY (SELECT 1)',
  'SELECT id FROM base WHERE n AND NOT id AND n IS TRUE AND name NOT LIKE "a%" AND name REGEXP "b"',
  'SELECT a.id, b.n FROM base a LEFT JOIN base b USING (id) RIGHT JOIN base c ON c.id = a.n, base d',
  'SELECT n, COUNT(*) AS c, GROUP_CONCAT(DISTINCT name ORDER BY name) AS g FROM base GROUP BY n WITH ROLLUP HAVING c > 1',
  'SELECT id, ROW_NUMBER() OVER w AS r, SUM(n) OVER (ORDER BY id ROWS 1 PRECEDING) AS s FROM base WINDOW w AS (ORDER BY n)',
  'WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3) SELECT i FROM s',
  '(SELECT id FROM base ORDER BY id LIMIT 2) UNION (SELECT n FROM base) ORDER BY 1 LIMIT 1 OFFSET 1',
  'SELECT x.id FROM (SELECT id FROM base) x, LATERAL (SELECT x.id AS y) l',
  "SELECT doc->>'$.a' AS a, JSON_VALUE(doc, '$.b' RETURNING SIGNED) AS b, 1 MEMBER OF (doc) AS m FROM base",
  "SELECT j.v FROM base, JSON_TABLE(doc, '$[*]' COLUMNS (v VARCHAR(9) PATH '$' DEFAULT '1' ON EMPTY)) j",
  'SELECT CAST(n AS CHAR) AS a, CONVERT(name USING latin1) AS b, BINARY name AS c, CAST(at AS DATE) AS d FROM base',
  "SELECT at + INTERVAL 1 DAY AS a, DATE_FORMAT(at, '%Y') AS b, WEEK(at) AS c, NOW() AS d, DATE '2020-01-01' AS e FROM base",
  "SELECT id FROM base WHERE at > '2020-01-01' AND n BETWEEN 1 AND 2.50 AND n <> 1e3 AND name <=> 0x41 AND 1 = 1",
  "SELECT CASE n WHEN 1 THEN 'a' ELSE NULL END AS a, IF(n, TRUE, -1) AS b, TRIM(LEADING 'x' FROM name) AS c FROM base",
  'SELECT SHA2(name, 256) AS a, n DIV 2 AS b, n MOD 2 AS c, ~n AS d, SUBSTRING(name, 2) AS e, n + 1 FROM base',
  'SELECT DISTINCT (SELECT MAX(n) FROM base) AS m, twice(id) AS t, STD(n) AS s FROM base FORCE INDEX (PRIMARY) GROUP BY id',
];

export const STORED_CODE: readonly string[] = [
  'CREATE TABLE base (id INT PRIMARY KEY, n INT, name VARCHAR(20), at DATETIME, doc JSON)',
  'CREATE FUNCTION twice (n INT(11)) RETURNS BIGINT DETERMINISTIC RETURN 2 * n',
  "CREATE PROCEDURE note (IN a VARCHAR(9) CHARSET utf8mb3, OUT b ENUM('ü', 'x'), c JSON) BEGIN SET b = 'ü'; /* € */ END",
  "CREATE TRIGGER first BEFORE INSERT ON base FOR EACH ROW SET NEW.name = 'é'",
  'CREATE TRIGGER zeroth BEFORE INSERT ON base FOR EACH ROW PRECEDES first SET NEW.n = 1',
  "CREATE EVENT nightly ON SCHEDULE EVERY '1:30' HOUR_MINUTE DISABLE DO DELETE FROM base",
  'CREATE EVENT daily ON SCHEDULE EVERY 1 DAY DO DO 1',
  ...QUERIES.map((query, i) => `CREATE VIEW view${i} AS ${query}`),
];
