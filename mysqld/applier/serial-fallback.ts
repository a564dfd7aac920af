/**
 * Restarts an applier with one worker when its workers wait for each other (worker-waits.ts), and later with all of them
 * again. One worker has nobody to wait for, so this also gets past the other conflicts in a backlog. Replicas, standbys
 * and restores share this rule. An applier is also restarted after a change of settings, which its workers have copied.
 */
import type { Clock, Logger } from '../../base/ports.ts';
import { ONE_WORKER_TEXT } from '../../base/text/applier-text.ts';
import type { Query } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';
import { endWorkers } from './end-workers.ts';
import { countExecuted } from './executed-count.ts';
import { type Progress, SerialPace } from './serial-pace.ts';
import { type ApplierWorker, firstOf, isDeadlocked, readLockWaits, readWorkers } from './worker-waits.ts';

/** An applier whose next transaction is younger than this is moving. */
const MOVING_MS = 100;
/** A transaction that is older than this is rolled back only to end a deadlock. */
const LONG_TRANSACTION_MS = 3_000;

type Settings = Readonly<{ workers: number; retries: string }>;

/** Victims do not sleep while the applier stops. One that used up its retries would end out of turn (end-workers.ts). */
const WHILE_RESTARTING: Settings = { workers: 1, retries: '1000000' };
const SETTINGS_SQL =
  'SELECT @@replica_parallel_workers AS workers, CAST(@@replica_transaction_retries AS CHAR) AS retries';
const settingsSql = ({ workers, retries }: Settings): string =>
  `SET GLOBAL replica_parallel_workers = ${workers}, GLOBAL replica_transaction_retries = ${retries}`;

type Finding = Readonly<{ is: 'deadlocked' | 'sleeping' | 'serial'; gtid: string; workers: readonly ApplierWorker[] }>;

const isSame = (a: Finding, b: Finding | null): boolean => a.is === b?.is && a.gtid === b.gtid;

export class SerialFallback {
  readonly #channel: string;
  readonly #clock: Clock;
  readonly #log: Pick<Logger, 'event' | 'info'>;
  readonly #pace = new SerialPace();
  #workers: readonly ApplierWorker[] = [];
  #seen: Finding | null = null;
  #due: Finding | null = null;
  /** When the applier gets all its workers back, or null if it has them. */
  #serialUntil: number | null = null;
  /** The usual settings, for as long as they have not been put back. */
  #replaced: Settings | null = null;

  #settings: string | null = null;
  #isOutdated = false;

  /** `channel` must be the only one that runs on its mysqld. */
  constructor(channel: string, clock: Clock, log: Pick<Logger, 'event' | 'info'>) {
    this.#channel = `FOR CHANNEL ${sqlText(channel)}`;
    this.#clock = clock;
    this.#log = log;
  }

  /** The workers at the last poll. */
  get workers(): readonly ApplierWorker[] {
    return this.#workers;
  }

  get isSerial(): boolean {
    return this.#serialUntil !== null;
  }

  /** The time with one worker is over, so look() is needed even if the applier does not lag. */
  get isOverdue(): boolean {
    return this.#serialUntil !== null && this.#clock.now() >= this.#serialUntil;
  }

  /** Takes a text that changes with the settings, and returns whether the workers still have earlier ones. */
  isOutdatedFor(settings: string): boolean {
    this.#isOutdated ||= settings !== (this.#settings ?? settings);
    this.#settings = settings;
    return this.#isOutdated;
  }

  /** With how many workers restart() would start the applier, or null if it has nothing to do. */
  get wants(): 'one' | 'all' | null {
    return this.#due && (this.#due.is === 'serial' ? 'all' : 'one');
  }

