/** Runs a change data capture tool as a service manager would, and records the rows that it reports. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import type { Order, Tool } from './tools.ts';

const RESTART_MS = 1_000;
const LOG_TAIL = 3_000;

export const keyOf = ({ w, n }: Order): string => `${w}:${n}`;

export class RunningTool implements AsyncDisposable {
  readonly snapshot = new Set<string>();
  /** The rows from the log, in the order of their first arrival. A tool may repeat rows after it has reconnected. */
  readonly streamed = new Map<string, Order>();
  /** The key of the last row in `streamed`. */
  newest: string | null = null;
  repeats = 0;
  restarts = 0;
  /** The end of what the tool has logged. The whole log is in `dir`. */
  log = '';
  #child: ChildProcess | undefined;
  #stopped = false;
  readonly #running: Promise<void>;

  constructor(tool: Tool, command: readonly string[], dir: string, env: NodeJS.ProcessEnv) {
    this.#running = this.#keepRunning(tool, command, dir, env);
  }

  async #keepRunning(tool: Tool, command: readonly string[], dir: string, env: NodeJS.ProcessEnv): Promise<void> {
    const [program = '', ...args] = command;
    while (!this.#stopped) {
      const child = spawn(program, args, { cwd: dir, env: { ...process.env, ...env } });
      this.#child = child;
      child.stderr.on('data', (chunk) => {
        this.log = (this.log + chunk).slice(-LOG_TAIL);
        appendFileSync(join(dir, `${tool.name}.log`), chunk);
      });
      // Killing the tool may cut its last line short.
      createInterface({ input: child.stdout }).on('line', (line) => this.#stopped || this.#record(tool.orderIn(line)));
      await once(child, 'close').catch((error) => (this.log += error.message));
      if (this.#stopped) return;
      this.restarts += 1;
      await pause(RESTART_MS);
    }
  }

  #record(order: Order | null): void {
    if (order === null) return;
    const key = keyOf(order);
    if (order.fromSnapshot) this.snapshot.add(key);
    else if (this.streamed.has(key)) this.repeats += 1;
    else {
      this.streamed.set(key, order);
      this.newest = key;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    this.#child?.kill('SIGKILL');
    await this.#running;
  }
}
