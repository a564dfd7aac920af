// Closes the holes that batches leave in a replica's gtid_executed, and decides when batching pauses.

import { reasonOf } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type Probe, sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { askForBatches } from '../mysqld/replica-channel.ts';
import { addToExecuted } from '../recovery/prefix-holes.ts';
import type { TaskContext } from '../shared/context.ts';

/**
 * Batches pause for this long after the last wait. The pause doubles each time that readers come back soon after one.
 */
const PAUSE_MS_MIN = 1_000;

const PAUSE_MS_MAX = 32_000;

/** Readers that come back within this time count as regular ones. */
const SOON_MS = 1_500;

/** Waits since an older count may be long over. */
const COUNT_AGE_MS_MAX = 1_000;

/**
 * Decides from mysqld's count of waits for GTIDs whether batches should pause, so that each commit shows as soon as it
 * is applied.
 */
export class WaitingReaders {
  #count = 0;
  #countedAt = Number.NEGATIVE_INFINITY;
  #pauseMs = PAUSE_MS_MIN;
  #until = Number.NEGATIVE_INFINITY;

  wait(now: number): boolean {
    return now < this.#until;
  }

  counted(count: number, now: number): void {
    const waited = count > this.#count && now - this.#countedAt <= COUNT_AGE_MS_MAX;
    this.#count = count;
    this.#countedAt = now;
    if (!waited) return;
    if (!this.wait(now)) {
      this.#pauseMs = now - this.#until < SOON_MS ? Math.min(2 * this.#pauseMs, PAUSE_MS_MAX) : PAUSE_MS_MIN;
    }
    this.#until = now + this.#pauseMs;
  }
}

const STATEMENT_MS_MAX = 5_000;
/**
 * After an applier error, batches resume at the latest this many transactions further on: more than 64 workers hold in
 * batches.
 */
const UNBATCHED_TRANSACTIONS = 10_000;

const GTID_WAIT = 'stage/sql/Waiting for GTID to be committed';
/**
 * A session in WAIT_FOR_EXECUTED_GTID_SET leaves this stage at every commit, so the count grows while it still waits.
 */
const GTID_WAITS_SQL = `SELECT COUNT_STAR AS waits FROM performance_schema.events_stages_summary_global_by_event_name WHERE EVENT_NAME = '${GTID_WAIT}'`;
const COUNT_GTID_WAITS = `UPDATE performance_schema.setup_instruments SET ENABLED = 'YES' WHERE NAME = '${GTID_WAIT}'`;
const LOG_SERVICES_SQL = 'SELECT @@GLOBAL.log_error_services AS services';
/**
 * MySQL logs two lines for each change of gtid_purged, and only this filter can drop them. It loads itself from 8.0.30
 * on.
 */
const DROP_GTID_PURGED_LINES = [
  "SET GLOBAL log_error_services = CONCAT('log_filter_dragnet', IF(@@GLOBAL.log_error_services LIKE '%,%', ', ', '; '), @@GLOBAL.log_error_services)",
  "SET GLOBAL dragnet.log_error_filter_rules = 'IF err_code == 10916 OR err_code == 10917 THEN drop.'",
] as const;

/** Returns the statement that closes the holes which batches have left, or none if there are no holes. */
export function closeBatchHoles(probe: Probe): readonly string[] {
  return probe.batchHoles === undefined ? [] : [addToExecuted(probe.batchHoles, probe)];
}

/**
 * The agent's part of batched apply while its mysqld is a replica. After each probe it closes the holes that batches
 * have left in gtid_executed, and looks whether sessions wait for GTIDs. After an applier error it asks for batches
 * again once that stretch is done.
 */
export class BatchedApply {
  readonly #context: TaskContext;
  /** The mysqld process that the following fields are about. */
  #pid = 0;
  readonly #readers = new WaitingReaders();
  /** Where mysqld and the log were when the channel was first seen without batches. */
  #unbatched: Readonly<{ executed: number; log: GtidSet }> | null = null;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  /** Sessions have lately waited for GTIDs on this mysqld. */
  get readersWait(): boolean {
    return this.#readers.wait(this.#context.clock.now());
  }

  /** Returns the work to do after this probe, or null. */
  due(): (() => Promise<void>) | null {
    const { role, watch, options } = this.#context;
    const { pid, probe } = watch;
    if (role() !== 'replica' || pid === null || probe === null) return null;
    const batches = options.batchApply === true && probe.logsReplicated !== true;
    if (batches && pid !== this.#pid) return () => this.#prepare(pid);
    if (batches && this.#isPastUnbatchedStretch(probe)) return () => this.#resumeBatches();
    return probe.batchHoles !== undefined || this.readersWait ? () => this.#closeHoles(probe) : null;
  }

  async #prepare(pid: number): Promise<void> {
    const { admin, log } = this.#context;
    try {
      const [, [row] = []] = await admin.runInBackground([COUNT_GTID_WAITS, LOG_SERVICES_SQL], STATEMENT_MS_MAX);
      // If the filter is there already, its rules are the user's, or ours from before.
      if (!String(row?.['services']).includes('dragnet'))
        await admin.runInBackground(DROP_GTID_PURGED_LINES, STATEMENT_MS_MAX);
    } catch (error) {
      if (sqlErrno(error) === null) throw error;
      log.info("mysqld's error log will have a line for each change of gtid_purged", { reason: reasonOf(error) });
    }
    this.#pid = pid;
    this.#unbatched = null;
  }

  async #closeHoles(probe: Probe): Promise<void> {
    const { admin, clock } = this.#context;
    const results = await admin.runInBackground([...closeBatchHoles(probe), GTID_WAITS_SQL], STATEMENT_MS_MAX);
    this.#readers.counted(Number(results.at(-1)?.[0]?.['waits'] ?? 0), clock.now());
  }

  #isPastUnbatchedStretch(probe: Probe): boolean {
    const { watch, views, options } = this.#context;
    const { channel } = watch;
    const { view } = views;
    const runsUnbatched = channel?.batched === false && channel.applier && channel.receiver === 'ON';
    // A promotion must not find the receiver started again behind its STOP REPLICA.
    const follows = view?.open === true && view.master !== options.self.id && (view.membership?.takesOver ?? 0) === 0;
    if (!runsUnbatched || !follows) {
      this.#unbatched = null;
      return false;
    }
    const executed = GtidSet.parse(probe.gtidExecuted);
    this.#unbatched ??= { executed: executed.count(), log: GtidSet.parse(view.gtidSet) };
    return (
      this.#unbatched.log.isSubsetOf(executed) || executed.count() >= this.#unbatched.executed + UNBATCHED_TRANSACTIONS
    );
  }

  async #resumeBatches(): Promise<void> {
    const { admin, log, options, watch } = this.#context;
    this.#unbatched = null;
    await admin.runInBackground(askForBatches(options.security), STATEMENT_MS_MAX);
    log.info('mysqld is sent batches again');
    // The probes may otherwise keep the channel as it was before, and the receiver would be restarted once more.
    await watch.probeNow();
  }
}
