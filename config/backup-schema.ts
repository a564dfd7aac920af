/** The [backup] section: where the log is archived, and when backups are taken and removed. */
import { resolve } from 'node:path';
import * as z from 'zod';
import { parseSchedule, SCHEDULE_FORMS } from '../backup/archive/schedule.ts';
import { parseTargetUrl } from '../backup/target/target-url.ts';
import { adviceOf } from '../base/errors.ts';
import { RELOADABLE } from './reloadable.ts';

export type BackupConfig = Readonly<NonNullable<ReturnType<typeof backupConfigOf>>>;

const target = z.string().superRefine((text, context) => {
  try {
    parseTargetUrl(text);
  } catch (error) {
    context.addIssue({ code: 'custom', message: adviceOf(error) });
  }
});

export const backupSchema = z.strictObject({
  target: target
    .optional()
    .describe(
      'A directory that all nodes share, or s3://BUCKET/PREFIX. The log is archived there continuously, and backups go there. Without it, neither happens.',
    )
    .register(RELOADABLE),
  key_file: z
    .string()
    .min(1)
    .optional()
    .describe('A file with the key that encrypts backups and the archive. All nodes need the same key.')
    .register(RELOADABLE),
  schedule: z
    .string()
    .refine((text) => parseSchedule(text) !== undefined, `must be like ${SCHEDULE_FORMS}`)
    .default('02:00')
    .describe(`When a backup is taken: ${SCHEDULE_FORMS}. A target without a backup gets one at once.`)
    .register(RELOADABLE),
  retention_days: z
    .number()
    .positive()
    .max(36_500)
    .default(7)
    .describe(
      'How many days back a restore can go. After each scheduled backup, the backups and the archive that this does not need are removed.',
    )
    .register(RELOADABLE),
  max_lag_ms: z
    .int()
    .min(1000)
    .max(3_600_000)
    .default(10_000)
    .describe('A commit is in the archive after this time at the latest. A larger value makes fewer files.')
    .register(RELOADABLE),
  max_mib_per_s: z
    .int()
    .min(0)
    .max(1_048_576)
    .default(0)
    .describe('The bandwidth that a scheduled backup may take. 0 means no limit. The archive is never limited.')
    .register(RELOADABLE),
});

/** Returns null without a target. Paths are relative to `baseDir`. */
export function backupConfigOf(raw: z.infer<typeof backupSchema>, baseDir: string) {
  if (raw.target === undefined) return null;
  const location = parseTargetUrl(raw.target, baseDir);
  return {
    /** An absolute directory, or an S3 URL. */
    target: location.kind === 'directory' ? location.path : raw.target,
    keyFile: raw.key_file === undefined ? null : resolve(baseDir, raw.key_file),
    schedule: parseSchedule(raw.schedule) ?? null,
    retentionDays: raw.retention_days,
    maxLagMs: raw.max_lag_ms,
    maxMiBPerS: raw.max_mib_per_s,
  };
}
