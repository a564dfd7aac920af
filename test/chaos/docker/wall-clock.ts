// Moves the wall clocks of processes that have wall-clock.c preloaded.

import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { C_STANDARD } from '../../support/c-standard.ts';

const SOURCE = fileURLToPath(new URL('./wall-clock.c', import.meta.url));

/** Compiles the library into `dir` and returns its path, or null if that fails, as it does without a C compiler. */
export function compileWallClock(dir: string): string | null {
  const library = join(dir, 'wall-clock.so');
  const args = [C_STANDARD, '-shared', '-fPIC', '-O2', '-Wall', '-Werror', '-o', library, SOURCE, '-ldl'];
  const { status } = spawnSync('cc', args, { stdio: ['ignore', 'ignore', 'inherit'] });
  return status === 0 ? library : null;
}

/** A clock's offset from the true time, kept in a file that its processes read. */
export class WallClock {
  readonly dir: string;

  constructor(dir: string) {
    this.dir = dir;
    mkdirSync(dir, { recursive: true, mode: 0o755 });
    closeSync(openSync(this.#file, 'w', 0o644));
    this.set(0);
  }

  get #file(): string {
    return join(this.dir, 'offset');
  }

  /** Writes the offset in place, because the processes have mapped this very file. */
  set(offsetMs: number): void {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(BigInt(Math.round(offsetMs)) * 1_000_000n);
    const file = openSync(this.#file, 'r+');
    try {
      writeSync(file, bytes, 0, bytes.length, 0);
    } finally {
      closeSync(file);
    }
  }

  /** Returns the environment for processes that see `library` and `dir` at these paths. */
  static env(library: string, dir: string): Readonly<Record<string, string>> {
    return { LD_PRELOAD: library, PHXSQL_CLOCK_FILE: join(dir, 'offset') };
  }
}
