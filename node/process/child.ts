// Keeps one component's process running.

import type { ChildProcess } from 'node:child_process';
import { reasonOf } from '../../base/errors.ts';
import { atNextBeat } from '../../base/heartbeat.ts';
import { isAliveMessage } from '../../base/messages/ipc.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { identify, type ProcessId, signalProcess } from '../../observe/pids/processes.ts';
import { closeOutput, outputTo } from '../files.ts';
import { whenFrozen } from './frozen.ts';
import type { Command, Launcher } from './launcher.ts';
import { ASK_EVERY_MS, asked, HEARD, isFrozen, type Liveness, NOT_ASKED, type Patience } from './liveness.ts';
import { afterDeath, NO_DEATHS, type RestartState } from './restart-policy.ts';

/**
 * One component kept running by its supervisor.
 *
 *              start()             death (delay per restart-policy)
 *    idle ───────────► running ──────────────► waiting ──┐
 *                        ▲  │                     │      │
 *                        │  │ stop()              │ stop()
 *                        │  ▼                     ▼      │
 *                        │ stopping ──death──► stopped   │
 *                        └───────────────────────────────┘
 *
 * A child that stops answering (liveness.ts) is killed, and then restarted as after any other death.
 */
export type ChildEvents = Readonly<{
  /** The child was spawned. `send` reaches it from now on, and messages wait until it listens. */
  up?: (pid: number) => void;
  down?: () => void;
  message?: (message: unknown) => void;
}>;

export type ChildOptions = Readonly<{
  name: string;
  command: Command;
  /** Null: it writes where this process does. */
  logFile: string | null;
  launcher: Launcher;
  clock: Clock;
  log: Logger;
  events?: ChildEvents;
  /** A fixed delay before each restart, instead of restart-policy.ts. */
  restartDelayMs?: number;
  /** The limits for its liveness checks. Absent: it is not checked. */
  patience?: Patience;
  /** Default: ASK_EVERY_MS. */
  askEveryMs?: number;
}>;

/**
 * glibc returns larger allocations to the system at once. Left alone, it raises this threshold to 32 MiB and keeps the
 * memory that large transactions were read into.
 */
const MEMORY = { MALLOC_MMAP_THRESHOLD_: '131072' } as const;

/** This variable is set for a child whose predecessor crashed with one of the signals below. */
export const DIED_OF = 'PHXSQL_DIED_OF';
const FAULT_SIGNALS: ReadonlySet<unknown> = new Set(['SIGABRT', 'SIGSEGV', 'SIGBUS', 'SIGILL', 'SIGFPE', 'SIGTRAP']);

/** How many IPC messages may queue up for a child that does not read them. */
export const CHILD_MESSAGES_MAX = 256;

export class Child {
  readonly #options: ChildOptions;
  #state: 'idle' | 'running' | 'waiting' | 'stopping' | 'stopped' = 'idle';
  #process: ChildProcess | null = null;
  #id: ProcessId | null = null;
  #restarts: RestartState = NO_DEATHS;
  /** The signal that the previous process crashed with, or null. */
  #diedOf: string | null = null;
  #cancelWait: () => void = () => {};
  #liveness: Liveness = NOT_ASKED;
  #cancelAsk: () => void = () => {};
  /** A check has gone out with another message since the last beat. */
  #wasAsked = false;
  #waitingMessages = 0;
  #onStopped: (() => void)[] = [];
  #starts = 0;

  constructor(options: ChildOptions) {
    this.#options = options;
  }

  get name(): string {
    return this.#options.name;
  }

  get pid(): number | null {
    return this.#id?.pid ?? null;
  }

  /** How often it was started. */
  get starts(): number {
    return this.#starts;
  }

