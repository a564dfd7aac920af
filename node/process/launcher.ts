import { type ChildProcess, type SerializationType, type StdioOptions, spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { lacksDeathSignal } from '../../base/system/run-command.ts';
import { MARK } from '../../observe/pids/processes.ts';

// This file starts the child processes of a supervisor or a manager.

export type Command = Readonly<{
  file: string;
  args: readonly string[];
  cwd?: string;
  /** Its whole environment. Default: ours. */
  env?: NodeJS.ProcessEnv;
  /** Open files that a supervised child inherits, as descriptors 4 and up. */
  inherits?: readonly number[];
  /**
   * Keeps the program from gaining the capabilities of its file. With one, as the mysqld of Fedora and RHEL has, its own
   * user could neither see its open files and its environment, nor change its priority.
   */
  isUnprivileged?: boolean;
  /** The format of its IPC messages. Default: JSON. */
  serialization?: SerializationType;
}>;

/**
 * Starts processes that die with this one, even after kill -9. util-linux's setpriv sets the parent-death signal and
 * then execs, so the pid is the command's own. Each process gets its own session, so Ctrl-C reaches only the process
 * that was started in the terminal, which then stops the others in order.
 */
export class Launcher {
  readonly #dir: string;
  readonly #setpriv: string | null;
  readonly #deathSignal: readonly string[];

  /** `dir` is the directory the processes belong to. */
  constructor(dir: string, log: Logger, setpriv: string | null = findProgram('setpriv')) {
    this.#dir = dir;
    this.#setpriv = setpriv;
    this.#deathSignal = setpriv === null || lacksDeathSignal(setpriv) ? [] : ['--pdeathsig', 'KILL'];
    if (this.#deathSignal.length === 0) {
      log.warn(
        'setpriv is missing or older than util-linux 2.33, so processes would outlive a killed supervisor until its next start',
      );
    }
  }

  spawn(command: Command, stdio: StdioOptions): ChildProcess {
    const flags = [...this.#deathSignal, ...(command.isUnprivileged ? ['--no-new-privs'] : [])];
    const guard = this.#setpriv === null || flags.length === 0 ? [] : [this.#setpriv, ...flags, '--'];
    const [file = command.file, ...args] = [...guard, command.file, ...command.args];
    const env = { ...(command.env ?? process.env), [MARK]: this.#dir };
    return spawn(file, args, {
      stdio,
      env,
      detached: true,
      serialization: command.serialization,
      ...(command.cwd === undefined ? {} : { cwd: command.cwd }),
    });
  }
}

export function findProgram(name: string, path = process.env.PATH ?? ''): string | null {
  for (const dir of [...path.split(delimiter), '/usr/bin', '/bin', '/usr/sbin']) {
    if (dir === '') continue;
    const file = join(dir, name);
    try {
      accessSync(file, constants.X_OK);
      return file;
    } catch {
      // Try the next directory.
    }
  }
  return null;
}
