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
    target: 'node26',
    // Only the loader of .proto files uses import.meta.url.
    define: { 'import.meta.url': JSON.stringify(new URL('../../proto/messages.ts', import.meta.url)) },
  });
  renameSync(draft, file);
  return file;
}

/** Processes that run seeds. Reuse them: they speed up over their first 2,000 seeds, while V8 compiles hot code. */
export class Pool implements Disposable {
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
   * Yields outcomes as they arrive, in any order. Only one run may be active. If the consumer stops early, the jobs
   * that the workers already have are finished, and their outcomes are dropped.
   * @throws Error if a worker process exited
   */
  async *run(jobs: Iterable<SeedJob>): AsyncGenerator<SeedOutcome, void, undefined> {
    const iterator = jobs[Symbol.iterator]();
    const outcomes: SeedOutcome[] = [];
    let open = 0;
    let wanted = true;
    const feed = (worker: ChildProcess): void => {
      if (!wanted) return;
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
    try {
      while (open > 0 || outcomes.length > 0) {
        const outcome = outcomes.shift();
        if (outcome !== undefined) yield outcome;
        else if (this.#broken !== null) throw this.#broken;
        else await this.#news();
      }
    } finally {
      wanted = false;
      while (open > 0 && this.#broken === null) await this.#news();
    }
  }

  /** Resolves when a worker has sent an outcome or has exited. */
  #news(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  [Symbol.dispose](): void {
    for (const worker of this.#workers) {
      worker.removeAllListeners();
      worker.kill('SIGKILL');
    }
  }
}

/** Runs the jobs in `size` new processes, which are killed at the end, even if the consumer stops early. */
export async function* runInPool(jobs: Iterable<SeedJob>, size: number): AsyncGenerator<SeedOutcome, void, undefined> {
  using pool = new Pool(size);
  yield* pool.run(jobs);
}
