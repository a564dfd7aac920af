/** How many milliseconds each component may take to shut down. */
export const STOP_MS = {
  /** A master switches over first. Half of this time may go into waiting for a replica to catch up. */
  switchover: 8000,
  /** Covers closing the sessions, releasing the lease and mysqld's own shutdown. */
  agent: 20_000,
  proxy: 3000,
  binlogsvr: 5000,
  /** Covers archiving the end of the log. */
  archiver: 5000,
  /** Longer than the time that hooks get at shutdown (monitor/hook-runner.ts). */
  monitor: 8000,
} as const;
