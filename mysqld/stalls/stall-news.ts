/** The messages in which the master's agent tells the monitor that commits do not get through. */
import type { BusyWriter } from './busy-writers.ts';

/** What keeps commits from completing, as far as the master's agent can see. */
export type StallKind =
  | 'mysqld' // mysqld does not answer.
  | 'disk' // The disk of the data directory hangs or fails.
  | 'binlogsvr' // binlogsvr, in whose process sync runs, does not answer.
  | 'sync' // sync is not reading the binlog.
  | 'log' // An append is not chosen. The monitor finds out why.
  | 'large' // Commits wait behind a large transaction that is being appended.
  | 'lock' // A session holds or awaits the global read lock.
  | 'closed' // Somebody has switched on the setting that `detail` names.
  | 'commit'; // Commits wait inside mysqld, before they reach sync.

/** `detail` is the error behind it, or ''. */
export type Stall = Readonly<{ kind: StallKind; since: number; detail: string }>;

/** All times are wall-clock milliseconds. */
export type StallNews = Readonly<{ epoch: number; at: number }> &
  (
    | Readonly<{ kind: 'stall'; stall: Stall | null }>
    /** The agent itself did not run from `since` until `at`. */
    | Readonly<{ kind: 'pause'; since: number }>
    /** Flow control has begun to hold commits for `delayMs` each. With 0 it has ended. */
    | Readonly<{ kind: 'throttle'; delayMs: number }>
    /** The master refuses writes, because the disks of these nodes are nearly full. Without any, that has ended. */
    | Readonly<{ kind: 'refusal'; fullNodes: readonly number[] }>
  );

/** What the agent needs in order to watch for stalls. */
export type StallOptions = Readonly<{
  /** Asks mysqld for the sessions that write. Returns null if no connection is free for that now. */
  busyWriters: () => Promise<readonly BusyWriter[]> | null;
  tell: (news: StallNews) => void;
}>;

export const isStallNews = (message: unknown): message is StallNews =>
  ['stall', 'pause', 'throttle', 'refusal'].includes(String((message as { kind?: unknown } | null)?.kind));
