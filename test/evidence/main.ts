/**
 * `npm run evidence [-- PIECE ...] [--minutes M] [--from SEED]`
 *
 * Runs the long tests, which are divided into pieces. Each run of a piece appends a JSON line with its commit, seed and
 * duration to test/evidence/recorded/PIECE.jsonl. A piece that has reached its target is skipped. An interrupted piece
 * first repeats the seeds that failed at an earlier commit, and then continues after its last line. Ctrl-C loses at
 * most the current run.
 *
 * Several machines or checkouts can share a piece if each uses its own seeds (`--from`). Merge their lines afterwards.
 */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { isHopeless, type Line, nextSeed, type Outcome, unitsDone } from './next-seed.ts';
import { Found } from './piece.ts';
import { PIECES } from './pieces.ts';
import { FOLDER, recorded } from './recorded.ts';

/** Returns the commit, marked if there are local changes. Changes to the recorded results do not count. */
function commitNow(): string {
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: FOLDER, encoding: 'utf8' }).trim();
  const changes = git(
    'status',
    '--porcelain',
    '--untracked-files=no',
    '--',
    ':/',
    ':(exclude,top)test/evidence/recorded',
  );
  return `${git('rev-parse', 'HEAD')}${changes === '' ? '' : '+changes'}`;
}

const { values, positionals } = parseArgs({
  options: { minutes: { type: 'string' }, from: { type: 'string', default: '1' }, help: { type: 'boolean' } },
  allowPositionals: true,
});
const unknown = positionals.filter((name) => !PIECES.some((piece) => piece.name === name));
const first = Number(values.from);
const wrong = unknown.length > 0 || !Number.isSafeInteger(first) || first < 1;
if (values.help === true || wrong) {
  if (unknown.length > 0) console.error(`unknown piece: ${unknown.join(', ')}`);
  console.log(
    `usage: npm run evidence [-- PIECE ...] [--minutes M] [--from SEED]\n${PIECES.map((p) => `  ${p.name.padEnd(12)} ${p.what}; target ${p.target} ${p.unit}`).join('\n')}`,
  );
  process.exit(wrong ? 2 : 0);
}

mkdirSync(FOLDER, { recursive: true });
const deadline = Date.now() + Number(values.minutes ?? 24 * 60) * 60_000;
let failed = false;
for (const piece of PIECES.filter(({ name }) => positionals.length === 0 || positionals.includes(name))) {
  let lines = recorded(piece.name);
  const outcomes: Outcome[] = [];
  for (;;) {
    const done = unitsDone(lines);
    const commit = commitNow();
    if (commit !== lines.at(-1)?.commit || outcomes.at(-1) === 'failed') piece.rest?.();
    const seed = nextSeed(lines, commit, piece.fixedSeeds ? { last: piece.target / piece.unitsPerRun } : { first });
    if (done >= piece.target || seed === null || isHopeless(outcomes) || Date.now() >= deadline) {
      console.log(`${piece.name}: ${done} of ${piece.target} ${piece.unit}`);
      break;
    }
    const started = new Date();
    let outcome: Outcome = 'passed';
    let detail = '';
    console.log(`${piece.name} seed ${seed} begins, ${done} of ${piece.target} ${piece.unit} are done`);
    try {
      detail = await piece.run(seed);
    } catch (error) {
      outcome = error instanceof Found ? 'found' : 'failed';
      detail = error instanceof Error ? error.message : String(error);
    }
    outcomes.push(outcome);
    const ok = outcome === 'passed';
    const line: Line = {
      piece: piece.name,
      commit,
      seed,
      units: piece.unitsPerRun,
      startedAt: started.toISOString(),
      durationMs: Date.now() - started.getTime(),
      ok,
      detail,
    };
    appendFileSync(`${FOLDER}${piece.name}.jsonl`, `${JSON.stringify(line)}\n`);
    lines = [...lines, line];
    console.log(
      `${piece.name} seed ${seed}: ${ok ? 'ok' : `FAILED ${detail}`} (${line.durationMs} ms, ${done + (ok ? piece.unitsPerRun : 0)} of ${piece.target})`,
    );
    if (!ok) failed = true;
  }
  piece.rest?.();
}
process.exitCode = failed ? 1 : 0;
