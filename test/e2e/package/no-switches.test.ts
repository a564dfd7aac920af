import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { RULES } from '../../../base/rules.ts';

/** Returns the text of a file of the build and of all that it imports. The folder may also hold parts of older builds. */
function withImports(main: string): string {
  const files = new Set([main]);
  const texts: string[] = [];
  for (const file of files) {
    const text = readFileSync(file, 'utf8');
    texts.push(text);
    for (const [, name = ''] of text.matchAll(/(?:from |import ?\(?)"\.\/([\w-]+\.js)"/g))
      files.add(join(dirname(main), name));
  }
  return texts.join('\n');
}

/** The tests' build is made by the same script as dist/, which is what the package and the image contain. */
const built = withImports(process.env['PHXSQL_TEST_PROGRAM'] ?? '');

test('the build contains the consensus code but none of the safety switches', () => {
  expect(built).toContain('sendAfterPersist');
  expect(built.match(/\b(ruleHolds|switchOff)\(/g)).toBeNull();
  // The one name without a hyphen, "majority", is also an ordinary word.
  const names = Object.keys(RULES).filter((name) => name.includes('-'));
  expect(names.filter((name) => built.includes(`"${name}"`))).toEqual([]);
});
