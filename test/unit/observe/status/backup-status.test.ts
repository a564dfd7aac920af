import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { DirectoryTarget } from '../../../../backup/target/directory-target.ts';
import { visit } from '../../../../backup/target/visitors.ts';
import type { BackupReport } from '../../../../base/messages/backup-report.ts';
import { type BackupStatus, backupStatusOf, backupText } from '../../../../observe/status/backup-status.ts';
import { problemsOf } from '../../../../observe/status/verdict.ts';
import { master, merge, up } from '../../../support/fakes/status-replies.ts';

const HOUR_MS = 3_600_000;
const NOW = Date.parse('2026-01-31T14:00:00Z');
const WELL: BackupReport = {
  target: '/mnt/backup',
  archiveLagMs: 0,
  maxLagMs: 10_000,
  archiveError: '',
  listed: true,
  lastBackupAtMs: NOW - 12 * HOUR_MS,
  backupEveryMs: 24 * HOUR_MS,
  gapAfterBackup: false,
  backupRunning: false,
  backupError: '',
};

type OfNode = Partial<BackupReport> & { quorum?: boolean };

function statusOf(...reports: OfNode[]): BackupStatus {
  const replies = reports.map(({ quorum = true, ...report }, i) => {
    const more = { wallMs: NOW, backupJson: JSON.stringify({ ...WELL, ...report }) };
    return [i + 1, up(i + 1, { quorum }, {}, more)] as const;
  });
  return backupStatusOf(new Map(replies)) as BackupStatus;
}

describe('the backup status', () => {
  it('is absent without [backup]', () => {
    expect(backupStatusOf(new Map([[1, up(1)]]))).toBeNull();
  });

  it('takes the least lag and the newest backup that any node knows of', () => {
    const status = statusOf({ archiveLagMs: 5000, listed: false, lastBackupAtMs: null }, { archiveLagMs: 1500 });
    expect([backupText(status), status.warnings]).toEqual([
      'The last backup in /mnt/backup is 12 h 0 min old (2026-01-31 02:00:00Z), and the archive is 1.5 s behind.',
      [],
    ]);
  });

  it('names the tables that the last backup would restore wrongly, until any node knows of a newer one', () => {
    expect(statusOf({}, { wrongTables: ['s.t'] }).wrongTables).toEqual(['s.t']);
    expect(statusOf({ lastBackupAtMs: NOW, wrongTables: [] }, { wrongTables: ['s.t'] }).wrongTables).toEqual([]);
  });

  it('is a problem of the cluster then', () => {
    const status = { ...merge(master(), up(2), up(3)), backup: statusOf({ wrongTables: ['s.t'] }) };
    expect(problemsOf(status)).toMatchObject([
      { level: 'error', check: 'backup', what: expect.stringMatching(/new backup is needed.* s\.t,/) },
    ]);
  });

  it('warns only if the nodes do not share their directory', async () => {
    await using home = await mkdtempDisposable(join(tmpdir(), 'phx-visitors-'));
    const warningsWith = async (...folders: string[]) => {
      const seen = await Promise.all(
        folders.map((folder, i) => visit(new DirectoryTarget(join(home.path, folder)), i + 1)),
      );
      return statusOf(...seen.map((visitors) => ({ visitors })), {}).warnings;
    };
    expect(await warningsWith('shared', 'shared', 'shared')).toEqual([]);
    expect(await warningsWith('a', 'b')).toEqual([expect.stringContaining('not the same directory on nodes 1 and 2')]);
  });

  it.each<[string, OfNode[]]>([
    ['the archive is 1 min 0 s behind', [{ archiveLagMs: 60_000 }, { quorum: false }]],
    ['nodes 1 and 3 cannot archive the log: denied', [{ archiveError: 'denied' }, {}, { archiveError: 'denied' }]],
    ['the scheduled backup failed on node 2: no room', [{}, { backupError: 'no room' }]],
    ['the last backup is 2 d 1 h old', [{ lastBackupAtMs: NOW - 49 * HOUR_MS }]],
    ['is dated 30 d 0 h in the future', [{ lastBackupAtMs: NOW + 720 * HOUR_MS, backupEveryMs: null }]],
    ['backup 7 and all older ones have vanished', [{}, { vanished: '7' }]],
    ['holds no backup', [{ lastBackupAtMs: null, backupEveryMs: null }]],
    ['has a gap after the last backup', [{ gapAfterBackup: true }]],
  ])('warns that %s', (warning, reports) => {
    expect(statusOf(...reports).warnings).toEqual([expect.stringContaining(warning)]);
  });
});
