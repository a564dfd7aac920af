// Finds the test files that reach each mutant, so that only those have to run for it.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { filesOf, filesOfTier } from '../support/run/test-files.ts';
import { digestOf, type Instrumented, type Mutant, ROOT } from './mutants.ts';
import { IN_ORDER, Tree, WORK } from './tree.ts';

const KEPT = join(WORK, 'reach.json');
const MEASURE_MS_MAX = 3_600_000;
/** The files for one mutant have taken at most this long while they were measured. */
const TESTS_MS_MAX = 70_000;
const START_MS = 700;

/** What one test file reaches. `digest` names the text that the file had then. */
type Measured = Readonly<{ digest: string; processorMs: number; ids: readonly string[] }>;
export type Reach = Readonly<Record<string, Measured>>;

const textOf = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/** Returns CI's tests of these parts that need no mysqld. The simulator is too slow while it is measured. */
function candidates(mutated: readonly string[]): readonly string[] {
  const near = filesOf(['test/{script,unit/{binlogsvr,sync,agent,proxy/routing},integration/binlogsvr}/**/*.test.ts']);
  const isOwn = (file: string): boolean =>
    mutated.some((name) => basename(name, '.ts') === basename(file, '.test.ts') && textOf(file).includes(name));
  const ofRules = [...filesOf(['test/unit/**/*.test.ts'])].filter(
    (file) => isOwn(file) || /\b(switchOff|without)\(/.test(textOf(file)),
  );
  return [...near.union(new Set(ofRules)).intersection(filesOfTier(undefined))].sort();
}

/** Measures only the files that are new or have changed. An outdated measure can hide a catch, but cannot invent one. */
export async function measureReach({ files, mutants }: Instrumented): Promise<Reach> {
  const kept: Reach = existsSync(KEPT) ? JSON.parse(readFileSync(KEPT, 'utf8')) : {};
  const reach: Record<string, Measured> = {};
  const open: string[] = [];
  for (const file of candidates(files.map(({ name }) => name))) {
    if (kept[file]?.digest === digestOf(textOf(file))) reach[file] = kept[file];
    else open.push(file);
  }
  if (open.length === 0) return reach;
  console.log(`Measuring what ${open.length} test files reach.`);
  using tree = new Tree();
  for (const { name, content } of files) tree.write(name, content);
  const { results } = await tree.test(open, MEASURE_MS_MAX, `--config=${IN_ORDER}`);
  for (const { file, passed, processorMs, failures } of results) {
    if (!passed) {
      console.log(`${file} is left out, because it fails without a mutant: ${failures?.[0]}`);
      continue;
    }
    const counts = existsSync(join(tree.dir, `${file}.reach`)) ? JSON.parse(tree.read(`${file}.reach`)) : {};
    const ids = mutants.filter(({ probe }) => probe in counts).map(({ id }) => id);
    reach[file] = { digest: digestOf(tree.read(file)), processorMs, ids };
  }
  writeFileSync(KEPT, JSON.stringify(reach));
  return reach;
}

/**
 * Returns files that reach the mutant, up to a limit of time. Its own test comes first, and then those that reach much
 * of its file soon.
 */
export function testsFor(mutant: Mutant, all: readonly Mutant[], reach: Reach): readonly string[] {
  const neighbours = new Set(all.filter(({ file }) => file === mutant.file).map(({ id }) => id));
  const ranked = Object.entries(reach)
    .filter(([, { ids }]) => ids.includes(mutant.id))
    .map(([file, { ids, processorMs }]) => {
      // The integration tests wait for real clocks, so they take much longer than their processor time.
      const ms = START_MS + processorMs * (file.startsWith('test/integration/') ? 3 : 1);
      const isOwn = basename(file, '.test.ts') === basename(mutant.file, '.ts');
      return { file, ms, promise: isOwn ? Number.MAX_VALUE : ids.filter((id) => neighbours.has(id)).length ** 4 / ms };
    })
    .sort((a, b) => b.promise - a.promise);
  const chosen: string[] = [];
  let leftMs = TESTS_MS_MAX;
  for (const { file, ms } of ranked) {
    if (ms > leftMs && chosen.length > 0) continue;
    chosen.push(file);
    leftMs -= ms;
  }
  return chosen;
}
