// Tests mysql/binlog/applier/account-statement.ts.

import { expect, test } from 'vitest';
import { Prng } from '../../../../../base/prng.ts';
import { withEscapedRequirements } from '../../../../../mysql/binlog/applier/account-statement.ts';

const { raw } = String;
const USER = raw`CREATE USER 'o\'b'@'%' IDENTIFIED WITH 'caching_sha2_password' AS '$A$005$\' REQUIRE SUBJECT \'x'`;
const OPTIONS = raw` WITH MAX_USER_CONNECTIONS 3 PASSWORD EXPIRE NEVER ACCOUNT LOCK COMMENT 'it\'s a\\b'`;

test.each([
  [`SUBJECT '/CN=it's'`, `SUBJECT '/CN=it''s'`],
  [raw`SUBJECT '/O=Acme\, Inc.'`, raw`SUBJECT '/O=Acme\\, Inc.'`],
  [raw`SUBJECT 'a'' ISSUER 'b\' CIPHER 'c'd'`, raw`SUBJECT 'a''' ISSUER 'b\\' CIPHER 'c''d'`],
  [`ISSUER 'L'État' CIPHER 'x'`, `ISSUER 'L''État' CIPHER 'x'`],
  [`SUBJECT 'plain'`, `SUBJECT 'plain'`],
  ['X509', 'X509'],
])('REQUIRE %s becomes REQUIRE %s', (logged, escaped) => {
  for (const options of ['', OPTIONS]) {
    const statement = (requirements: string) => `${USER} REQUIRE ${requirements}${options}`;
    expect(withEscapedRequirements(statement(logged), true)).toBe(statement(escaped));
  }
});

test('with NO_BACKSLASH_ESCAPES only quotes are escaped', () => {
  const statement = (subject: string) => raw`ALTER USER 'n''b\'@'%' REQUIRE SUBJECT '${subject}' COMMENT 'a\''c'`;
  expect(withEscapedRequirements(statement(raw`a\b'c`), false)).toBe(statement(raw`a\b''c`));
});

test.each([
  raw`ALTER USER 'u'@'%' COMMENT ' REQUIRE SUBJECT \'a\\b\''`,
  "CREATE USER 'u'@'%' DEFAULT ROLE ` REQUIRE SUBJECT 'a'b'`@`%`",
  raw`CREATE TABLE t (a INT COMMENT "CREATE USER u REQUIRE SUBJECT 'a\b'")`,
])('%s stays as it is', (sql) => {
  expect(withEscapedRequirements(sql, true)).toBe(sql);
});

test('random values come out as one string that MySQL reads as the value', () => {
  const random = new Prng(1);
  for (let round = 0; round < 2000; round += 1) {
    const parts = Array.from({ length: random.below(12) }, () => random.pick(["'", '\\', ' ', 'a', '`', '\n', 'WITH']));
    const head = `${USER} REQUIRE SUBJECT '`;
    const sql = withEscapedRequirements(`${head}${parts.join('')}'${OPTIONS}`, true);
    expect(sql).toBe(`${head}${parts.map((part) => (`'\\`.includes(part) ? part + part : part)).join('')}'${OPTIONS}`);
  }
});
