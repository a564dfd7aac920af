// `npm run mutate` measures the tests by the mistakes that they catch. README.md in this folder has the method.

import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { changed, digestOf, instrument, type Mutant } from './mutants.ts';
import { measureReach, testsFor } from './reach.ts';
import { IN_ORDER, Tree } from './tree.ts';

/** A line of a sample. */
type Drawn = Readonly<{
  id: string;
  at: string;
  from: string;
  to: string;
  /** The invariant that the change can break, or '' if there is none. */
  breaks: string;
  /** Vitest's arguments for further tests of CI, which run only if nothing else has caught the change. */
  also?: readonly string[];
}>;

const SHOWN_CHARACTERS_MAX = 90;
/** A step has hung if it takes this much longer than its files or seeds may. */
const HANG_MS = 150_000;
/** The seeds find more for their time than the remaining test files. */
const FIRST_FILES = 6;

const short = (code: string): string => code.replace(/\s+/g, ' ').slice(0, SHOWN_CHARACTERS_MAX);

async function draw(seed: string, count: string): Promise<void> {
  const ranked = (await instrument()).mutants.map((mutant) => ({ mutant, rank: digestOf(seed, mutant.id) }));
  const sample = ranked.sort((a, b) => a.rank.localeCompare(b.rank)).slice(0, Number(count));
  for (const { id, file, line, original, replacement } of sample.map(({ mutant }) => mutant)) {
    const drawn: Drawn = { id, at: `${file}:${line}`, from: short(original), to: short(replacement), breaks: '' };
    console.log(JSON.stringify(drawn));
  }
  console.error(`These are ${sample.length} of ${ranked.length} possible changes.`);
}

type Trial = Readonly<{ near: readonly string[]; seeds: number; also: readonly string[] }>;

/** Returns what has caught the mutant, or null. */
async function tryOut(tree: Tree, mutant: Mutant, { near, seeds, also }: Trial): Promise<string | null> {
  const byTests = async (files: readonly string[], config: string, msEach: number): Promise<string | null> => {
    if (files.length === 0) return null;
    const { code, output } = await tree.test(files, HANG_MS + files.length * msEach, `--config=${config}`, '--bail=1');
    if (code === null) return 'a test hangs';
    return code === 0 ? null : (/FAIL +(.*\n.*)/.exec(output)?.[1] ?? output);
  };
  const bySeeds = async (): Promise<string | null> => {
    const { code, output } = await tree.run(['test/mutation/seeds.ts', String(seeds)], HANG_MS + seeds * 2000);
    return code === 0 ? null : code === null ? 'a seed hangs' : output;
  };
  const content = tree.read(mutant.file);
  tree.write(mutant.file, changed(content, mutant));
  try {
    return (
      (await byTests(near.slice(0, FIRST_FILES), IN_ORDER, 10_000)) ??
      (await bySeeds()) ??
      (await byTests(near.slice(FIRST_FILES), IN_ORDER, 10_000)) ??
      (await byTests(also, 'vitest.config.ts', 600_000))
    );
  } finally {
    tree.write(mutant.file, content);
  }
}

async function run(sample: string, { seeds }: Readonly<{ seeds: string }>): Promise<void> {
  const lines = readFileSync(sample, 'utf8').split('\n').filter(Boolean);
  const harmful = lines.map((line): Drawn => JSON.parse(line)).filter(({ breaks }) => breaks !== '');
  const instrumented = await instrument();
  const reach = await measureReach(instrumented);
  using tree = new Tree();
  process.once('SIGINT', () => {
    tree[Symbol.dispose]();
    process.exit(130);
  });
  const counts = { caught: 0, missed: 0, gone: 0 };
  for (const { id, at, from, to, also = [] } of harmful) {
    const began = performance.now();
    const mutant = instrumented.mutants.find((each) => each.id === id);
    const near = mutant ? testsFor(mutant, instrumented.mutants, reach) : [];
    const by = mutant && (await tryOut(tree, mutant, { near, seeds: Number(seeds), also }));
    const verdict = mutant === undefined ? 'gone' : by === null ? 'missed' : 'caught';
    counts[verdict] += 1;
    const seconds = Math.round((performance.now() - began) / 1000);
    console.log(
      `${verdict} ${id} ${at} (${seconds} s): ${by?.replace(/\s+/g, ' ').slice(0, 300) ?? `${from} → ${to}`}`,
    );
  }
  console.log(`${counts.caught} of ${counts.caught + counts.missed} changes were caught.`);
  if (counts.gone > 0) console.log(`${counts.gone} more no longer fit the code.`);
}

const program = new Command('npm run mutate --');
program.command('draw <seed> <count>').description('print a random sample of changes').action(draw);
program
  .command('run <sample>')
  .description('try each change of the sample that can break an invariant')
  .option('--seeds <n>', "how many of CI's seeds a change must survive", '100')
  .action(run);
await program.parseAsync();
