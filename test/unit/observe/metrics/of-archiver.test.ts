import { expect, test } from 'vitest';
import type { BackupReport } from '../../../../base/messages/backup-report.ts';
import { archiverSamples } from '../../../../observe/metrics/of-archiver.ts';

const JUST_STARTED: BackupReport = {
  target: 's3://bucket',
  archiveLagMs: 0,
  maxLagMs: 10_000,
  archiveError: '',
  listed: false,
  lastBackupAtMs: null,
  backupEveryMs: 86_400_000,
  gapAfterBackup: false,
  backupRunning: false,
  backupError: '',
};

test('a node that cannot list the target after a restart has both metrics that the alert for an old backup needs', () => {
  expect(archiverSamples(JUST_STARTED)).toEqual(
    expect.arrayContaining([
      { name: 'phxsql_backup_last_timestamp_seconds', value: 0 },
      { name: 'phxsql_backup_interval_seconds', value: 86_400 },
    ]),
  );
});

test('a failure of a scheduled backup, or of the pruning after it, has a metric', () => {
  const samples = archiverSamples({ ...JUST_STARTED, backupError: 'Cannot remove a file.' });
  expect(samples).toContainEqual({ name: 'phxsql_backup_failing', value: 1 });
});
