import { type ChildProcess, spawn } from 'node:child_process';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { HookName } from '../../config/hook-names.ts';
import type { HookCall } from './hooks.ts';

// This file runs the programs that `[hooks]` names.

/** At most this many calls wait for the running one. Further calls are dropped, with an event. */
const WAITING_MAX = 16;
const OUTPUT_MAX = 2_000;
/** A stopping node waits at most this long for its hooks, whatever timeout_ms says. */
export const HOOKS_END_MS = 6_000;

export type HookOptions = Readonly<{
  /** The executable of each hook, or null. They are read at each call, because a reload may change them. */
  hooks: Readonly<{ commands: Readonly<Record<HookName, string | null>>; timeoutMs: number }>;
  cluster: string;
  node: number;
  clock: Clock;
  log: Logger;
}>;

/** Runs hooks one at a time, each with a time limit, so that on_demote never overtakes the on_promote before it. */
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
        this.#o.log.event('hook', 'hook dropped: too many calls are waiting', { hook: call.hook });
      else this.#waiting.push(call);
    }
    this.#running ??= this.#run().finally(() => {
      this.#running = null;
    });
  }

  /** Waits for the running and the queued hooks, and kills what is left after `timeoutMs`. */
  async close(timeoutMs = HOOKS_END_MS): Promise<void> {
    const cancel = this.#o.clock.after(timeoutMs, () => {
      this.#waiting.length = 0;
      killGroup(this.#child);
    });
    await this.#running;
    cancel();
  }

  async #run(): Promise<void> {
    for (let call = this.#waiting.shift(); call !== undefined; call = this.#waiting.shift()) await this.#runHook(call);
  }

  async #runHook({ hook, facts }: HookCall): Promise<void> {
    const { hooks, clock, log } = this.#o;
    const command = hooks.commands[hook];
    if (command === null) return; // A reload removed the hook while this call waited.
    const began = clock.now();
    const variables = Object.fromEntries(
      Object.entries(facts).map(([key, value]) => [`PHXSQL_${key.toUpperCase()}`, value]),
    );
    const env = { PATH: process.env.PATH ?? '', ...variables, ...this.#identity(hook) };
    // Node throws some errors of spawn at once, and emits others later.
    const run = this.#execute(command, env, hooks.timeoutMs);
    const { fault, output } = await run.catch((error: unknown) => ({ fault: reasonOf(error), output: '' }));
    const tookMs = Math.round(clock.now() - began);
    log.event('hook', fault === '' ? 'hook done' : 'hook failed', { hook, tookMs, ...facts, reason: fault, output });
  }

  /** Returns what went wrong ('' if nothing did) and the hook's output. */
  async #execute(
    command: string,
    env: NodeJS.ProcessEnv,
    timeoutMs: number,
  ): Promise<Readonly<{ fault: string; output: string }>> {
    const { promise, resolve } = Promise.withResolvers<string>();
    // The hook gets its own process group, so that its children are killed with it.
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

  #identity(hook: HookName): Readonly<Record<string, string>> {
    return { PHXSQL_HOOK: hook, PHXSQL_CLUSTER: this.#o.cluster, PHXSQL_NODE: String(this.#o.node) };
  }
}

function killGroup(child: ChildProcess | null): void {
  if (child?.pid === undefined) return;
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // The hook has already exited.
  }
}
