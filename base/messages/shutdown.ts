// What the agent, its supervisor and the commands share about a planned stop of mysqld.

import type { Logger } from '../ports.ts';

/** A mysqld that keeps working gets this long to stop. The service files allow ten minutes for the whole node. */
export const MYSQLD_STOP_MS_MAX = 7 * 60_000;

/** The commands look for `killedInStop` in the node's journal. */
export function recordKillInStop(log: Pick<Logger, 'event'>, reason: string): void {
  log.event('mysqld', 'mysqld is killed, because it did not shut down cleanly', { killedInStop: true, reason });
}
