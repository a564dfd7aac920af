import { MYSQLD_STOP_MS_MAX } from '../../base/messages/shutdown.ts';
import { FINISH_MS_MAX, NOTICE_MS_MAX } from '../../base/timing.ts';

/** How many milliseconds the clients of a node that stops are given. */
export const CLIENTS_MS = {
  /** The ports stay open for this long after the readiness check has begun to fail, so that a load balancer sees it. */
  notice: 1000,
  /** Running statements and open transactions may finish until then. It leaves half of Docker's default of 10 s. */
  total: 5000,
} as const;

/** How many milliseconds each component may take to shut down. */
export const STOP_MS = {
  /** A master switches over first. Half of this time may go into waiting for a replica to catch up. */
  switchover: 8000,
  /** A switchover that has begun to let its sessions go gets this much more. */
  sessions: NOTICE_MS_MAX + FINISH_MS_MAX,
  /** Covers the last reads, closing the sessions, releasing the lease and mysqld's own shutdown. */
  agent: MYSQLD_STOP_MS_MAX + 45_000,
  /** A worker that waits for its clients gets their time as well, which passes while the agent stops. */
  proxy: 3000,
  binlogsvr: 5000,
  /** Covers archiving the end of the log. */
  archiver: 5000,
  /** Longer than the time that hooks get at shutdown (monitor/hook-runner.ts). */
  monitor: 8000,
} as const;
