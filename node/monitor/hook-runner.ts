import { type ChildProcess, spawn } from 'node:child_process';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { HookName } from '../config/hook-names.ts';
import type { HookCall } from './hooks.ts';

/** Calls that wait for the one before; more are dropped, and said so. */
const WAITING_MAX = 16;
const OUTPUT_MAX = 2_000;
/** A node that stops waits no longer for its hooks, whatever timeout_ms says. */
export const HOOKS_END_MS = 6_000;

export type HookOptions = Readonly<{
  /** Executables, null: nothing is called. Looked at with each call: they may change. */
  hooks: Readonly<{ commands: Readonly<Record<HookName, string | null>>; timeoutMs: number }>;
  cluster: string;
  node: number;
  clock: Clock;
  log: Logger;
}>;

/** Runs executables one after the other, each for a bounded time: a demotion never overtakes the promotion before it. */
export class HookRunner {
  readonly #o: HookOptions;
  readonly #waiting: HookCall[] = [];
  #running: Promise<void> | null = null;
  #child: ChildProcess | null = null;

  constructor(options: HookOptions) {
    this.#o = options;
  }

  call(calls: readonly HookCall[]): void {
    for (const call of calls) {
      if (this.#o.hooks.commands[call.hook] === null) continue;
      if (this.#waiting.length >= WAITING_MAX)
        this.#o.log.event('hook', 'hook dropped: too many wait', { hook: call.hook });
      else this.#waiting.push(call);
    }
    this.#running ??= this.#run().finally(() => {
      this.#running = null;
    });
  }

  /** Lets those that run and wait end, for a bounded time. */
  async close(timeoutMs = HOOKS_END_MS): Promise<void> {
    const cancel = this.#o.clock.after(timeoutMs, () => {
      this.#waiting.length = 0;
      killGroup(this.#child);
    });
    await this.#running;
    cancel();
  }

  async #run(): Promise<void> {
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) await this.#one(call);
  }

  async #one({ hook, facts }: HookCall): Promise<void> {
    const { hooks, clock, log } = this.#o;
    const command = hooks.commands[hook];
    if (command === null) return; // taken away while this call waited
    const began = clock.now();
    const told = Object.fromEntries(
      Object.entries(facts).map(([key, value]) => [`PHXSQL_${key.toUpperCase()}`, value]),
    );
    const env = { PATH: process.env.PATH ?? '', ...told, ...this.#who(hook) };
    // Node throws some errors of spawn, and tells others later.
    const run = this.#execute(command, env, hooks.timeoutMs);
    const { fault, output } = await run.catch((error: unknown) => ({ fault: reasonOf(error), output: '' }));
    const tookMs = Math.round(clock.now() - began);
    log.event('hook', fault === '' ? 'hook done' : 'hook failed', { hook, tookMs, ...facts, reason: fault, output });
  }

  /** What went wrong, '' if nothing did, and what it said. */
  async #execute(
    command: string,
    env: NodeJS.ProcessEnv,
    timeoutMs: number,
  ): Promise<Readonly<{ fault: string; output: string }>> {
    const { promise, resolve } = Promise.withResolvers<string>();
    // A group of its own: what it started ends with it.
    const child = spawn(command, [], { env, stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    this.#child = child;
    let output = '';
    const take = (chunk: Buffer): void => {
      if (output.length < OUTPUT_MAX) output += chunk.toString().slice(0, OUTPUT_MAX - output.length);
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('error', (error) => resolve(error.message));
    child.on('exit', (code, signal) => resolve(signal ?? (code === 0 ? '' : `exit status ${code}`)));
    const cancel = this.#o.clock.after(timeoutMs, () => {
      killGroup(child);
      resolve(`killed after ${timeoutMs} ms`);
    });
    const fault = await promise;
    cancel();
    this.#child = null;
    return { fault, output: output.trim() };
  }

  #who(hook: HookName): Readonly<Record<string, string>> {
    return { PHXSQL_HOOK: hook, PHXSQL_CLUSTER: this.#o.cluster, PHXSQL_NODE: String(this.#o.node) };
  }
}

function killGroup(child: ChildProcess | null): void {
  if (child?.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // it ended meanwhile
  }
}
