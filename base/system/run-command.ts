/** Runs external commands, with a timeout and cancellation. */
import { spawn, spawnSync } from 'node:child_process';
import { getPriority } from 'node:os';
import { PhxError } from '../errors.ts';
import { renice } from './nice.ts';

/** Only this much of the end of each output stream is kept. The end is where a command explains its failure. */
const OUTPUT_BYTES_MAX = 256 * 1024;

export type CommandResult = Readonly<{
  /** The exit status, or null if a signal ended the command. It is not mapped to 128 + the signal number. */
  code: number | null;
  signal: NodeJS.Signals | null;
  stdout: string;
  stderr: string;
}>;

export type CommandOptions = Readonly<{
  env?: NodeJS.ProcessEnv;
  cwd?: string;
  signal?: AbortSignal;
  timeoutMs?: number;
  /** Keeps the terminal's Ctrl-C from the command, by giving it a session of its own. */
  detached?: boolean;
  /** Receives each complete line of stdout as it arrives. */
  onLine?: (line: string) => void;
}>;

/**
 * Wraps `argv` so that the command is killed when this process ends, even by kill -9. setpriv (util-linux) execs the
 * command, so the child's pid is that of the command itself.
 */
export function dyingWithUs(argv: readonly string[]): readonly string[] {
  return lacksDeathSignal('setpriv') ? argv : ['setpriv', '--pdeathsig', 'KILL', '--', ...argv];
}

const olderSetprivs = new Map<string, boolean>();

/** Returns true for a setpriv that runs but has no --pdeathsig, like that of RHEL 8. */
export function lacksDeathSignal(setpriv: string): boolean {
  if (!olderSetprivs.has(setpriv)) {
    const { status, stdout } = spawnSync(setpriv, ['--help'], { encoding: 'utf8' });
    olderSetprivs.set(setpriv, status === 0 && !stdout.includes('--pdeathsig'));
  }
  return olderSetprivs.get(setpriv) === true;
}

/**
 * Runs a command to completion with stdin closed. A non-zero exit status is returned, not thrown. It throws only if the
 * command cannot be started (UNAVAILABLE), times out (TIMEOUT) or is aborted (CANCELLED). By then the command has been
 * killed and reaped.
 */
export function runCommand(argv: readonly string[], options: CommandOptions = {}): Promise<CommandResult> {
  const [file, ...args] = argv;
  return new Promise((resolve, reject) => {
    if (options.signal?.aborted) {
      reject(new PhxError('CANCELLED', `run ${file}: cancelled`));
      return;
    }
    const child = spawn(file as string, args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: options.detached ?? false,
      ...(options.env === undefined ? {} : { env: options.env }),
      ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    });
    // The agent's raised priority is for the lease, and not for work such as the creation of a data directory.
    if (child.pid !== undefined && getPriority() < 0) renice(child.pid, 0);
    let failure: PhxError | null = null;
    const kill = (error: PhxError): void => {
      failure ??= error;
      child.kill('SIGKILL');
    };
    const onAbort = (): void => kill(new PhxError('CANCELLED', `run ${file}: cancelled`));
    options.signal?.addEventListener('abort', onAbort, { once: true });
    const timer =
      options.timeoutMs === undefined
        ? undefined
        : setTimeout(
            () => kill(new PhxError('TIMEOUT', `run ${file}: not done after ${options.timeoutMs} ms`)),
            options.timeoutMs,
          );

    let stdout = '';
    let stderr = '';
    let line = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      stdout = (stdout + text).slice(-OUTPUT_BYTES_MAX);
      if (options.onLine === undefined) return;
      const lines = (line + text).split('\n');
      line = (lines.pop() ?? '').slice(-OUTPUT_BYTES_MAX);
      for (const each of lines) options.onLine(each);
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr = (stderr + text).slice(-OUTPUT_BYTES_MAX);
    });
    const settle = (): void => {
      clearTimeout(timer);
      options.signal?.removeEventListener('abort', onAbort);
    };
    child.on('error', (cause) => {
      settle();
      reject(failure ?? new PhxError('UNAVAILABLE', `run ${file}: ${cause.message}`, { cause }));
    });
    child.on('close', (code, signal) => {
      settle();
      if (failure !== null) reject(failure);
      else resolve({ code, signal, stdout, stderr });
    });
  });
}
