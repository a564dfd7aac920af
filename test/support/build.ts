import { execFileSync } from 'node:child_process';
import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Not dist/, which test/e2e/package makes anew. */
const FOLDER = '.test-build';
const SOURCES = '{agent,base,binlogsvr,chaos,cli,deploy,mysql,node,proto,proxy,sync}/**/*.{ts,proto,html,css,js}';

/** Before the end-to-end tests: clusters run what a package runs, whose processes load in half the processor time and have a fifth less memory. */
export function setup(): void {
  const main = join(ROOT, FOLDER, 'cli', 'main.js');
  const madeAt = statSync(main, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const isOld = ['package-lock.json', ...globSync(SOURCES, { cwd: ROOT })].some(
    (file) => statSync(join(ROOT, file)).mtimeMs >= madeAt,
  );
  if (isOld) execFileSync(process.execPath, [join(ROOT, 'deploy', 'build-dist.ts'), FOLDER], { stdio: 'inherit' });
  process.env['PHXSQL_TEST_PROGRAM'] = main;
}
