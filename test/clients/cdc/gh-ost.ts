/** Runs gh-ost with the options that docs/CDC.md gives. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { findProgram } from '../../../node/process/launcher.ts';

export const GH_OST = findProgram('gh-ost');

export type Login = Readonly<{ port: number; user: string; password: string }>;

export class GhOst implements AsyncDisposable {
  output = '';
  readonly #child: ChildProcess;
  readonly #exit: Promise<unknown[]>;

  /** It changes the column `pad` of shop.history to TEXT. */
  constructor(dir: string, { port, user, password }: Login, options: readonly string[]) {
    this.#child = spawn(GH_OST ?? 'gh-ost', [
      ...['--host=127.0.0.1', `--port=${port}`, `--user=${user}`, `--password=${password}`, '--allow-on-master'],
      ...['--skip-port-validation', '--database=shop', '--table=history', '--alter=MODIFY pad TEXT', '--execute'],
      `--serve-socket-file=${join(dir, 'gh-ost.sock')}`,
      ...options,
    ]);
    const record = (text: Buffer): void => {
      this.output += text;
      appendFileSync(join(dir, 'gh-ost.log'), text);
    };
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream?.on('data', record);
    this.#exit = once(this.#child, 'close');
  }

  async exitStatus(): Promise<unknown> {
    return (await this.#exit)[0];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exit;
  }
}
