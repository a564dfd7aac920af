// Merges the archivers' reports into the backup status of the cluster, and words it for people.

import { type BackupReport, CLOCK_SLACK_MS } from '../../base/messages/backup-report.ts';
import { durationText, nodeList, timeText } from '../../base/text/wording.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import type { Reply } from './reply.ts';

/** As `phxsql status --json` prints it. */
export type BackupStatus = Readonly<{
  target: string;
  /** How long the oldest commit that is not in the archive has waited. */
  archiveLagMs: number;
  /** These are null if the target has no complete backup, or no node has been able to list it. */
  lastBackupAt: string | null;
  /** It is also null if the backup is dated in the future. */
  lastBackupAgeMs: number | null;
  /** The node that is taking a scheduled backup, or null. */
  runningOn: number | null;
  /** The master's MySQL series if the last backup is of an older one, and otherwise null. */
  lacksSeries: string | null;
  /** The tables in which the nodes have differed, if a restore from the last backup may be wrong in them. */
  wrongTables: readonly string[];
  /** They are among the cluster's warnings too. */
  warnings: readonly string[];
}>;

/** A backup counts as overdue after this many periods of the schedule, and the archive after this many allowed lags. */
const OVERDUE = 2;

type NodeReport = BackupReport & Readonly<{ node: number; wallMs: number; quorum: boolean }>;

/** Returns null if no node that answers has [backup]. */
export function backupStatusOf(replies: ReadonlyMap<number, Reply>): BackupStatus | null {
  const all = [...replies].flatMap(([node, reply]): NodeReport[] => {
    if ('error' in reply || !reply.status.backupJson) return [];
    const { backupJson, wallMs = 0, view } = reply.status;
    return [{ ...(JSON.parse(backupJson) as BackupReport), node, wallMs, quorum: view.quorum }];
  });
  // A node that is cut off sees no new commits, so the archive always looks complete to it.
  const reports = all.some(({ quorum }) => quorum) ? all.filter(({ quorum }) => quorum) : all;
  const [best] = reports.toSorted((a, b) => a.archiveLagMs - b.archiveLagMs);
  const [newest] = reports.toSorted((a, b) => (b.lastBackupAtMs ?? +b.listed) - (a.lastBackupAtMs ?? +a.listed));
  if (best === undefined || newest === undefined) return null;
  const { lastBackupAtMs } = newest;
  const hasNoAge = lastBackupAtMs === null || lastBackupAtMs > newest.wallMs + CLOCK_SLACK_MS;
  const lastBackupAgeMs = hasNoAge ? null : Math.max(0, Math.round(newest.wallMs - lastBackupAtMs));
  return {
    target: best.target,
    archiveLagMs: Math.round(best.archiveLagMs),
    lastBackupAt: lastBackupAtMs === null ? null : new Date(lastBackupAtMs).toISOString(),
    lastBackupAgeMs,
    runningOn: reports.find(({ backupRunning }) => backupRunning)?.node ?? null,
    lacksSeries: lackingSeries(replies, reports),
    wrongTables: wrongTablesOf(reports.filter((report) => report.lastBackupAtMs === lastBackupAtMs)),
    warnings: [...sharingWarnings(all), ...archiveWarnings(best, all), ...backupWarnings(newest, lastBackupAgeMs, all)],
  };
}

/** A node learns of another's backup only when it next lists the target, so one report of a newer backup is enough. */
function lackingSeries(replies: ReadonlyMap<number, Reply>, reports: readonly NodeReport[]): string | null {
  const agents = [...replies.values()].map((reply) => ('status' in reply ? reply.status.view.agent : null));
  const series = seriesOf(agents.find((agent) => agent?.servingWrites)?.mysqlVersion ?? '');
  const backedUp = reports.flatMap(({ lastBackupMysql }) =>
    lastBackupMysql === undefined ? [] : seriesOf(lastBackupMysql),
  );
  return series !== '' && backedUp.length > 0 && backedUp.every((each) => compareSeries(each, series) < 0)
    ? series
    : null;
}

