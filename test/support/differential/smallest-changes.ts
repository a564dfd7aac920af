// Each type of column, with two values that are as close to each other as the type allows.

import { testMysqlInstall } from '../mysqld.ts';

export type SmallestChange = readonly [type: string, from: string, to: string];

const long = (length: number, last: string): string => `CONCAT(REPEAT('a', ${length - 1}), '${last}')`;
const shape = (text: string, srid = 0): string => `ST_GeomFromText('${text}', ${srid})`;
const line = (last: string): string => shape(`LINESTRING(${'0 0, 1 1, '.repeat(50)}2 ${last})`);

const VECTOR: SmallestChange = ['VECTOR(1)', "STRING_TO_VECTOR('[0.1234561]')", "STRING_TO_VECTOR('[0.1234564]')"];

export const SMALLEST_CHANGES: readonly SmallestChange[] = [
  ['TINYINT', 'NULL', '0'],
  ['SMALLINT', '-1', '1'],
  ['MEDIUMINT ZEROFILL', '1', '10'],
  ['INT', '2147483646', '2147483647'],
  ['BIGINT UNSIGNED', '18446744073709551614', '18446744073709551615'],
  ['DECIMAL(65, 30)', `-${'9'.repeat(35)}.${'9'.repeat(29)}8`, `-${'9'.repeat(35)}.${'9'.repeat(30)}`],
  ['FLOAT', '1', '1.0000001'],
  ['FLOAT(9, 2)', '12345.67', '12345.68'],
  ['DOUBLE', '0.1e0', '0.10000000000000002e0'],
  ['DOUBLE', '-1.2345678901234567e-300', '-1.234567890123457e-300'],
  ['DOUBLE', '-1e-15', '-1.0000000000000003e-15'],
  ['BIT(64)', '18446744073709551614', '18446744073709551615'],
  ['YEAR', '0', '2000'],
  ['DATE', "'2024-02-28'", "'2024-02-29'"],
  ['TIME(6)', "'-00:00:00.000001'", "'00:00:00.000001'"],
  ['DATETIME(6)', "'2026-01-01 00:00:00'", "'2026-01-01 00:00:00.000001'"],
  ['TIMESTAMP(6) NULL', "'2026-01-01 00:00:00'", "'2026-01-01 00:00:00.000001'"],
  ['CHAR(9)', "'a'", "'A'"],
  ['CHAR(9)', 'NULL', "'N'"],
  ['VARCHAR(9)', "'a'", "'a '"],
  ['VARCHAR(9)', "'😀'", "'😁'"],
  ['VARCHAR(9) CHARSET latin1', "'e'", "'é'"],
  ['VARCHAR(9) CHARSET utf16', 'NULL', "''"],
  // These are two codes for the same character of Unicode.
  ['VARCHAR(9) CHARSET cp932', "X'8790'", "X'81E0'"],
  ['TEXT CHARSET cp932', "X'8790'", "X'81E0'"],
  ['VARCHAR(3000)', long(3000, 'a'), long(3000, 'b')],
  ['BINARY(2)', "X'FFFE'", "X'FFFF'"],
  ['VARBINARY(9)', "X'00'", "X'0000'"],
  ['TINYTEXT', 'NULL', "''"],
  ['MEDIUMTEXT', long(70_000, 'a'), long(70_000, 'A')],
  ['LONGBLOB', long(70_000, 'a'), long(70_000, 'b')],
  ["ENUM('a', 'A') COLLATE utf8mb4_bin", "'a'", "'A'"],
  ["SET('', 'a')", '0', '1'],
  ['JSON', 'NULL', "'null'"],
  ['JSON', "'[1]'", `'["1"]'`],
  ['JSON', `'{"a": 9007199254740992}'`, `'{"a": 9007199254740993}'`],
  ['POINT', shape('POINT(1 1)'), shape('POINT(1 1)', 4326)],
  ['GEOMETRY', line('1'), line('1.0000000000000002')],
  ...(testMysqlInstall().version.startsWith('8.') ? [] : [VECTOR]),
];
