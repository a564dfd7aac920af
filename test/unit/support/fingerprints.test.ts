import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Fingerprints } from '../../support/run/fingerprints.ts';
import { addResult, passedFiles } from '../../support/run/record.ts';
import { removeStaleResults } from '../../support/run/stale-results.ts';

const FILES: Readonly<Record<string, string>> = {
  'package-lock.json': '{}',
  'product/main.ts': "export const advice = 'Read manual/PROSE.md.';",
  'vitest.config.ts': "import './test/list.ts'; export default { setupFiles: ['test/setup.ts'] };",
  'manual/PROSE.md': '',
  'manual/READ.md': '',
  'test/list.ts': "export const ALONE = ['test/imports.test.ts'];",
  'test/setup.ts': '',
  'test/imports.test.ts': "import './helper.ts'; import '../product/main.ts'; // See manual/PROSE.md.",
  'test/helper.ts': "await import('./deep/helper.ts');",
  'test/deep/helper.ts': '',
  'test/spawns.test.ts': "spawn(join(import.meta.dirname, 'deep', 'child.ts'));",
  'test/deep/child.ts': "import './helper.ts';",
  'test/reads.test.ts': "read(new URL('../manual/READ.md', import.meta.url));",
  'test/lists.test.ts': "read(page + '.md');",
  'test/stage/main.ts': '',
  'test/stage/Dockerfile': '',
  'test/fixtures/dump.sql': '',
  'test/unknown.ts': "import './of-unknown.ts';",
  'test/of-unknown.ts': '',
};
const STAGE = 'test/stage/main.ts';
const ALL = ['imports', 'spawns', 'reads', 'lists', 'stage'];
let root = '';

function write(file: string, text: string): void {
  mkdirSync(dirname(join(root, file)), { recursive: true });
  writeFileSync(join(root, file), text);
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'phx-fingerprints-'));
  for (const [file, text] of Object.entries(FILES)) write(file, text);
});
afterEach(() => rmSync(root, { recursive: true }));

/** Returns the tests whose fingerprint the change alters. */
function affectedBy(change: () => void): readonly string[] {
  const now = (): readonly string[] => {
    const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) =>
      statSync(join(root, file)).isFile(),
    );
    const alsoUses = { [STAGE]: ['test/stage/*'] };
    const fingerprints = new Fingerprints({ root, files, programs: [STAGE], alsoUses, lists: ['test/list.ts'] });
    return ALL.map((name) => fingerprints.of(name === 'stage' ? STAGE : `test/${name}.test.ts`));
  };
  const before = now();
  change();
  const after = now();
  return ALL.filter((_, i) => before[i] !== after[i]);
}

it.each<[string, readonly string[]]>([
  ['product/main.ts', ALL],
  ['product/new.proto', ALL],
  ['package-lock.json', ALL],
  ['test/setup.ts', ALL],
  ['test/fixtures/dump.sql', ALL],
  ['test/unknown.ts', ALL],
  ['test/of-unknown.ts', ALL],
  ['test/imports.test.ts', ['imports']],
  ['test/helper.ts', ['imports']],
  ['test/deep/child.ts', ['spawns']],
  ['test/deep/helper.ts', ['imports', 'spawns']],
  ['test/stage/Dockerfile', ['stage']],
  ['manual/READ.md', ['reads', 'lists']],
  ['manual/PROSE.md', ['lists']],
  ['manual/NEW.md', ['lists']],
  ['test/new.test.ts', []],
  ['test/list.ts', []],
])('a change of %s affects %j', (file, affected) => {
  expect(affectedBy(() => write(file, `${FILES[file] ?? ''}\n`))).toEqual(affected);
});

it('the removal of a file and a change of its mode count as changes', () => {
  expect(affectedBy(() => rmSync(join(root, 'test/helper.ts')))).toEqual(['imports']);
  expect(affectedBy(() => rmSync(join(root, 'manual/READ.md')))).toEqual(['reads', 'lists']);
  expect(affectedBy(() => chmodSync(join(root, 'product/main.ts'), 0o755))).toEqual(ALL);
});

it('a result is kept only while its key stays the same', () => {
  const record = join(root, 'files');
  const pass = (file: string): void =>
    addResult(record, { stage: 'rest', file, passed: true, skipped: 0, wallMs: 1, processorMs: 1, hooksMs: 0 });
  const keys = { same: '1', changed: '1', packages: '1', kubernetes: '1' };
  pass('same');
  removeStaleResults(root, keys);
  expect([...passedFiles(record, 'rest')], 'without a key').toEqual([]);

  for (const file of ['same', 'changed', 'removed']) pass(file);
  for (const stage of ['packages', 'kubernetes']) write(`${stage}.passed`, '');
  for (const now of [{ ...keys, changed: '2', packages: '2' }, keys]) {
    removeStaleResults(root, now);
    expect([...passedFiles(record, 'rest')]).toEqual(['same']);
    expect(readdirSync(root).filter((name) => name.endsWith('.passed'))).toEqual(['kubernetes.passed']);
  }
});
