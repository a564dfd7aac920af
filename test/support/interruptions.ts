// Runs a command again and again, and presses Ctrl-C one step later each time. interrupt-hook.ts says what a step is.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { BIN } from './cluster.ts';
import { TEST_ROOT_PASSWORD } from './evidence/node-logs.ts';
import { WAIT_MS_MAX } from './wait.ts';

const HOOK = new URL('./interrupt-hook.ts', import.meta.url).href;

/** `isLeft` says that the command has not finished its work. `said` has its output, and names the step. */
export type Run = Readonly<{ said: string; isLeft: boolean; at: number }>;

/** The last run has no Ctrl-C, because the command has no further step. No run may leave a temporary file. */
export async function* interruptions(args: readonly string[] | (() => readonly string[])): AsyncGenerator<Run> {
  for (let at = 1; ; at += 1) {
    using scratch = mkdtempDisposableSync(join(tmpdir(), 'phx-'));
    const words = typeof args === 'function' ? args() : args;
    const own = { TMPDIR: scratch.path, PHXSQL_TEST_STEP: String(at), PHXSQL_ROOT_PASSWORD: TEST_ROOT_PASSWORD };
    const child = spawn(process.execPath, ['--import', HOOK, BIN, ...words], {
      env: { ...process.env, ...own },
      detached: true,
      timeout: WAIT_MS_MAX,
      killSignal: 'SIGKILL',
    });
    let said = `phxsql ${words.join(' ')}, step ${at}\n`;
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (said += chunk));
    const [status, signal] = await once(child, 'close');
    if (process.env['PHXSQL_TEST_TRANSCRIPT']) console.log(said);
    const isLeft = said.includes('\nInterrupted. ');
    const isLast = !said.includes('Ctrl-C at ');
    // A command that ends with the step does not hear the signal any more.
    expect(isLeft ? [130, 'SIGINT'] : isLast ? [0] : [0, 130, 'SIGINT'], said).toContain(status ?? signal);
    expect(readdirSync(scratch.path), said).toEqual([]);
    if (isLast) expect(at, said).toBeGreaterThan(1);
    yield { said, isLeft, at };
    if (isLast) return;
  }
}
