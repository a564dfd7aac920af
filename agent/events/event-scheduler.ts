/**
 * Runs MySQL's event scheduler on the master, and passes it on to the next one (DESIGN.md, "Scheduled events"). An
 * event that falls due in between runs late if it is certain that no master has started it. Otherwise the journal
 * names it.
 */
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { keepsLatestCommit } from '../../base/latest-commit.ts';
import { type Row, sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { SCHEDULES_SQL } from '../../mysqld/objects/event-schedule.ts';
import { isLockError, type RunStatements, runnableEvents } from '../../mysqld/objects/event-states.ts';
import { type EventControl, openEpoch, type TaskContext } from '../shared/context.ts';
import { EarlierMasters, type Gap } from './event-gap.ts';
import { nameDoubtful, nameEvents } from './event-journal.ts';
import { isAbandoned } from './event-plan.ts';
import { EventSession } from './event-session.ts';
import { type Start, secondOf, startEvents, switchOn } from './event-start.ts';
import { readRecord, type SchedulerRecord, writeRecord } from './scheduler-record.ts';

const AGAIN_MS = 1_000;
const STOP_MS_MAX = 2_000;
const STATUS_MS_MAX = 2_000;
/** Events that are running get this long to finish, besides the time of the drain. */
const FINISH_MS_MAX = 100;
const POLL_MS = 5;
const IS_ON_SQL = "SELECT 1 FROM DUAL WHERE @@event_scheduler = 'ON'";
const WORKERS_SQL = "SELECT THREAD_ID FROM performance_schema.threads WHERE NAME = 'thread/sql/event_worker'";
const RUNNING_SQL = `SELECT DISTINCT OBJECT_SCHEMA AS s, OBJECT_NAME AS e
  FROM performance_schema.events_statements_current WHERE OBJECT_TYPE = 'EVENT'`;

export class EventScheduler implements EventControl {
  readonly #context: TaskContext;
  readonly #isHeld: () => boolean;
  readonly #earlier = new EarlierMasters();
  /** The epoch in which the scheduler runs with all events, or 0. */
  #startedIn = 0;
  #starting: Promise<void> | null = null;
  #notBefore = Number.NEGATIVE_INFINITY;
  /** This master's record, which counts here even if it could not be stored. */
  #record: SchedulerRecord | null = null;
  #failure: string | null = null;
  /** The last epoch in which the cluster was a standby. */
  #followedIn = 0;

  /** `isHeld` is true while a switchover drains this master, or the node is stopping. */
  constructor(context: TaskContext, isHeld: () => boolean) {
    this.#context = context;
    this.#isHeld = isHeld;
  }

  update(): void {
    const { clock, log, views } = this.#context;
    if (views.view !== null && !views.view.source) this.#earlier.saw(views.view, secondOf(clock));
    if (views.view?.source) this.#followedIn = views.view.epoch;
    const epoch = this.#epochToRunIn();
    if (epoch === 0 || epoch === this.#startedIn || this.#starting !== null || clock.now() < this.#notBefore) return;
    this.#starting = this.#start(epoch)
      .catch((error: unknown) => {
        if (this.#epochToRunIn() !== epoch) return;
        this.#notBefore = clock.now() + AGAIN_MS;
        const reason = reasonOf(error);
        if (reason !== this.#failure) log.event('scheduler', 'the scheduled events cannot be started yet', { reason });
        this.#failure = reason;
      })
      .finally(() => {
        this.#starting = null;
      });
  }

  replicatedUntil(second: number): void {
    this.#earlier.lastCommit = second;
  }

  async stop(): Promise<void> {
    const { admin, clock, log, watch } = this.#context;
    const run: RunStatements = (statements) => admin.work(statements, STOP_MS_MAX);
    await this.#starting;
    this.#startedIn = 0;
    let [, workers = []] = await run(['SET GLOBAL event_scheduler = OFF', WORKERS_SQL]);
    const end = clock.now() + FINISH_MS_MAX;
    if (watch.standby) return;
    await this.#recordStop(run).catch((error: unknown) => {
      log.warn('cannot record when the event scheduler stopped', { reason: reasonOf(error) });
    });
    while (workers.length > 0 && clock.now() < end) {
      await delay(clock, POLL_MS);
      [workers = []] = await run([WORKERS_SQL]);
    }
    if (workers.length > 0) nameEvents(log, 'running', (await run([RUNNING_SQL]))[0] ?? []);
  }

  /** In a standby cluster the events run on the source. */
  #epochToRunIn(): number {
    return this.#isHeld() || this.#context.watch.standby ? 0 : openEpoch(this.#context);
  }

  #runnable(rows: readonly Row[]): readonly Row[] {
    return runnableEvents(rows, this.#context.views.lastView?.disabledEvents ?? []);
  }

  /** Before log version 5, the last commit is known only if this mysqld has replicated it since its start. */
  async #gapBefore(epoch: number, record: SchedulerRecord | null): Promise<Gap> {
    const { clock, options, views } = this.#context;
    if (keepsLatestCommit(views.lastView ?? {}))
      this.#earlier.lastCommit = (await options.client.status(STATUS_MS_MAX)).lastCommitAt ?? 0;
    return this.#earlier.gapBefore(epoch, record, secondOf(clock));
  }

  async #start(epoch: number): Promise<void> {
    const context = this.#context;
    using session = await EventSession.open(context.admin);
    const requireMaster = (): void => {
      if (this.#epochToRunIn() !== epoch) throw new PhxError('CANCELLED', 'this node no longer runs the events');
    };
    const start: Start = { context, session, requireMaster };
    const [on = [], rows = []] = await session.run([IS_ON_SQL, SCHEDULES_SQL]);
    const found = await readRecord(session.run);
    // After a promotion, the record is that of the source's last master, whose epoch means nothing here.
    const stored = found !== null && epoch === this.#followedIn ? { ...found, epoch: epoch - 1 } : found;
    if (rows.length > 0 || stored !== null) await this.#continueFrom(start, epoch, stored, rows, on.length > 0);
    else {
      await switchOn(start);
      this.#record = { epoch, state: 'running', since: 0 };
    }
    this.#startedIn = epoch;
    this.#failure = null;
  }

  async #continueFrom(
    start: Start,
    epoch: number,
    stored: SchedulerRecord | null,
    rows: readonly Row[],
    isOn: boolean,
  ): Promise<void> {
    const { clock, log } = this.#context;
    const last = this.#record?.epoch === epoch ? this.#record : stored;
    if (isOn && (last?.epoch !== epoch || last.state === 'running')) {
      // The previous agent has started the scheduler.
      this.#record = last?.epoch === epoch ? last : { epoch, state: 'running', since: 0 };
      return await startEvents(start, secondOf(clock), true);
    }
    const { doubtAfter, runAfter } = await this.#gapBefore(epoch, last);
    const record = async (state: SchedulerRecord['state']): Promise<void> => {
      start.requireMaster();
      this.#record = { epoch, state, since: runAfter };
      if (stored?.epoch === epoch && stored.state === state && state === 'starting') return;
      await writeRecord(start.session.run, this.#record).catch((error: unknown) => {
        // While the stored record says 'stopped', the next master would repeat what runs here.
        if (sqlErrno(error) === null || isLockError(error) || stored?.state === 'stopped') throw error;
        log.warn('cannot record that the event scheduler runs', { reason: reasonOf(error) });
      });
    };
    const runnable = this.#runnable(rows);
    const abandoned = runnable.filter((row) => isAbandoned(row, runAfter));
    nameDoubtful(log, runnable, doubtAfter, runAfter);
    nameEvents(log, 'doubtful', abandoned);
    await record('starting');
    await startEvents(start, runAfter, isOn);
    await record('running');
  }

  /** A scheduler that is stopped may start a last event without noting that, so those without a note are only named. */
  async #recordStop(run: RunStatements): Promise<void> {
    const { clock, log, watch } = this.#context;
    const [epoch, now] = [watch.openedFor, secondOf(clock)];
    const [rows = []] = await run([SCHEDULES_SQL]);
    if (rows.length === 0) return;
    const last = this.#record?.epoch === epoch ? this.#record : await readRecord(run);
    const { doubtAfter, runAfter } = await this.#gapBefore(epoch, last);
    this.#record = { epoch, state: 'stopped', since: Math.max(now, runAfter) };
    nameDoubtful(log, this.#runnable(rows), doubtAfter, this.#record.since);
    await writeRecord(run, this.#record);
  }
}
