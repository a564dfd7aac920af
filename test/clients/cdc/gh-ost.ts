/** Runs gh-ost with the options that docs/CDC.md gives. Its cut-over waits until the test allows it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../../node/process/launcher.ts';

export const GH_OST = findProgram('gh-ost');

export type Migration = Readonly<{ table: string; alter: string; port: number; user: string; password: string }>;

export class GhOst implements AsyncDisposable {
  output = '';
  readonly #child: ChildProcess;
  readonly #postponeFile: string;
  readonly #exit: Promise<unknown[]>;

  constructor(dir: string, { table, alter, port, user, password }: Migration) {
    this.#postponeFile = join(dir, 'gh-ost.postpone');
    writeFileSync(this.#postponeFile, '');
    this.#child = spawn(GH_OST ?? 'gh-ost', [
      ...['--host=127.0.0.1', `--port=${port}`, `--user=${user}`, `--password=${password}`, '--allow-on-master'],
      ...['--skip-port-validation', '--database=shop', `--table=${table}`, `--alter=${alter}`, '--execute'],
      `--postpone-cut-over-flag-file=${this.#postponeFile}`,
      `--serve-socket-file=${join(dir, 'gh-ost.sock')}`,
    ]);
    const record = (text: Buffer): void => {
      this.output += text;
      appendFileSync(join(dir, 'gh-ost.log'), text);
    };
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream?.on('data', record);
    this.#exit = once(this.#child, 'close');
  }

  /** Returns gh-ost's exit status. */
  async cutOver(): Promise<unknown> {
    rmSync(this.#postponeFile);
    return (await this.#exit)[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
  }
}
