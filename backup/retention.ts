/** Decides which backups a retention policy removes. */
import { ruleHolds } from '../base/rules.ts';
import type { BackupEntry } from './catalog.ts';

export const DAY_MS = 86_400_000;
/** A backup without a manifest counts as interrupted once nothing has been written to it for this long. */
export const ABANDONED_AFTER_MS = DAY_MS;

/** A backup stays if either rule keeps it. `keepDays` keeps what is needed to restore to any time in those days. */
export type Retention = Readonly<{ keep?: number | undefined; keepDays?: number | undefined }>;

/** `entries` begins with the oldest. Only complete backups count towards the policy, and the newest always stays. */
export function expiredBackups(
  entries: readonly BackupEntry[],
  { keep = 0, keepDays }: Retention,
  wallMs: number,
): readonly BackupEntry[] {
  const counted = entries.filter(({ state }) => state === 'complete' || !ruleHolds('only-whole-backups-count'));
  let first = Math.max(0, counted.length - Math.max(1, keep));
  if (keepDays !== undefined) {
    const since = wallMs - keepDays * DAY_MS;
    const base = counted.findLastIndex(({ manifest }) => Date.parse(manifest?.finishedAt ?? '') <= since);
    first = Math.min(first, Math.max(0, base));
  }
  const oldestKept = counted[first]?.id ?? '';
  return entries.filter(({ id, state, objects }) =>
    state === 'unfinished'
      ? objects.every(({ modifiedMs }) => modifiedMs < wallMs - ABANDONED_AFTER_MS)
      : id < oldestKept,
  );
}