/** A node that is behind may not know of a fault yet, so one report is enough. */
const wrongTablesOf = (reports: readonly NodeReport[]): readonly string[] => [
  ...new Set(reports.flatMap(({ wrongTables = [] }) => wrongTables)),
];

type Visit = Pick<NodeReport, 'node' | 'target' | 'visitors'>;

export function sharingWarnings(all: readonly Visit[]): string[] {
  const misses = (a: Visit, b: Visit): boolean => a.visitors?.includes(b.node) === false;
  const apart = all.filter((a) => all.some((b) => misses(a, b) && misses(b, a)));
  if (apart[0] === undefined) return [];
  const nodes = nodeList(apart.map(({ node }) => node));
  return [
    `${apart[0].target} is not the same directory on ${nodes}, so each may hold only a part of the backups; mount one shared file system there, or use S3`,
  ];
}

function archiveWarnings({ archiveLagMs, maxLagMs }: NodeReport, all: readonly NodeReport[]): string[] {
  const lag = `the archive is ${durationText(archiveLagMs)} behind, so a restore would lack the newest commits`;
  return [
    ...(archiveLagMs > OVERDUE * maxLagMs ? [lag] : []),
    ...failures(all, 'archiveError').map(([nodes, why]) => `${nodes} cannot archive the log: ${why}`),
  ];
}

function backupWarnings(newest: NodeReport, ageMs: number | null, all: readonly NodeReport[]): string[] {
  const { listed, backupEveryMs, gapAfterBackup, target, lastBackupAtMs, wallMs } = newest;
  const create = 'take one with phxsql backup create';
  const warnings = failures(all, 'backupError').map(
    ([nodes, why]) => `the scheduled backup failed on ${nodes}: ${why}`,
  );
  const vanished = all.find((report) => report.vanished !== undefined)?.vanished;
  if (vanished !== undefined) {
    warnings.push(
      `backup ${vanished} and all older ones have vanished from ${target}, so check that it is still mounted and who has emptied it; this warning ends when they are back, or after a day`,
    );
  }
  if (listed && lastBackupAtMs === null && backupEveryMs === null) {
    warnings.push(`${target} holds no backup, so its archive cannot be restored; ${create}`);
  }
  if (lastBackupAtMs !== null && ageMs === null) {
    const ahead = durationText(lastBackupAtMs - wallMs);
    warnings.push(
      `the last backup is dated ${ahead} in the future, so a clock is or was wrong; check them, and ${create}`,
    );
  }
  if (ageMs !== null && backupEveryMs !== null && ageMs > OVERDUE * backupEveryMs) {
    warnings.push(
      `the last backup is ${durationText(ageMs)} old, although one is due every ${durationText(backupEveryMs)}`,
    );
  }
  if (gapAfterBackup) {
    warnings.push(`the archive has a gap after the last backup, so a restore needs a newer backup; ${create}`);
  }
  return warnings;
}

/** Returns each distinct error, with the nodes that have it. */
function failures(all: readonly NodeReport[], field: 'archiveError' | 'backupError'): [nodes: string, why: string][] {
  const failed = all.filter((report) => report[field] !== '');
  return [...Map.groupBy(failed, (report) => report[field])].map(([why, reports]) => [
    nodeList(reports.map(({ node }) => node)),
    why,
  ]);
}

/** Returns the line for `phxsql status` and `phxsql doctor`. */
export function backupText({ target, archiveLagMs, lastBackupAt, lastBackupAgeMs, runningOn }: BackupStatus): string {
  const age = lastBackupAgeMs === null ? 'dated in the future' : `${durationText(lastBackupAgeMs)} old`;
  const backup =
    lastBackupAt === null
      ? `No backup is known in ${target} yet`
      : `The last backup in ${target} is ${age} (${timeText(Date.parse(lastBackupAt))})`;
  const archive = archiveLagMs === 0 ? 'is up to date' : `is ${durationText(archiveLagMs)} behind`;
  return `${backup}, and the archive ${archive}.${runningOn === null ? '' : ` Node ${runningOn} is taking a backup.`}`;
}
