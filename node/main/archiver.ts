// The entry point of the archiver process, which a node runs only while [backup] names a target.

import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { archiveLog, logOf } from '../../backup/archive/archive-log.ts';
import { Archiver } from '../../backup/archive/archiver.ts';
import type { Archive } from '../../backup/archive/files.ts';
import { claimTarget } from '../../backup/archive/head.ts';
import {
  requireArchiveCommitted,
  requireHistoryOfArchive,
  requireHistoryOfBackup,
} from '../../backup/archive/history.ts';
import { RememberedRefusal } from '../../backup/archive/refusal.ts';
import { ScheduledBackups } from '../../backup/archive/scheduled-backups.ts';
import { listBackups } from '../../backup/catalog.ts';
import { scheduledRetention } from '../../backup/retention.ts';
import { DirectoryTarget } from '../../backup/target/directory-target.ts';
import { readKeyFile } from '../../backup/target/encryption.ts';
import { openTarget } from '../../backup/target/open-target.ts';
import { visit } from '../../backup/target/visitors.ts';
import { delay } from '../../base/async.ts';
import { runTask } from '../../base/background.ts';
import { tablesOf } from '../../base/check/fault.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { nextBeat } from '../../base/heartbeat.ts';
import type { BackupMessage, BackupReport } from '../../base/messages/backup-report.ts';
import type { Logger } from '../../base/ports.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { rpcAddress } from '../../base/topology.ts';
import type { BackupConfig } from '../../config/backup-schema.ts';
import type { NodeConfig } from '../../config/config.ts';
import { givenConfig, LiveConfig } from '../../config/live-config.ts';
import { JournalFile } from '../../observe/journal/journal-file.ts';
import { archiverSamples } from '../../observe/metrics/of-archiver.ts';
import { eventSamples } from '../../observe/metrics/of-journal.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { createLogger } from '../logger.ts';
import { holdMarkerOf } from '../process/needs-archiver.ts';
import { STOP_MS } from '../process/stop-times.ts';
import { answerSupervisor, dieWithSupervisor, onStop } from './component.ts';

const HOLD_NAME = 'archive';
const ASK_MS = 5000;
const REPORT_EVERY_MS = 500;

/** The work for one [backup] section. It is replaced when that section changes. */
type Work = Readonly<{ report: () => BackupReport; stop: (lastMs: number) => Promise<void> }>;

export async function runArchiver(): Promise<void> {
  dieWithSupervisor();
  let work: Work | null = null;
  let journal: JournalFile | null = null;
  answerSupervisor('archiver', () => [
    ...archiverSamples(work?.report() ?? null),
    ...(journal === null ? [] : eventSamples('archiver', journal)),
  ]);
  const live = new LiveConfig(await givenConfig());
  journal = new JournalFile(live.now.dataDir, 'archiver', live.now.node, clock);
  const log = createLogger('archiver', live.now.node, 1, journal);
  onStop(STOP_MS.archiver, log, async () => work?.stop(STOP_MS.archiver - 1000));
  let reported: BackupReport | null = null;
  for (let settings: BackupConfig | null | undefined; ; await nextBeat(clock, REPORT_EVERY_MS)) {
    if (!isDeepStrictEqual(settings, live.now.backup)) {
      settings = live.now.backup;
      await work?.stop(0);
      work = settings === null ? null : await startWork(live, settings, log);
    }
    if (work === null) {
      await runTask({ clock, log }, 'archive_release', () => releaseHold(live.now));
    }
    // The supervisor stops this process when backups are turned off and the hold is released.
    const message: BackupMessage = { kind: 'backup', report: work?.report() ?? null };
    if (message.report !== null && isDeepStrictEqual(message.report, reported)) continue;
    reported = message.report;
    process.send?.(message, undefined, undefined, () => {});
  }
}

function ownClient({ local, self, security }: NodeConfig): ReturnType<typeof createBinlogsvrClient> {
  return createBinlogsvrClient(rpcAddress({ host: local, rpc: self.rpc }), security, self.id);
}

