import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { RULES } from '../../../base/rules.ts';

/** The tests' build is made by the same script as dist/, which is what the package and the image contain. */
const built = globSync(join(dirname(process.env['PHXSQL_TEST_PROGRAM'] ?? ''), '*.js'))
  .map((file) => readFileSync(file, 'utf8'))
  .join('\n');

test('the build contains the consensus code but none of the safety switches', () => {
  expect(built).toContain('sendAfterPersist');
  expect(built.match(/\b(ruleHolds|switchOff)\(/g)).toBeNull();
  // The one name without a hyphen, "majority", is also an ordinary word.
  const names = Object.keys(RULES).filter((name) => name.includes('-'));
  expect(names.filter((name) => built.includes(`"${name}"`))).toEqual([]);
});
