import type { BackupReport } from '../../base/messages/backup-report.ts';
import { flag, type Sample } from './measures.ts';

/** The archiver's metrics. Those about backups are left out until the target has been listed. */
export function archiverSamples(report: BackupReport | null): readonly Sample[] {
  if (report === null) return [];
  const ofBackups: Sample[] = [
    { name: 'phxsql_backup_last_timestamp_seconds', value: (report.lastBackupAtMs ?? 0) / 1000 },
    { name: 'phxsql_archive_gap', value: flag(report.gapAfterBackup) },
  ];
  return [
    { name: 'phxsql_archive_lag_seconds', value: report.archiveLagMs / 1000 },
    { name: 'phxsql_archive_max_lag_seconds', value: report.maxLagMs / 1000 },
    { name: 'phxsql_archive_failing', value: flag(report.archiveError !== '') },
    { name: 'phxsql_backup_interval_seconds', value: (report.backupEveryMs ?? 0) / 1000 },
    { name: 'phxsql_backup_running', value: flag(report.backupRunning) },
    ...(report.listed ? ofBackups : []),
  ];
}
