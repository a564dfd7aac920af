/** Messages between a node's supervisor and its children over Node's IPC channel. */
import type { FailingTask } from '../background.ts';
import type { BackupMessage } from './backup-report.ts';

/**
 * From the supervisor to the agent. mysqld is a child of the supervisor, so that it survives a restart of the agent and
 * ends with the node.
 */
export type ToAgent =
  /** Sent when the agent starts and after each change. `exit` tells how the previous mysqld ended. */
  Readonly<{
    kind: 'mysqld';
    pid: number | null;
    /** The time at which the process `pid` was spawned, in ms of CLOCK_MONOTONIC. */
    startedAt: number | null;
    exit: Readonly<{ pid: number; code: number | null; signal: string | null }> | null;
  }>;

/** From the agent to the supervisor. */
export type FromAgent =
  | Readonly<{ kind: 'startMysqld'; file: string; args: readonly string[]; cwd: string; logFile: string }>
  | Readonly<{ kind: 'signalMysqld'; pid: number; signal: 'SIGKILL' | 'SIGTERM' }>;

/** From the supervisor to binlogsvr: what the status shows of the node's other processes. */
export type ToBinlogsvr = Readonly<{ kind: 'pids'; pids: NodePids }> | BackupMessage | FailingMessage;

/** A child tells the supervisor its own tasks that keep failing, and the supervisor tells binlogsvr those of the node. */
export type FailingMessage = Readonly<{ kind: 'failing'; tasks: readonly FailingTask[] }>;

export const isFailingMessage = (message: unknown): message is FailingMessage =>
  (message as { kind?: unknown } | null)?.kind === 'failing';

export type NodePids = Readonly<{
  supervisor: number | null;
  mysqld: number | null;
  binlogsvr: number | null;
  agent: number | null;
  sync: number | null;
  monitor: number | null;
  proxy: readonly number[];
}>;

/** The supervisor sends this liveness check to each child periodically. The child replies with the same message. */
export type AliveQuestion = Readonly<{ kind: 'alive' }>;

export const isAliveMessage = (message: unknown): message is AliveQuestion =>
  typeof message === 'object' && message !== null && (message as { kind?: unknown }).kind === 'alive';

/** A message of any other kind serves as a liveness check too if it has this field. */
export const asksIfAlive = (message: unknown): boolean =>
  isAliveMessage(message) || (message as { asksIfAlive?: unknown } | null)?.asksIfAlive === true;
