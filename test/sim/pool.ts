import { type ChildProcess, fork } from 'node:child_process';
import { flushCompileCache } from 'node:module';
import { fileURLToPath } from 'node:url';
import { runSeed, type SeedJob, type SeedOutcome } from './seed.ts';

const SELF = fileURLToPath(import.meta.url);
/** Jobs handed to a worker ahead of its answers: it never waits for its parent. */
const AHEAD = 4;
/** A seed makes much garbage and keeps little: 64 MiB for the young saves a tenth of the time. */
const YOUNG = ['--max-semi-space-size=64'];
/** Sources as compiled by an earlier process, by their content: loading them takes 0.25 s of CPU instead of 0.9 s. */
const COMPILED = fileURLToPath(new URL('../../node_modules/.cache/phxsql-sim', import.meta.url));

/** Processes that run seeds. They get faster for their first two thousand, until V8 has compiled what is hot: keep them. */
export class Pool {
  readonly #workers: readonly ChildProcess[];
  #heard: (worker: ChildProcess, outcome: SeedOutcome) => void = () => {};
  #wake: () => void = () => {};
  #broken: Error | null = null;

  constructor(size: number) {
    this.#workers = Array.from({ length: size }, () => {
      const worker = fork(SELF, [], {
        execArgv: YOUNG,
        env: { ...process.env, NODE_COMPILE_CACHE: COMPILED },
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

/** The worker. */
if (process.argv[1] === SELF && process.send !== undefined) {
  // Ctrl-C in a terminal reaches the workers too: the parent decides when they end.
  process.on('SIGINT', () => {});
  process.on('disconnect', () => process.exit(0));
  // By itself Node writes what it compiled at an exit, and this process is killed when it is not needed any more.
  let last: Promise<void> = Promise.resolve().then(flushCompileCache);
  process.on('message', (job: SeedJob) => {
    last = last.then(async () => {
      process.send?.(await runSeed(job));
    });
  });
}
