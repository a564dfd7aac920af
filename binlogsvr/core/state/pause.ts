/** The pause of automatic failover in the replicated state (`phxsql pause`). */
import type { Pause } from '../../../proto/binlogsvr-types.ts';

/** `since` is 0 while there is no pause. A log value names the version that it replaces, so a duplicate does nothing. */
export type PauseValue = Pause & Readonly<{ version: number }>;

export const NO_PAUSE: PauseValue = { version: 0, since: 0, until: 0, by: '' };

/**
 * Returns the pause that is in force, or null. Each node ends a timed pause by its own clock. That is safe, because a
 * pause only ever delays an election, and no apply rule reads it.
 */
export function pauseAt({ pause }: Readonly<{ pause: PauseValue }>, wallMs: number): Pause | null {
  const { since, until, by } = pause;
  return since === 0 || (until !== 0 && wallMs >= until) ? null : { since, until, by };
}
