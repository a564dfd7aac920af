/** Describes the pause of automatic failover (`phxsql pause`). */
import { timeText } from '../../base/text/wording.ts';
import type { Pause } from '../../proto/binlogsvr-types.ts';

/** `until` is null if the pause lasts until somebody resumes. */
export type PauseStatus = Readonly<{ since: string; until: string | null; by: string }>;

export function pauseStatusOf(pause: Pause | null | undefined): PauseStatus | null {
  if (!pause) return null;
  const { since, until, by } = pause;
  return { since: new Date(since).toISOString(), until: until === 0 ? null : new Date(until).toISOString(), by };
}

export function pauseText({ since, until, by }: PauseStatus): string {
  const end = until === null ? '' : ` until ${timeText(Date.parse(until))}`;
  return `paused${end} (by ${by} at ${timeText(Date.parse(since))})`;
}
