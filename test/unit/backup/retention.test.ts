import { expect, it, onTestFinished } from 'vitest';
import type { BackupEntry } from '../../../backup/catalog.ts';
import { DAY_MS, expiredBackups, type Retention, scheduledRetention } from '../../../backup/retention.ts';
import { switchOff } from '../../../base/rules.ts';

const NOW = 100 * DAY_MS;

/** Each word is a backup's age in days. A suffix of ? marks an unfinished one, and ! a damaged one. */
function expired(backups: string, retention: Retention): string {
  const words = backups.split(' ');
  const entries = words.map((word, index) => {
    const at = NOW - Number.parseFloat(word) * DAY_MS;
    const state = word.endsWith('?') ? 'unfinished' : word.endsWith('!') ? 'damaged' : 'complete';
    const manifest = state === 'unfinished' ? null : { finishedAt: new Date(at).toISOString() };
    return { id: String(index), state, manifest, objects: [{ modifiedMs: at }] } as unknown as BackupEntry;
  });
  return expiredBackups(entries, retention, NOW)
    .map(({ id }) => words[Number(id)])
    .join(' ');
}

it.each<[string, Retention, string]>([
  ['9 6 3 1', { keep: 2 }, '9 6'],
  ['9 6 3 1', { keep: 5 }, ''],
  // A restore to five days ago starts from the backup that is six days old.
  ['9 6 3 1', { keepDays: 5 }, '9'],
  ['9 6 3 1', { keepDays: 20 }, ''],
  ['9 6 3 1', { keep: 4, keepDays: 2 }, ''],
  ['9 6 3 1', { keep: 1, keepDays: 2 }, '9 6'],
  ['90 60', { keepDays: 7 }, '90'],
  ['9! 6 3! 2? 0.5?', { keep: 1 }, '9! 2?'],
  // These are in the order of the log, and one of them was dated by a wrong clock.
  ['9 -30 6 3 1', { keepDays: 5 }, '9 -30'],
  ['9 6 -30 1', { keepDays: 5 }, '9'],
  ['9 6 3 30', { keepDays: 5 }, '9'],
  // The clock has jumped ahead by 30 days, before the newest of these daily backups.
  ['35 34 33 32 31 0', scheduledRetention(3, DAY_MS), '35 34'],
  ['9! 6!', { keep: 1 }, ''],
])('of the backups %s, the policy %o removes "%s"', (backups, retention, removed) => {
  expect(expired(backups, retention)).toBe(removed);
});

it('would lose the only complete backup if damaged ones counted', () => {
  expect(expired('6 3!', { keep: 1 })).toBe('');
  onTestFinished(switchOff('only-whole-backups-count'));
  expect(expired('6 3!', { keep: 1 })).toBe('6');
});
