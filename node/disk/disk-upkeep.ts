// Measures the node's disks for its status, and keeps the ballast and the leftovers within the disk budget.

import { join } from 'node:path';
import { repeatTask } from '../../base/background.ts';
import { binlogBytesToFree, decideBallast, isLow } from '../../base/disk-budget.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { createBallast, releaseBallast } from '../../binlogsvr/core/store/ballast.ts';
import type { DiskReport, TableSize } from '../../proto/binlogsvr-types.ts';
import { deleteLeftovers } from './leftovers.ts';
import { measureUses, type UsedDisk, withSpace } from './usage.ts';

const EVERY_MS = 2_500;
/** The sizes of all files are read at these intervals. With many tables, it takes at most a fiftieth of the time. */
const USES_MS = { short: 5_000, ample: 60_000 };
const REST_FACTOR = 50;

export type DiskUpkeepOptions = Readonly<{
  dataDir: string;
  tmpdir: () => string;
  largestTables: () => Promise<readonly TableSize[]>;
  /** The status names tables only while this is true or a disk is low. */
  refusesWrites: () => boolean;
  clock: Clock;
  log: Logger;
}>;

export class DiskUpkeep {
  /** The last measurement. The status never waits for a disk, which may hang. */
  report: DiskReport = { disks: [], largestTables: [] };
  readonly #options: DiskUpkeepOptions;
  #used: readonly UsedDisk[] = [];
  #measured = { at: Number.NEGATIVE_INFINITY, tookMs: 0, situation: '' };

  constructor(options: DiskUpkeepOptions) {
    this.#options = options;
  }

  start(): void {
    void repeatTask(this.#options, 'disk_usage', EVERY_MS, () =>
      this.#keep().catch((error: unknown) => {
        this.#used = [];
        throw error;
      }),
    );
  }

  async measure(withTables: boolean): Promise<DiskReport> {
    const { dataDir, tmpdir, largestTables } = this.#options;
    const tables = withTables ? await largestTables().catch(() => []) : [];
    this.#used = await measureUses(dataDir, tmpdir());
    this.report = { disks: await Promise.all(this.#used.map(withSpace)), largestTables: tables };
    return this.report;
  }

  async #keep(): Promise<void> {
    const { dataDir, clock, refusesWrites } = this.#options;
    const disks = await Promise.all(this.#used.map(withSpace));
    this.report = { ...this.report, disks };
    const isUrgent = disks.some((disk) => !disk.isTemporary && isLow(disk));
    const situation = `${disks.length} ${isUrgent} ${refusesWrites()}`;
    const restMs = disks.some((disk) => binlogBytesToFree(disk) > 0) ? USES_MS.short : USES_MS.ample;
    const at = clock.now();
    const last = this.#measured;
    if (situation !== last.situation || at - last.at >= Math.max(restMs, REST_FACTOR * last.tookMs)) {
      if (isUrgent) await deleteLeftovers(dataDir);
      await this.measure(isUrgent || refusesWrites());
      this.#measured = { at, tookMs: clock.now() - at, situation };
    }
    for (const disk of this.report.disks) {
      const logBytes = disk.uses.find(({ use }) => use === 'log')?.bytes;
      const step = logBytes === undefined ? 'leave' : decideBallast(disk, logBytes);
      if (step === 'create') await createBallast(join(dataDir, 'store'));
      if (step === 'release') await releaseBallast(join(dataDir, 'store'));
    }
  }
}
