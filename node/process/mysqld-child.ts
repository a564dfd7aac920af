// Runs mysqld as a child of the supervisor.

import type { ChildProcess } from 'node:child_process';
import { reasonOf } from '../../base/errors.ts';
import { INCIDENTS } from '../../base/journal.ts';
import type { FromAgent, ToAgent } from '../../base/messages/ipc.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { mysqldEnv } from '../../mysqld/mysqld-command.ts';
import { identify, type ProcessId, signalProcess } from '../../observe/pids/processes.ts';
import { closeOutput, outputTo } from '../files.ts';
import type { Scheduling } from './cpu/batch-scheduling.ts';
import type { Launcher } from './launcher.ts';

/**
 * The node's mysqld. It is a child of the supervisor, so that it outlives a restart of the agent. Only the agent
 * decides when it starts and stops: after a crash it must not start before the tail of its binlog has been compared
 * with the log.
 */
export type MysqldOptions = Readonly<{
  launcher: Launcher;
  scheduled: Scheduling;
  clock: Clock;
  log: Logger;
  /** Called when it starts or exits, to tell the agent and write the pid file. */
  changed: () => void;
}>;

/** Exit code reported when the program could not be run at all, as a shell would. */
const NOT_STARTED = 127;
/** mysqld exits with this status after it has caught a fatal signal. */
const CRASH_STATUS = 2;

export class MysqldChild {
  readonly #options: MysqldOptions;
  #process: ChildProcess | null = null;
  #id: ProcessId | null = null;
  #startedAt: number | null = null;
  #exit: ToAgent['exit'] = null;
  #onGone: (() => void)[] = [];
  #starts = 0;
  #sentSignals = new Set<NodeJS.Signals>();

  constructor(options: MysqldOptions) {
    this.#options = options;
  }

  get pid(): number | null {
    return this.#id?.pid ?? null;
  }

  /** How often it was started. */
  get starts(): number {
    return this.#starts;
  }

  state(): ToAgent {
    return { kind: 'mysqld', pid: this.pid, startedAt: this.#startedAt, exit: this.#exit };
  }

  start(request: Extract<FromAgent, { kind: 'startMysqld' }>): void {
    const { launcher, scheduled, clock, log, changed } = this.#options;
    if (this.#process !== null) {
      log.warn('ignored a request to start mysqld, which is already running', { child: this.pid });
      changed();
      return;
    }
    const notStarted = (error: unknown): void =>
      log.error('mysqld could not be started', { file: request.file, reason: reasonOf(error) });
    const output = outputTo(request.logFile, log);
    let child: ChildProcess;
    try {
      child = launcher.spawn(
        scheduled({
          file: request.file,
          args: request.args,
          cwd: request.cwd,
          env: mysqldEnv({ ...process.env, PHXSQL_ROOT_PASSWORD: '' }),
          isUnprivileged: true,
        }),
        ['ignore', output, output],
      );
    } catch (error) {
      notStarted(error);
      this.#exit = { pid: 0, code: NOT_STARTED, signal: null };
      changed();
      return;
    } finally {
      closeOutput(output);
    }
    this.#process = child;
    child.on('exit', (code, signal) => this.#ended(child.pid ?? 0, code, signal));
    child.on('error', (error) => {
      notStarted(error);
      if (child.pid === undefined) this.#ended(0, NOT_STARTED, null);
    });
    if (child.pid === undefined) return;
    this.#starts += 1;
    this.#sentSignals = new Set();
    this.#id = identify(child.pid) ?? { pid: child.pid, startTicks: -1 };
    this.#startedAt = clock.now();
    this.#exit = null;
    log.info('mysqld started', { child: child.pid });
    changed();
  }

  /** Signals only the present process, so a late request from the agent cannot hit its successor. */
  signal(pid: number, signal: NodeJS.Signals): void {
    if (this.#id === null || this.#id.pid !== pid) {
      this.#options.log.warn('ignored a signal for a mysqld that is not the present one', {
        child: pid,
        ours: this.pid,
        signal,
      });
      return;
    }
    this.#sentSignals.add(signal);
    signalProcess(this.#id, signal);
  }

  /**
   * Sends SIGKILL and resolves when mysqld is gone. Unacknowledged transactions are truncated before the next start.
   */
  kill(): Promise<void> {
    if (this.#process === null) return Promise.resolve();
    const gone = new Promise<void>((resolve) => this.#onGone.push(resolve));
    if (this.#id !== null) this.signal(this.#id.pid, 'SIGKILL');
    return gone;
  }

  #ended(pid: number, code: number | null, signal: NodeJS.Signals | null): void {
    if (this.#process === null) return;
    this.#process = null;
    this.#id = null;
    this.#startedAt = null;
    this.#exit = { pid, code, signal };
    this.#options.log.warn('mysqld ended', { child: pid, code, signal });
    this.#options.changed();
    const hasCrashed = signal === null ? code === CRASH_STATUS : !this.#sentSignals.has(signal);
    if (hasCrashed) this.#options.log.event('mysqld', INCIDENTS.crash, { mysqld: pid, code, signal });
    for (const resolve of this.#onGone.splice(0)) resolve();
  }
}
