import type { Random } from '../../../base/ports.ts';

/**
 * The durations of mysqld's operations in ms of true time. Each call draws a new value. A world overrides those that it
 * wants to be slow.
 */
export type MysqldTimes = Readonly<{
  /** The time from exec until the first login is possible. */
  start: () => number;
  /** The time to read and execute a statement. */
  statement: () => number;
  /** The one-way latency of the local socket. */
  net: () => number;
  flush: () => number;
  sync: () => number;
  commit: () => number;
  /** The time that a replica takes to apply one transaction. */
  apply: () => number;
  /** `kill` is the time from SIGKILL until the process ends, and `reap` from then until its parent reports that. */
  kill: () => number;
  reap: () => number;
  /** The time until the ack receiver notices a new stream. It is up to 1 s while it polls another (see sync.ts). */
  ackPoll: () => number;
  /** Decides whether data in flight is lost when its sender closes the connection. */
  drop: () => boolean;
}>;

export const APPLY_MS_MAX = 2;

export function usualTimes(random: Random): MysqldTimes {
  const between = (from: number, to: number) => (): number => from + (random.below(1_000) / 1_000) * (to - from);
  return {
    start: between(50, 400),
    statement: between(0.05, 0.3),
    net: between(0.02, 0.1),
    flush: between(0.05, 0.2),
    sync: between(0.2, 1),
    commit: () => 0.02,
    apply: between(0.1, APPLY_MS_MAX),
    kill: between(0.5, 5),
    reap: between(0.5, 3),
    ackPoll: () => (random.below(4) === 0 ? random.below(1_000) : 0.05),
    drop: () => random.below(2) === 0,
  };
}
