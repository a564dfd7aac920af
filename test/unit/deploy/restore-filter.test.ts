import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const operations = readFileSync(new URL('../../../docs/BACKUP.md', import.meta.url), 'utf8');

/** mysqldump breaks its GTID set after each server: one line where the cluster has had one master only. */
test.each([
  ["'3f1c:1-57'", 'one master'],
  ["'3f1c:1-57,\n8d02:1-4'", 'two masters'],
])('what docs/BACKUP.md takes out of a dump before a restore: GTIDs %j (%s), and nothing else', (gtids) => {
  const [, filter] = /^ *sed '([^']+)' accounts\.sql/m.exec(operations)!;
  const dump = (purged: string, log: string) => `${log}--\n${purged}\nCREATE DATABASE shop;\nUSE shop;\n`;
  const input = dump(`SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ ${gtids};\n`, 'SET @@SESSION.SQL_LOG_BIN= 0;\n');
  expect(execFileSync('sed', [filter!], { input, encoding: 'utf8' })).toBe(dump('', ''));
});
