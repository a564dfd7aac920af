import { execFileSync } from 'node:child_process';
import { closeSync, ftruncateSync, mkdtempSync, openSync, readFileSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { C_STANDARD } from '../support/c-standard.ts';
import type { RigProcess } from './rigs/rig.ts';

const SOURCE = fileURLToPath(new URL('slow-fsync.c', import.meta.url));
const WORD_BYTES = 4;
/** The highest pid that Linux allows. The shared file has a word for each pid and stays sparse. */
const PID_MAX = 2 ** 22;

/**
 * Adds a delay to every sync of the processes that were started with `env`. The delay can be switched while they
 * run, so one start of a set-up serves both the runs with it and those without.
 */
export class SlowFsync implements Disposable {
  readonly #dir: string;
  readonly #file: string;
  readonly #fd: number;
  readonly env: Readonly<{ LD_PRELOAD: string; SLOW_FSYNC_FILE: string }>;

  /** Compiles the library into a new folder in `parent`, which needs `cc`. */
  constructor(parent: string = tmpdir()) {
    this.#dir = mkdtempSync(join(parent, 'phx-slow-fsync-'));
    this.#file = join(this.#dir, 'shared');
    this.#fd = openSync(this.#file, 'w+');
    this.env = { LD_PRELOAD: join(this.#dir, 'slow-fsync.so'), SLOW_FSYNC_FILE: this.#file };
    ftruncateSync(this.#fd, (PID_MAX + 1) * WORD_BYTES);
    execFileSync('cc', [C_STANDARD, '-O2', '-shared', '-fPIC', SOURCE, '-o', this.env.LD_PRELOAD, '-ldl']);
  }

  setDelay(ms: number): void {
    writeSync(this.#fd, new Uint32Array([ms * 1000]), 0, WORD_BYTES, 0);
  }

  /** How many syncs have been delayed so far, by role. Throws if one of the processes runs without the library. */
  delayed(processes: readonly RigProcess[]): Record<string, number> {
    const counts: Record<string, number> = {};
    const word = new Uint32Array(1);
    for (const { role, pid } of processes) {
      if (!readFileSync(`/proc/${pid}/maps`, 'utf8').includes(this.#file)) {
        throw new Error(`The fsync delay does not reach ${role} (pid ${pid}).`);
      }
      readSync(this.#fd, word, 0, WORD_BYTES, pid * WORD_BYTES);
      counts[role] = (counts[role] ?? 0) + word[0]!;
    }
    return counts;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
