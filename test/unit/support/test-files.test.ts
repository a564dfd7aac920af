import { appendFileSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { addResult, passedFiles } from '../../support/run/record.ts';
import { PROJECT } from '../../support/run/stale-results.ts';
import { ALONE, filesOf, filesOfTier, LONGEST, ON_DISK } from '../../support/run/test-files.ts';

it('each file runs in `npm test`, in CI or in `.ci/run full`, or a stage names it', () => {
  const [quick, ci, rest] = [filesOfTier('quick'), filesOfTier('ci'), filesOfTier('rest')];
  expect([...quick.intersection(ci)]).toEqual([]);
  const stages = [...readFileSync('.ci/run', 'utf8').matchAll(/PHXSQL_TIER=full .*vitest run (test\/\S+)/g)];
  const others = [...filesOfTier('full').difference(quick.union(ci).union(rest))];
  expect(others.filter((file) => !stages.some(([, path]) => file.startsWith(path as string)))).toEqual([]);
});

it('`.ci/run full` repeats an ordinary file only if its cases do more there, and otherwise runs its extra cases', () => {
  const tiersOf = (file: string) =>
    ['rest', 'extra'].filter((tier) => filesOfTier(tier).has(`test/e2e/${file}.test.ts`));
  expect(['standby/way-back', 'cluster/xa', 'failures/failover'].map(tiersOf)).toEqual([['rest'], ['extra'], []]);
});

it('no helper asks for the tier, because `.ci/run full` would not notice the cases that it adds', () => {
  const helpers = [...filesOf(['test/**/*.ts']).difference(filesOf(['test/**/*.test.ts', 'test/support/run/*']))];
  expect(
    helpers.filter((file) => /^import \{[^}]*\b(FULL|EXTRA|extraIf)\b.*tier\.ts/m.test(readFileSync(file, 'utf8'))),
  ).toEqual([]);
});

const OF_KEYS = [...Object.entries(PROJECT.alsoUses).flat(2), ...PROJECT.programs].filter((each) => each !== '**');

it.each([...Object.keys(ALONE), ...ON_DISK, ...LONGEST, ...OF_KEYS])('%s names a file', (pattern) => {
  expect(filesOf([pattern]).size).toBeGreaterThan(0);
});

it('a file counts as passed by its last result in the same stage, even after a line that was cut short', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'phx-record-'));
  const record = join(folder.path, 'files');
  const add = (stage: string, file: string, passed: boolean): void =>
    addResult(record, { stage, file, passed, skipped: 0, wallMs: 1, processorMs: 1, hooksMs: 0 });
  add('rest', 'mended', false);
  add('rest', 'had an unhandled error', true);
  add('installs', 'of another stage', true);
  add('rest', 'had an unhandled error', false);
  appendFileSync(record, '\n{"stage":"rest","file":"cut short","passed":tr');
  appendFileSync(record, '\n{"stage":"rest","file":"cut short in an error","failures":["expected {}');
  add('rest', 'mended', true);
  expect([...passedFiles(record, 'rest')]).toEqual(['mended']);
});
