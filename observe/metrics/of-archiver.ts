import type { BackupReport } from '../../base/messages/backup-report.ts';
import { flag, type Sample } from './measures.ts';

/** The archiver's metrics. Until the target has been listed, no backup is known, and the alert must be able to say so. */
export function archiverSamples(report: BackupReport | null): readonly Sample[] {
  if (report === null) return [];
  return [
    { name: 'phxsql_archive_lag_seconds', value: report.archiveLagMs / 1000 },
    { name: 'phxsql_archive_max_lag_seconds', value: report.maxLagMs / 1000 },
    { name: 'phxsql_archive_failing', value: flag(report.archiveError !== '') },
    { name: 'phxsql_backup_interval_seconds', value: (report.backupEveryMs ?? 0) / 1000 },
    { name: 'phxsql_backup_running', value: flag(report.backupRunning) },
    { name: 'phxsql_backup_failing', value: flag(report.backupError !== '' || report.vanished !== undefined) },
    { name: 'phxsql_backup_last_timestamp_seconds', value: (report.lastBackupAtMs ?? 0) / 1000 },
    ...(report.listed ? [{ name: 'phxsql_archive_gap', value: flag(report.gapAfterBackup) } as const] : []),
  ];
}
