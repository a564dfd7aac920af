// Runs seeds in parallel in worker processes.

import { type ChildProcess, fork } from 'node:child_process';
import { mkdirSync, renameSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import type { SeedJob, SeedOutcome } from './seed.ts';

/** Each worker has this many jobs queued, so that it never waits for its parent. */
const AHEAD = 4;
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/phxsql-sim', import.meta.url));

/**
 * Returns the V8 flags for each of `size` workers. A seed creates 20 MB of garbage and keeps nothing, so the young
 * generation is made as large as the machine's memory allows.
 *
 * If V8 allocates a single object of a world in the old generation, the whole world is copied twice, which costs a
 * sixth of the run time. V8 does that for allocation sites whose objects have lived long (the second flag prevents it),
 * for a function assigned directly to a property (`a.b = () => ...`), and for a getter in an object literal. The code
 * of a world avoids the last two.
 */
function flagsFor(size: number): string[] {
  const youngMiB = totalmem() / size >= 4 * 2 ** 30 ? 256 : 64;
  return [`--max-semi-space-size=${youngMiB}`, '--no-allocation-site-pretenuring'];
}

/** Bundles the current worker.ts with its imports. The bundle starts sooner and runs about a twelfth faster. */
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
    // Only the loader of .proto files uses import.meta.url.
    define: { 'import.meta.url': JSON.stringify(new URL('../../proto/loader.ts', import.meta.url)) },
  });
  renameSync(draft, file);
  return file;
}

/** Processes that run seeds. Reuse them: they speed up over their first 2,000 seeds, while V8 compiles hot code. */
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
   * Yields outcomes as they arrive, in any order. Only one run may be active, and the pool cannot be reused after a run
   * that was not consumed to its end.
   * @throws Error if a worker process exited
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

/** Runs the jobs in `size` new processes, which are killed at the end, even if the consumer stops early. */
export async function* runInPool(jobs: Iterable<SeedJob>, size: number): AsyncGenerator<SeedOutcome, void, undefined> {
  const pool = new Pool(size);
  try {
    yield* pool.run(jobs);
  } finally {
    pool.close();
  }
}
