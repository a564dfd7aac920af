import { type ChildProcess, fork } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import type { SeedJob, SeedOutcome } from './seed.ts';

/** Jobs handed to a worker ahead of its answers: it never waits for its parent. */
const AHEAD = 4;
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/phxsql-sim', import.meta.url));

/**
 * For each of `size` workers. A seed makes 20 MB of garbage and keeps nothing, so its world should die young: the young generation is
 * large, as far as the machine's memory allows. One object of a world that V8 makes in the old generation has all of it copied twice, a
 * sixth of the time. Such are: what V8 has seen live long (hence the second flag), a function that is written straight into a property
 * (`a.b = () => ...`), a getter in an object literal. What a world is made of does without the last two.
 */
function flagsFor(size: number): string[] {
  const youngMiB = totalmem() / size >= 4 * 2 ** 30 ? 256 : 64;
  return [`--max-semi-space-size=${youngMiB}`, '--no-allocation-site-pretenuring'];
}

/** worker.ts with all it imports in one file, as the sources are now: that starts sooner, and runs a twelfth faster. */
function bundleWorker(): string {
  const file = join(CACHE, 'worker.mjs');
  const draft = `${file}.${process.pid}`;
  mkdirSync(CACHE, { recursive: true });
  buildSync({
    entryPoints: [fileURLToPath(new URL('worker.ts', import.meta.url))],
    outfile: draft,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    target: 'node24',
    // Only the loader of .proto files asks where it is.
    define: { 'import.meta.url': JSON.stringify(new URL('../../proto/loader.ts', import.meta.url)) },
  });
  renameSync(draft, file);
  return file;
}

/** Processes that run seeds. They get faster for their first two thousand, until V8 has compiled what is hot: keep them. */
export class Pool {
  readonly #workers: readonly ChildProcess[];
  #heard: (worker: ChildProcess, outcome: SeedOutcome) => void = () => {};
  #wake: () => void = () => {};
  #broken: Error | null = null;

  constructor(size: number) {
    const program = bundleWorker();
    this.#workers = Array.from({ length: size }, () => {
      const worker = fork(program, [], {
        execArgv: flagsFor(size),
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      });
      worker.on('message', (outcome: SeedOutcome) => this.#heard(worker, outcome));
      worker.on('exit', (code, signal) => {
        this.#broken ??= new Error(`a simulator process ended: ${signal ?? `exit ${code}`}`);
        this.#wake();
      });
      return worker;
    });
  }

  /**
   * Yields outcomes as they come, in any order. One run at a time, and none after one that was not taken to its end.
   * @throws Error if a process ended
   */
  async *run(jobs: Iterable<SeedJob>): AsyncGenerator<SeedOutcome, void, undefined> {
    const iterator = jobs[Symbol.iterator]();
    const outcomes: SeedOutcome[] = [];
    let open = 0;
    const feed = (worker: ChildProcess): void => {
      const next = iterator.next();
      if (next.done === true) return;
      open += 1;
      worker.send(next.value);
    };
    this.#heard = (worker, outcome) => {
      open -= 1;
      outcomes.push(outcome);
      feed(worker);
      this.#wake();
    };
    if (this.#broken !== null) throw this.#broken;
    for (const worker of this.#workers) for (let i = 0; i < AHEAD; i += 1) feed(worker);
    for (;;) {
      const outcome = outcomes.shift();
      if (outcome !== undefined) {
        yield outcome;
        continue;
      }
      if (open === 0) return;
      if (this.#broken !== null) throw this.#broken;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  close(): void {
    for (const worker of this.#workers) {
      worker.removeAllListeners();
      worker.kill('SIGKILL');
    }
  }
}

/** One run in `size` processes of its own, which end with it, also when the consumer stops early. */
export async function* runInPool(jobs: Iterable<SeedJob>, size: number): AsyncGenerator<SeedOutcome, void, undefined> {
  const pool = new Pool(size);
  try {
    yield* pool.run(jobs);
  } finally {
    pool.close();
  }
}
