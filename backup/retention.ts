/** Decides which backups a retention policy removes. */
import type { Fault } from '../base/check/fault.ts';
import { ruleHolds } from '../base/rules.ts';
import type { BackupEntry } from './catalog.ts';
import { faultsInBackup } from './faults.ts';
import { isDatedAfter } from './wrong-clock.ts';

export const DAY_MS = 86_400_000;
/** A backup without a manifest counts as interrupted once nothing has been written to it for this long. */
export const ABANDONED_AFTER_MS = DAY_MS;

/** A backup stays if either rule keeps it. `keepDays` keeps what is needed to restore to any time in those days. */
export type Retention = Readonly<{ keep?: number | undefined; keepDays?: number | undefined }>;

/**
 * The policy of scheduled backups. It also keeps as many backups as the schedule makes in those days, so that a clock
 * that has jumped ahead cannot make them all look old.
 */
export const scheduledRetention = (keepDays: number, everyMs: number): Retention => ({
  keepDays,
  keep: Math.ceil((keepDays * DAY_MS) / everyMs) + 1,
});

/** If the newest complete backup holds wrong data, this returns the newest one that does not. */
export function lastRightBackup(entries: readonly BackupEntry[], faults: readonly Fault[]): readonly BackupEntry[] {
  const complete = entries.filter((entry) => entry.state === 'complete');
  const right = complete.findLast(({ manifest }) => faultsInBackup(faults, manifest).length === 0);
  return right === undefined || right === complete.at(-1) || !ruleHolds('the-last-right-backup-stays') ? [] : [right];
}

/**
 * `entries` are in the order of the log. Only complete backups count towards the policy. The newest always stays, and so
 * does the last right one.
 */
export function expiredBackups(
  entries: readonly BackupEntry[],
  { keep = 0, keepDays }: Retention,
  wallMs: number,
  faults: readonly Fault[] = [],
): readonly BackupEntry[] {
  const counted = entries.filter(({ state }) => state === 'complete' || !ruleHolds('only-whole-backups-count'));
  let first = Math.max(0, counted.length - Math.max(1, keep));
  if (keepDays !== undefined) {
    const since = wallMs - keepDays * DAY_MS;
    // A date in the future is ignored. A backup that follows a recent one is recent too, whatever its date.
    const dates = counted.map(({ manifest }) =>
      manifest === null || isDatedAfter(manifest, wallMs) ? Number.NaN : Date.parse(manifest.finishedAt),
    );
    const firstRecent = dates.findIndex((ms) => ms > since);
    const base = dates.slice(0, firstRecent < 0 ? undefined : firstRecent).findLastIndex((ms) => ms <= since);
    first = Math.min(first, Math.max(0, base));
  }
  const oldestKept = entries.findIndex(({ id }) => id === counted[first]?.id);
  const [right] = lastRightBackup(entries, faults);
  return entries.filter(({ id, state, objects }, index) =>
    state === 'unfinished'
      ? objects?.every(({ modifiedMs }) => modifiedMs < wallMs - ABANDONED_AFTER_MS)
      : index < oldestKept && id !== right?.id,
  );
}
