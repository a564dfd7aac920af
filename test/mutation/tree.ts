// A copy of the project in which a mutant can be tried, and the tests that run there.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectFiles } from '../support/project-files.ts';
import { type FileResult, readResults } from '../support/run/record.ts';
import { ROOT } from './mutants.ts';

export const WORK = join(ROOT, 'build/mutation');

const OUTPUT_CHARACTERS_MAX = 100_000;

/** This configuration runs tests of single parts one at a time, in the order in which they are given. */
export const IN_ORDER = 'test/mutation/vitest.config.ts';

export type Ended = Readonly<{ code: number | null; output: string }>;

export class Tree implements Disposable {
  readonly dir: string;
  #group: number | undefined;

  constructor() {
    mkdirSync(WORK, { recursive: true });
    this.dir = mkdtempSync(join(WORK, 'tree-'));
    for (const file of projectFiles()) cpSync(join(ROOT, file), join(this.dir, file));
    // The packages are linked one by one, because the copy needs its own node_modules/.cache for the simulator.
    mkdirSync(join(this.dir, 'node_modules'));
    for (const name of globSync('node_modules/*', { cwd: ROOT })) symlinkSync(join(ROOT, name), join(this.dir, name));
    // Some tests unpack an older release from the history.
    this.write('.git', `gitdir: ${execFileSync('git', ['rev-parse', '--absolute-git-dir'], { cwd: ROOT })}`);
  }

  read(file: string): string {
    return readFileSync(join(this.dir, file), 'utf8');
  }

  write(file: string, content: string): void {
    writeFileSync(join(this.dir, file), content);
  }

  /** Runs Node.js in the copy. The code is null if it had to be killed after `limitMs`. */
  async run(args: readonly string[], limitMs: number, env: NodeJS.ProcessEnv = {}): Promise<Ended> {
    const child = spawn(process.execPath, args, { cwd: this.dir, detached: true, env: { ...process.env, ...env } });
    this.#group = child.pid;
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data: Buffer) => {
        output = `${output}${data}`.slice(-OUTPUT_CHARACTERS_MAX);
      });
    }
    const timer = setTimeout(() => this.#kill(), limitMs);
    const [code] = await once(child, 'exit');
    clearTimeout(timer);
    this.#kill();
    return { code, output };
  }

  async test(
    files: readonly string[],
    limitMs: number,
    ...flags: readonly string[]
  ): Promise<Ended & Readonly<{ results: readonly FileResult[] }>> {
    const record = join(this.dir, 'results.jsonl');
    rmSync(record, { force: true });
    const args = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--tagsFilter=!extra', ...files];
    const env = { PHXSQL_MUTATION_FILES: files.join(' '), NO_COLOR: '1' };
    const ended = await this.run([...args, ...flags], limitMs, env);
    return { ...ended, results: readResults(record) };
  }

  #kill(): void {
    try {
      if (this.#group !== undefined) process.kill(-this.#group, 'SIGKILL');
    } catch {
      // No process of that group is left.
    }
    this.#group = undefined;
  }

  [Symbol.dispose](): void {
    this.#kill();
    rmSync(this.dir, { recursive: true, force: true });
  }
}
