// Notices backups whose dates contradict the clock or their order in the log.

import { CLOCK_SLACK_MS } from '../base/messages/backup-report.ts';
import type { Manifest } from './manifest.ts';

export const isDatedAfter = ({ finishedAt }: Pick<Manifest, 'finishedAt'>, wallMs: number): boolean =>
  Date.parse(finishedAt) > wallMs + CLOCK_SLACK_MS;

/** `backups` are in the order of the log. */
export function clockWarnings(backups: readonly Manifest[], wallMs: number): readonly string[] {
  return backups.flatMap((backup, index) => {
    const next = backups[index + 1];
    if (isDatedAfter(backup, wallMs)) return `Backup ${backup.id} is dated in the future, so a clock is or was wrong.`;
    if (next === undefined || !isDatedAfter(backup, Date.parse(next.finishedAt))) return [];
    return `Backup ${next.id} holds newer data than backup ${backup.id} but has an earlier date, so a clock was wrong.`;
  });
}
