// Removes the results that no longer hold from the folder of a full run: node test/support/run/stale-results.ts FOLDER

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectFiles } from '../project-files.ts';
import { Fingerprints, type Project } from './fingerprints.ts';
import { readResults, writeResults } from './record.ts';
import { ALONE, filesOf, ISOLATED, ON_DISK } from './test-files.ts';

/** The stages that are not made of Vitest's files. .ci/run notes that one has passed in a file named STAGE.passed. */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  packages: ['test/package/main.ts', 'test/package/confined.ts'],
  kubernetes: ['test/kubernetes/main.ts'],
};

export const PROJECT: Omit<Project, 'files'> = {
  root: join(import.meta.dirname, '../../..'),
  programs: [...Object.values(PROGRAMS).flat(), 'test/clients/download.ts'],
  alsoUses: {
    'test/support/project-files.ts': ['**'],
    'test/e2e/documents/developers.full.test.ts': ['test/{bench,chaos,sim}/**/!(*.test).ts'],
    'test/clients/install.ts': ['test/clients/*/**'],
    'test/kubernetes/kubernetes.ts': ['test/kubernetes/*.sh'],
    // The packages contain the manual.
    'test/e2e/package/packed.full.test.ts': ['*.md', 'docs/**'],
    'test/package/main.ts': ['*.md', 'docs/**', 'test/package/*'],
  },
  lists: ['test/support/run/{test-files,stale-results,fingerprints}.ts'],
};

type Keys = Readonly<Record<string, string>>;

/** Returns a key for each test file and each stage of PROGRAMS. A result holds as long as its key stays the same. */
function currentKeys(versions: string): Keys {
  const files = projectFiles();
  const fingerprints = new Fingerprints({ ...PROJECT, files });
  const lists = [Object.keys(ALONE), ISOLATED, ON_DISK].map(filesOf);
  const keyOf = (tests: readonly string[]): string =>
    [fingerprints.of(...tests), versions, ...lists.map((list) => tests.some((test) => list.has(test)))].join();
  return Object.fromEntries([
    ...files.filter((file) => file.endsWith('.test.ts')).map((file) => [file, keyOf([file])]),
    ...Object.entries(PROGRAMS).map(([stage, programs]) => [stage, keyOf(programs)]),
  ]);
}

/** The new keys are written last, so that an interruption cannot leave an old result under a new key. */
export function removeStaleResults(folder: string, keys: Keys): void {
  const [record, keysFile] = [join(folder, 'files'), join(folder, 'keys')];
  const before = new Set(existsSync(keysFile) ? readFileSync(keysFile, 'utf8').split('\n') : []);
  const lineOf = (name: string): string => `${name} ${keys[name]}`;
  const holds = (name: string): boolean => before.has(lineOf(name));
  writeResults(
    record,
    readResults(record).filter(({ file }) => holds(file)),
  );
  for (const stage of Object.keys(PROGRAMS))
    if (!holds(stage)) rmSync(join(folder, `${stage}.passed`), { force: true });
  writeFileSync(keysFile, Object.keys(keys).map(lineOf).join('\n'));
}

if (import.meta.main) {
  const { testMysqlInstall } = await import('../mysqld.ts');
  removeStaleResults(process.argv[2] as string, currentKeys(`${process.version} ${testMysqlInstall().version}`));
}