  /** Is called a few times a second. It changes nothing in mysqld. */
  async poll(query: Query): Promise<void> {
    const [before, found] = [this.#seen, await this.#find(query)];
    this.#seen = found;
    if (found === null) return;
    if (found.is === 'sleeping') {
      // MySQL has ended this deadlock itself, so only a series of them is worth a restart.
      if (!isSame(found, before) && this.#pace.conflict(await this.#progress(query))) this.#due = found;
    } else if (found.is === 'serial' || isSame(found, before)) {
      // A deadlock has to be seen twice, because MySQL's tables are no snapshot.
      this.#due = found;
    }
  }

  /**
   * Restarts the applier if look() has found a reason that still holds. Nothing else may stop or start the applier
   * meanwhile. If this fails, the applier may stay stopped, and the caller starts it as after any other error.
   */
  async restart(query: Query): Promise<void> {
    const due = this.#due;
    this.#due = null;
    if (due === null) return;
    await (due.is === 'serial' ? this.#useAllWorkers(query) : this.#useOneWorker(due, query));
    this.#seen = null;
  }

  async #find(query: Query): Promise<Finding | null> {
    const workers = await readWorkers(query, this.#workers);
    this.#workers = workers;
    const first = firstOf(workers);
    const finding = (is: Finding['is']): Finding => ({ is, gtid: first?.gtid ?? '', workers });
    const isRunning = workers.length > 0 && workers.every((worker) => worker.isRunning);
    const isMoving = isRunning && (first?.ageMs ?? 0) < MOVING_MS;
    if (this.#isOutdated && isMoving) return finding('serial');
    if (isRunning && workers.length === 1) {
      // STOP REPLICA would wait for a long transaction. An agent that has just started gives the workers back at once.
      const mayReturn = isMoving && (this.isOverdue || !this.isSerial);
      return mayReturn && (await this.#usualSettings(query)).workers > 1 ? finding('serial') : null;
    }
    // Something else has restarted the applier.
    if (isRunning && this.isOverdue) this.#serialUntil = null;
    if (first?.sleeps) return workers.every(({ ageMs }) => ageMs < LONG_TRANSACTION_MS) ? finding('sleeping') : null;
    if (isMoving || workers.length === 0) return null;
    return isDeadlocked(workers, await readLockWaits(query)) ? finding('deadlocked') : null;
  }

  async #useOneWorker(due: Finding, query: Query): Promise<void> {
    if (due.is === 'deadlocked') this.#pace.conflict(await this.#progress(query));
    this.#replaced = await this.#usualSettings(query);
    await query(settingsSql(WHILE_RESTARTING));
    const found = await this.#find(query);
    if (found === null || !isSame(found, due)) return await this.#putSettingsBack(query);
    const { serialMs } = this.#pace;
    this.#log.event('applier', ONE_WORKER_TEXT, { gtid: due.gtid, workers: due.is, forMs: serialMs });
    this.#serialUntil = this.#clock.now() + serialMs;
    await endWorkers(found.workers, query, this.#clock);
    await this.#stopAndStart(query);
    this.#serialUntil = this.#clock.now() + serialMs;
    await this.#putSettingsBack(query);
  }

  async #useAllWorkers(query: Query): Promise<void> {
    const found = await this.#find(query);
    if (found?.is !== 'serial') return;
    if (found.workers.length === 1) this.#pace.returned(await this.#progress(query), found.gtid === '');
    await this.#putSettingsBack(query);
    await this.#stopAndStart(query);
    this.#serialUntil = null;
    this.#log.info(this.#isOutdated ? 'the applier has the new settings' : 'the applier has all its workers again');
    this.#isOutdated = false;
  }

  async #stopAndStart(query: Query): Promise<void> {
    await query(`STOP REPLICA SQL_THREAD ${this.#channel}`);
    await query(`START REPLICA SQL_THREAD ${this.#channel}`);
  }

  /** An applier reads the number of workers only at its start. It is put back early, so that the next agent finds it. */
  async #putSettingsBack(query: Query): Promise<void> {
    if (this.#replaced !== null) await query(settingsSql(this.#replaced));
    this.#replaced = null;
  }

  async #usualSettings(query: Query): Promise<Settings> {
    const [row] = await query(SETTINGS_SQL);
    return this.#replaced ?? { workers: Number(row?.['workers']), retries: String(row?.['retries']) };
  }

  async #progress(query: Query): Promise<Progress> {
    const executed = await countExecuted(query);
    return { at: this.#clock.now(), executed };
  }
}