  start(): void {
    if (this.#state !== 'idle' && this.#state !== 'waiting') return;
    const { launcher, command, logFile, clock, log, events, name } = this.#options;
    const output = logFile === null ? 'inherit' : outputTo(logFile, log);
    const startedAt = clock.now();
    const env = {
      ...MEMORY,
      ...(command.env ?? process.env),
      ...(this.#diedOf === null ? {} : { [DIED_OF]: this.#diedOf }),
    };
    let child: ChildProcess;
    try {
      child = launcher.spawn({ ...command, env }, ['ignore', output, output, 'ipc', ...(command.inherits ?? [])]);
    } catch (error) {
      this.#ended(0, { error: reasonOf(error) }); // some reasons, such as no memory, are thrown and not emitted
      return;
    } finally {
      if (output !== 'inherit') closeOutput(output);
    }
    this.#state = 'running';
    this.#process = child;
    this.#waitingMessages = 0;
    let ended = false;
    const end = (how: Readonly<Record<string, unknown>>): void => {
      if (ended) return;
      ended = true;
      this.#ended(clock.now() - startedAt, how);
    };
    child.on('exit', (code, signal) => end({ code, signal }));
    child.on('error', (error) => {
      // Either the spawn or a send has failed. Only a failed spawn ends the child.
      if (child.pid === undefined) end({ error: error.message });
    });
    child.on('message', (message) => {
      if (!isAliveMessage(message)) events?.message?.(message);
      else if (this.#process === child) this.#liveness = HEARD;
    });
    if (child.pid === undefined) return;
    this.#starts += 1;
    this.#id = identify(child.pid) ?? { pid: child.pid, startTicks: -1 };
    log.info('process started', { process: name, child: child.pid });
    events?.up?.(child.pid);
    this.#liveness = NOT_ASKED;
    this.#ask();
  }

  /** Starts a child that `stop` has ended. */
  startAgain(): void {
    if (this.#state !== 'stopped') return;
    this.#state = 'idle';
    this.start();
  }

  #ask(): void {
    const { patience, clock, askEveryMs = ASK_EVERY_MS, log, name } = this.#options;
    if (patience === undefined) return;
    this.#cancelAsk = atNextBeat(clock, askEveryMs, () => {
      if (isFrozen(this.#liveness, patience)) {
        log.event('process', 'process does not answer: killed', { process: name, child: this.pid, ...this.#liveness });
        this.#signal('SIGKILL');
        return;
      }
      if (!this.#wasAsked) {
        this.#liveness = asked(this.#liveness);
        this.send({ kind: 'alive' });
      }
      this.#wasAsked = false;
      this.#ask();
    });
  }

  /** Sends a periodic message, which takes the next liveness check along and so saves the child a wake-up. */
  sendWithCheck(message: Readonly<Record<string, unknown>>): void {
    if (this.#wasAsked) {
      this.send(message);
      return;
    }
    this.#wasAsked = true;
    this.#liveness = asked(this.#liveness);
    this.send({ ...message, asksIfAlive: true });
  }

  /**
   * Returns false and drops the message if no child runs or it does not read. That is safe: each message carries the
   * whole state.
   */
  send(message: Readonly<Record<string, unknown>>): boolean {
    const child = this.#process;
    if (child === null || !child.connected || this.#waitingMessages >= CHILD_MESSAGES_MAX) return false;
    this.#waitingMessages += 1;
    child.send(message, () => {
      if (this.#process === child) this.#waitingMessages -= 1;
    });
    return true;
  }

  /** Sends SIGTERM, and SIGKILL after `timeoutMs` or once it is found frozen. The child is not restarted. */
  async stop(timeoutMs: number, onKill: () => void = () => {}): Promise<void> {
    const { clock, log } = this.#options;
    const began = clock.now();
    const gone = this.#begun();
    this.#signal('SIGTERM');
    const kill = (): void => {
      const afterMs = Math.round(clock.now() - began);
      log.warn('process does not stop: killed', { process: this.name, child: this.pid, afterMs });
      onKill();
      this.#signal('SIGKILL');
    };
    const cancels = [clock.after(timeoutMs, kill), ...(this.pid === null ? [] : [whenFrozen(this.pid, clock, kill)])];
    await gone;
    for (const cancel of cancels) cancel();
  }

  /** Sends SIGKILL and resolves when the child is gone. It is not restarted. */
  kill(): Promise<void> {
    const gone = this.#begun();
    this.#signal('SIGKILL');
    return gone;
  }

  #begun(): Promise<void> {
    this.#cancelWait();
    this.#cancelAsk();
    if (this.#state === 'running') this.#state = 'stopping';
    if (this.#state !== 'stopping') {
      this.#state = 'stopped';
      return Promise.resolve();
    }
    return new Promise((resolve) => this.#onStopped.push(resolve));
  }

  #signal(signal: NodeJS.Signals): void {
    if (this.#id !== null) signalProcess(this.#id, signal);
  }

  #ended(livedMs: number, how: Readonly<Record<string, unknown>>): void {
    const { log, clock, events } = this.#options;
    const stopping = this.#state === 'stopping';
    this.#cancelAsk();
    const fields = { process: this.name, child: this.pid, livedMs: Math.round(livedMs), ...how };
    this.#process = null;
    this.#id = null;
    this.#diedOf = FAULT_SIGNALS.has(how['signal']) ? String(how['signal']) : null;
    if (stopping) {
      this.#state = 'stopped';
      log.info('process stopped', fields);
    } else {
      const { state, delayMs: policyMs } = afterDeath(this.#restarts, livedMs);
      const delayMs = this.#options.restartDelayMs ?? policyMs;
      this.#restarts = state;
      this.#state = 'waiting';
      log.event('process', 'process died: started again', { ...fields, delayMs });
      this.#cancelWait = clock.after(delayMs, () => this.start());
    }
    events?.down?.();
    for (const resolve of this.#onStopped.splice(0)) resolve();
  }
}
