export type MysqldCommand = Readonly<{ file: string; args: readonly string[]; cwd: string; logFile: string }>;

/** `startedAt` in ms of CLOCK_MONOTONIC. */
export type MysqldProcess = Readonly<{ pid: number; startedAt: number }>;
export type MysqldExit = Readonly<{ pid: number; code: number | null; signal: string | null }>;

/** mysqld's parent process. In production this is the supervisor, so that mysqld outlives a restart of the agent. */
export interface MysqldHost {
  /** Rejects with MYSQL_DOWN when the program cannot be started. Only called while `current()` is null. */
  start(command: MysqldCommand): Promise<MysqldProcess>;
  signal(pid: number, signal: 'SIGKILL' | 'SIGTERM'): void;
  /** The child that runs now. null means it was reaped: its locks and files are free. */
  current(): MysqldProcess | null;
  /** Calls `listener` at each exit, and returns a function that removes it. */
  onExit(listener: (exit: MysqldExit) => void): () => void;
}

/** mysqld has failed by itself. Nobody has stopped or killed it. */
export const isCrash = ({ code, signal }: MysqldExit): boolean =>
  code !== 0 && signal !== 'SIGKILL' && signal !== 'SIGTERM';

export function describeExit({ code, signal }: MysqldExit): string {
  return signal === null ? `status ${code ?? 'unknown'}` : `signal ${signal}`;
}
