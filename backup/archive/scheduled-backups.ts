/**
 * Takes the backups that [backup] schedules, and prunes the target after each. The nodes take turns in the same order
 * as for the archive. The one that takes a backup keeps renewing a small file in the target, so that the others wait.
 */

import { isDeepStrictEqual } from 'node:util';
import { delay, LinkedAbort } from '../../base/async.ts';
import { repeatTask, runTask } from '../../base/background.ts';
import type { Fault } from '../../base/check/fault.ts';
import { adviceOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { compareSeries, seriesOf } from '../../mysql/series.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { faultsInRestore } from '../faults.ts';
import { readIfThere, type Target } from '../target/target.ts';
import { rankOf } from './archiver.ts';
import { ARCHIVE_FOLDER } from './files.ts';
import type { Head } from './head.ts';
import { holdsSkippedChanges } from './plan.ts';
import { lastDue, type Schedule } from './schedule.ts';

const CLAIM = `${ARCHIVE_FOLDER}backup-running`;
const TICK_MS = 1000;
const LIST_EVERY_MS = 60_000;
/** Each node waits this much longer than the one before it. */
const TURN_MS = 20_000;
const RENEW_MS = 15_000;
/** A claim that has not changed for this long was left by a node that has died. */
const CLAIM_MS = 60_000;
const RETRY_MS = 600_000;
const TARGET_MS_MAX = 60_000;
/** For this long the status says that the target has lost its backups. */
const VANISHED_MS = 24 * 3_600_000;

export type BackupSummary = Readonly<{
  id: string;
  node: number;
  cloneId?: number | undefined;
  gtidSet: string;
  finishedAt: string;
  mysqlVersion: string;
  skipped?: string | undefined;
  needsKeyring?: boolean | undefined;
}>;

export type ScheduledBackupsPort = Readonly<{
  clock: Clock;
  log: Logger;
  schedule: Schedule | null;
  target: Target;
  /** What the node's archiver knows. */
  archiver: Readonly<{ view: View | null; head: Head | null }>;
  newestBackup: (signal: AbortSignal) => Promise<BackupSummary | null>;
  createBackup: (signal: AbortSignal) => Promise<BackupSummary>;
  prune: () => Promise<Readonly<{ removed: readonly string[]; archiveFiles: number }>>;
}>;

export class ScheduledBackups {
  readonly #port: ScheduledBackupsPort;
  /** It is undefined until the target has been listed. */
  newest: BackupSummary | null | undefined;
  running = false;
  error = '';
  #listedAt = Number.NEGATIVE_INFINITY;
  /** When this process first saw the newest backup. A later date in its manifest comes from a wrong clock. */
  #seenAt = 0;
  #dueSince: number | null = null;
  #pausedUntil = 0;
  #claim: Readonly<{ text: string; seenAt: number }> | null = null;
  /** The cluster's faults when this node began its last backup that succeeded. */
  #backedUpAfter: readonly Fault[] | undefined;
  #vanished: Readonly<{ id: string; at: number }> | null = null;

  constructor(port: ScheduledBackupsPort) {
    this.#port = port;
  }

  /** The id of the newest backup that the target had before it was found without any. Pruning never leaves it so. */
  get vanished(): string | undefined {
    const { id, at = 0 } = this.#vanished ?? {};
    return this.#port.clock.now() - at < VANISHED_MS ? id : undefined;
  }

  /** Whether the archive lacks transactions that follow the newest backup. */
  get gapAfterBackup(): boolean {
    return (
      this.newest != null && GtidSet.parse(this.newest.gtidSet).count() < (this.#port.archiver.head?.resumedAt ?? 0)
    );
  }

  /** The faults that a restore from the newest backup up to the present may have. */
  get faultsSinceBackup(): readonly Fault[] {
    const { view } = this.#port.archiver;
    if (this.newest == null || !view?.faults?.list.length) return [];
    return faultsInRestore(view.faults.list, this.newest, GtidSet.parse(view.gtidSet).count());
  }

  /**
   * While nodes differ, another backup could be wrong too, and would keep a repair from its donor. Afterwards each node
   * takes at most one, in case that even this does not help.
   */
  get #followsFault(): boolean {
    const faults = this.#port.archiver.view?.faults?.list ?? [];
    if (faults.some(({ isActive }) => isActive) || isDeepStrictEqual(faults, this.#backedUpAfter)) return false;
    return this.faultsSinceBackup.length > 0;
  }

  /** Whether this node is the master, and has a newer series of MySQL than the newest backup. */
  get #isUpgraded(): boolean {
    const { view } = this.#port.archiver;
    if (this.newest == null || !view?.agent?.servingWrites) return false;
    return compareSeries(seriesOf(view.agent.mysqlVersion ?? ''), seriesOf(this.newest.mysqlVersion)) > 0;
  }

  /** Runs until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    return repeatTask(this.#port, { name: 'backup_schedule', isLong: true }, TICK_MS, () => this.#step(signal), signal);
  }

  async #step(signal: AbortSignal): Promise<void> {
    const { clock, archiver } = this.#port;
    const { view, head } = archiver;
    // Without a head, the target may belong to another cluster.
    if (view === null || head === null) return;
    using limit = new LinkedAbort(signal);
    const cancel = clock.after(TARGET_MS_MAX, () => limit.abort());
    try {
      const awaitsBackup = this.#dueSince !== null || this.#isUpgraded || this.faultsSinceBackup.length > 0;
      const listEveryMs = awaitsBackup ? RENEW_MS : LIST_EVERY_MS;
      const list = (): Promise<void> => this.#list(limit.signal);
      if (clock.now() - this.#listedAt >= listEveryMs && (await runTask(this.#port, 'backup_list', list)) !== null)
        return;
      const canBackUp =
        view.open && view.quorum && !view.staleness && (view.agent?.servingReads || view.agent?.servingWrites);
      this.#dueSince = this.#isDue() && canBackUp ? (this.#dueSince ?? clock.now()) : null;
      if (this.#dueSince === null) return;
      const turn = this.#isUpgraded ? 0 : rankOf(view);
      if (clock.now() < Math.max(this.#pausedUntil, this.#dueSince + turn * TURN_MS)) return;
      this.#pausedUntil = clock.now() + RENEW_MS;
      let isOurTurn = false;
      await runTask(this.#port, 'backup_turn', async () => {
        if (await this.#isClaimed(limit.signal)) return;
        await list();
        isOurTurn = true;
      });
      if (!isOurTurn) return;
    } finally {
      cancel();
    }
    if (this.#isDue()) await this.#backUp(view.node, signal);
  }

  async #list(signal: AbortSignal): Promise<void> {
    this.#listedAt = this.#port.clock.now();
    const newest = await this.#port.newestBackup(signal);
    this.#setNewest(newest);
  }

  #setNewest(newest: BackupSummary | null): void {
    if (newest?.id === this.newest?.id && this.newest !== undefined) return;
    const { clock, log } = this.#port;
    if (newest === null && this.newest != null) {
      this.#vanished = { id: this.newest.id, at: clock.now() };
      log.event('backup', 'all backups have vanished from the target', { newest: this.newest.id });
    } else if (newest?.id === this.#vanished?.id) this.#vanished = null;
    this.newest = newest;
    this.#seenAt = clock.now();
    this.error = '';
  }

  #isDue(): boolean {
    const { schedule, clock } = this.#port;
    if (schedule === null || this.newest === undefined) return false;
    if (this.newest === null || this.gapAfterBackup || this.#isUpgraded || this.#followsFault) return true;
    if (holdsSkippedChanges(this.newest, this.#port.archiver.head)) return true;
    const seenAtWall = clock.wall() - (clock.now() - this.#seenAt);
    return Math.min(Date.parse(this.newest.finishedAt), seenAtWall) < lastDue(schedule, clock.wall());
  }

  /** Only this node's clock is used, so the clocks of the nodes need not agree. */
  async #isClaimed(signal: AbortSignal): Promise<boolean> {
    const { clock, target } = this.#port;
    const text = (await readIfThere(target, CLAIM, signal))?.toString();
    if (text === undefined) return false;
    if (text !== this.#claim?.text) this.#claim = { text, seenAt: clock.now() };
    return clock.now() - this.#claim.seenAt < CLAIM_MS;
  }

  async #backUp(node: number, signal: AbortSignal): Promise<void> {
    const { clock, log, target, createBackup, prune } = this.#port;
    using done = new LinkedAbort(signal);
    const renewing = (async (): Promise<void> => {
      while (!done.signal.aborted) {
        const text = `node ${node} at ${new Date(clock.wall()).toISOString()}\n`;
        await target.put(CLAIM, Buffer.from(text), done.signal).catch(() => {});
        await delay(clock, RENEW_MS, done.signal).catch(() => {});
      }
    })();
    this.running = true;
    try {
      const faults = this.#port.archiver.view?.faults?.list;
      const created = await createBackup(signal);
      this.#backedUpAfter = faults;
      this.#setNewest(created);
      log.event('backup', 'a scheduled backup is complete', { id: created.id });
      if (created.needsKeyring)
        log.event('backup', 'the backup has encrypted tables, but not their keys', { id: created.id });
      const { removed, archiveFiles } = await prune();
      if (removed.length + archiveFiles > 0) log.event('backup', 'old backups were removed', { removed, archiveFiles });
    } catch (error) {
      if (signal.aborted) return;
      this.error = adviceOf(error);
      this.#pausedUntil = clock.now() + RETRY_MS;
      log.event('backup', 'a scheduled backup, or the pruning after it, failed', { reason: this.error });
    } finally {
      this.running = false;
      done.abort();
      await renewing;
      await target.remove([CLAIM]).catch(() => {});
    }
  }
}
