/** What a node's archiver reports about backups. It goes through the supervisor to binlogsvr, for the status. */

/** Clocks that differ by more than this are taken to be wrong. */
export const CLOCK_SLACK_MS = 300_000;

export type BackupReport = Readonly<{
  target: string;
  /** How long the oldest transaction that the archive lacks has been in this node's log, and the limit for that. */
  archiveLagMs: number;
  maxLagMs: number;
  /** Why the last attempt to use the target failed, or '' if it succeeded. */
  archiveError: string;
  /** False until the target's backups have been listed. */
  listed: boolean;
  /** The wall-clock time at which the newest complete backup was finished, or null if there is none. */
  lastBackupAtMs: number | null;
  /** The newest backup's version of MySQL. It is absent if there is no backup. */
  lastBackupMysql?: string | undefined;
  /** The time between two scheduled backups, or null without a schedule. */
  backupEveryMs: number | null;
  /** The archive has a gap after the newest backup, so a restore cannot reach the present. */
  gapAfterBackup: boolean;
  /** The tables in which a restore from the newest backup up to the present may be wrong. Older builds omit it. */
  wrongTables?: readonly string[] | undefined;
  /** The nodes that have used the directory that this node sees. It is absent for S3, and until the first visit. */
  visitors?: readonly number[] | undefined;
  /** The newest of the backups that have all vanished from the target within the last day. */
  vanished?: string | undefined;
  backupRunning: boolean;
  /** Why this node's last scheduled backup failed. It is '' once there is a newer backup. */
  backupError: string;
}>;

/** `report` is null when backups are turned off or the archiver has ended. */
export type BackupMessage = Readonly<{ kind: 'backup'; report: BackupReport | null }>;

export const isBackupMessage = (message: unknown): message is BackupMessage =>
  typeof message === 'object' && message !== null && (message as { kind?: unknown }).kind === 'backup';
