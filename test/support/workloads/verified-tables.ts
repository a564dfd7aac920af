/** Tables with every kind of column, and with keys that literals can and cannot identify exactly. */
export const VERIFIED_TABLES = `
  CREATE DATABASE v;
  CREATE TABLE v.kinds (id BIGINT PRIMARY KEY, a DECIMAL(20,6), b FLOAT, c DOUBLE, d VARCHAR(40) CHARACTER SET latin1, e MEDIUMTEXT,
    f MEDIUMBLOB, g JSON, h POINT SRID 4326, i TIMESTAMP(6) NULL, j TIME(3), k BIT(9), l ENUM('x','y'), m SET('p','q'), n YEAR,
    o VARBINARY(20), p INT GENERATED ALWAYS AS (id + 1) VIRTUAL, q INT INVISIBLE DEFAULT 4);
  INSERT INTO v.kinds (id, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o) VALUES
    (-5, 1.5, 1.1, -0.1, 'é', REPEAT('t', 70000), REPEAT(X'00FF', 40000), '{"a": [1, null]}',
     ST_PointFromText('POINT(1 2)', 4326), '2026-01-02 03:04:05.678901', '-12:00:00.5', 5, 'y', 'p,q', 2026, X'00'),
    (7, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
  CREATE TABLE v.words (w VARCHAR(40) COLLATE utf8mb4_0900_ai_ci, at DATETIME(3), b VARBINARY(8), n INT, PRIMARY KEY (w, at, b));
  INSERT INTO v.words SELECT CONCAT(ELT(1 + x.n % 4, 'straße', 'Ünder', 'a b', '日本'), x.n % 97), '2026-01-01' + INTERVAL x.n SECOND,
    UNHEX(LPAD(HEX(x.n), 8, '0')), x.n FROM (WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 900)
    SELECT n FROM s) AS x;
  CREATE TABLE v.grades (e ENUM('z', 'a'), f FLOAT, n INT, PRIMARY KEY (e, f));
  INSERT INTO v.grades VALUES ('z', 0.1, 1), ('a', 0.1, 2), ('a', 0.2, 3);
  CREATE TABLE v.keyless (n INT, t VARCHAR(10));
  INSERT INTO v.keyless VALUES (1, 'x'), (1, 'x'), (2, NULL);
  CREATE TABLE v.empty (id INT PRIMARY KEY);
  CREATE TABLE v.\`odd \`\` name\` (\`a \`\` b\` INT PRIMARY KEY);
  INSERT INTO v.\`odd \`\` name\` VALUES (1)`;