async function startWork(live: LiveConfig, settings: BackupConfig, log: Logger): Promise<Work> {
  const { local, self, security } = live.now;
  const { keyFile, schedule, maxLagMs, maxMiBPerS, retentionDays } = settings;
  const own = ownClient(live.now);
  const target = await openTarget(settings.target);
  // The key is read at each use, so that a missing file is reported in the status and can be put right.
  const archive = async (): Promise<Archive> => ({ target, key: keyFile === null ? null : await readKeyFile(keyFile) });
  const dumpPort = { host: local, port: self.dump, security };
  const refusal = new RememberedRefusal(join(live.now.dataDir, 'run', 'refused-target'), target.url);
  let visitors: readonly number[] | undefined;
  const archiver = new Archiver({
    clock,
    log,
    maxLagMs,
    status: async () => {
      const { view, holds = [] } = await own.status(ASK_MS);
      return { view, held: holds.some(({ name }) => name === HOLD_NAME) };
    },
    views: (signal) => own.subscribe(signal),
    head: async (view, signal) => claimTarget(await archive(), view, signal),
    compare: async (view, head, signal) => {
      const log = logOf({ ...dumpPort, view }, signal);
      await refusal.follow(async () => {
        const isOurs = await requireHistoryOfArchive(await archive(), head, log, signal);
        await requireArchiveCommitted(await archive(), head, view, () => own.barrier(ASK_MS).catch(() => null));
        // Once the archive has begun, it reaches as far as every backup.
        const newest = head.lastFile === '' ? (await listBackups(target, signal)).complete.at(-1) : undefined;
        await requireHistoryOfBackup(await archive(), head, newest?.history?.commits ?? {}, log, false);
        return isOurs || (head.lastFile === '' && newest === undefined);
      });
      if (target instanceof DirectoryTarget) visitors = await visit(target, self.id, signal);
    },
    archive: async (view, options) => {
      await refusal.requireNone();
      return archiveLog(await archive(), { ...dumpPort, view }, options);
    },
    hold: async (view, gtidSet) => {
      await writeFile(holdMarkerOf(live.now), '');
      await changeHold(live.now, view, { gtidSet, release: false });
    },
  });
  const backups = new ScheduledBackups({
    clock,
    log,
    schedule,
    target,
    archiver,
    newestBackup: async (signal) => (await listBackups(target, signal)).complete.at(-1) ?? null,
    createBackup: async (signal) => {
      const { createBackup } = await import('../../backup/create/create.ts');
      const { backupSourceOf } = await import('../backup-source.ts');
      return createBackup({ source: await backupSourceOf(live.now), ...(await archive()), maxMiBPerS, signal });
    },
    prune: async () => {
      const { pruneBackups } = await import('../../backup/prune.ts');
      const retention = scheduledRetention(retentionDays, schedule?.everyMs ?? Number.POSITIVE_INFINITY);
      return pruneBackups(target, (await archive()).key, retention);
    },
  });
  const stopped = new AbortController();
  const [archiving, backingUp] = [archiver.run(stopped.signal), backups.run(stopped.signal)];
  log.info('archiving the log', { target: target.url });
  return {
    report: () => ({
      target: target.url,
      archiveLagMs: archiver.lagMs,
      maxLagMs,
      archiveError: archiver.error,
      listed: backups.newest !== undefined,
      lastBackupAtMs: backups.newest == null ? null : Date.parse(backups.newest.finishedAt),
      lastBackupMysql: backups.newest?.mysqlVersion,
      backupEveryMs: schedule?.everyMs ?? null,
      gapAfterBackup: backups.gapAfterBackup,
      vanished: backups.vanished,
      wrongTables: tablesOf(backups.faultsSinceBackup),
      visitors,
      backupRunning: backups.running,
      backupError: backups.error,
    }),
    stop: async (lastMs) => {
      stopped.abort();
      await archiving;
      if (lastMs > 0) {
        await archiver
          .finish(AbortSignal.timeout(lastMs))
          .catch((error: unknown) => log.warn('the end of the log is not archived', { reason: reasonOf(error) }));
      }
      await Promise.race([backingUp, delay(clock, ASK_MS)]);
      target.close();
      await own[Symbol.asyncDispose]();
    },
  };
}

/** A hold is a value in the log, so the request goes to the master's node. */
async function changeHold(
  { nodes, security }: NodeConfig,
  { master, members = [] }: View,
  change: Readonly<{ gtidSet: string; release: boolean }>,
): Promise<void> {
  const address = members.find(({ node, rpc }) => node === master && rpc > 0) ?? nodes.find(({ id }) => id === master);
  if (address === undefined) throw new PhxError('NO_MASTER', 'there is no master');
  await using client = createBinlogsvrClient(rpcAddress(address), security, master);
  const { accepted, reason } = await client.holdLog({ name: HOLD_NAME, ...change }, ASK_MS);
  if (!accepted) throw new PhxError('MEMBER_REFUSED', reason);
}

/** A node that still has [backup] creates the hold again. */
async function releaseHold(config: NodeConfig): Promise<void> {
  await using own = ownClient(config);
  await changeHold(config, (await own.status(ASK_MS)).view, { gtidSet: '', release: true });
  await rm(holdMarkerOf(config), { force: true });
}
