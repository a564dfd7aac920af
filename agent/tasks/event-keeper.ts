/**
 * Carries the state of scheduled events, enabled or disabled, from one master to the next.
 *
 * A new master first gives each event the state that the replicated log has for it. From then on its MySQL is the
 * authority, and the log is corrected wherever it disagrees. That happens when MySQL disables an event whose schedule
 * has ended, which it does not log.
 */
import { countOf } from '../../base/text/wording.ts';
import { DISABLED_EVENTS_MAX } from '../../mysql/binlog/event-statement.ts';
import type { Query } from '../../mysqld/accounts/accounts.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import {
  EVENTS_SQL,
  type EventState,
  type RunStatements,
  setEventStates,
  statesToLog,
  statesToRestore,
} from '../../mysqld/objects/event-states.ts';
import { eventName, pausedEvents, RESUME_COMMAND } from '../../mysqld/objects/paused-events.ts';
import { openEpoch, type TaskContext } from '../shared/context.ts';

/** Each ALTER EVENT waits for its acknowledgement. */
const STATEMENT_MS_MAX = 5_000;
const NAMED_MAX = 5;
const AGAIN_MS = 1_000;
const COMPARE_EVERY_MS = 10_000;
/** This lock keeps other sessions' DDL out, and lets the holder's own through. It waits for DDL that has begun. */
const LOCK = [
  'SET SESSION lock_wait_timeout = 1',
  'LOCK INSTANCE FOR BACKUP',
  'SET SESSION lock_wait_timeout = DEFAULT',
];

type Choice = (rows: readonly Row[], disabled: readonly string[]) => readonly EventState[];

export class EventKeeper {
  readonly #context: TaskContext;
  /** The epoch in which the events have been given the states of the log. */
  #restoredIn = 0;
  #restoreDue = Number.NEGATIVE_INFINITY;
  #compareDue = Number.NEGATIVE_INFINITY;
  /** The disagreements that the last comparison tried to correct. */
  #corrected: ReadonlySet<string> = new Set();
  #paused: readonly string[] = [];

  constructor(context: TaskContext) {
    this.#context = context;
  }

  get warnings(): readonly string[] {
    if (openEpoch(this.#context) === 0) return [];
    const paused = this.#paused;
    const names = [...paused.slice(0, NAMED_MAX), ...(paused.length > NAMED_MAX ? ['…'] : [])].join(', ');
    return [
      isFull(this.#context.views.view?.disabledEvents ?? [])
        ? `The cluster remembers only ${DISABLED_EVENTS_MAX} disabled events, and the next master would enable older ones. Drop those that you do not need.`
        : '',
      paused.length > 0
        ? `the restore has paused ${countOf(paused.length, 'scheduled event')} (${names}); run ${RESUME_COMMAND}`
        : '',
    ].filter((warning) => warning !== '');
  }

  /** The work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const epoch = openEpoch(this.#context);
    const now = this.#context.clock.now();
    // In a standby cluster the events run on the source.
    if (epoch === 0 || this.#context.watch.standby) return null;
    if (epoch !== this.#restoredIn) return now >= this.#restoreDue ? () => this.#restore(epoch) : null;
    return now >= this.#compareDue ? () => this.#compare(epoch) : null;
  }

  async #restore(epoch: number): Promise<void> {
    const { clock, log } = this.#context;
    this.#restoreDue = clock.now() + AGAIN_MS;
    const events = await this.#alter(statesToRestore, epoch);
    this.#restoredIn = epoch;
    this.#compareDue = clock.now() + COMPARE_EVERY_MS;
    this.#corrected = new Set();
    if (events > 0) log.info('restored the states of events', { epoch, events });
    await this.#pollForPaused();
  }

  async #pollForPaused(): Promise<void> {
    const { admin, views } = this.#context;
    const query: Query = async (sql) => (await admin.runInBackground([sql], STATEMENT_MS_MAX))[0] ?? [];
    // Most clusters have no disabled event.
    this.#paused = (views.view?.disabledEvents ?? []).length === 0 ? [] : (await pausedEvents(query)).map(eventName);
  }

  /** A disagreement that outlasts its correction is left alone, so that no ALTER EVENT is repeated for ever. */
  async #compare(epoch: number): Promise<void> {
    this.#compareDue = this.#context.clock.now() + COMPARE_EVERY_MS;
    const keyOf = ({ name, state }: EventState): string => `${state} ${name}`;
    let found: readonly EventState[] = [];
    await this.#alter((rows, disabled) => {
      // In a full list, each correction would push another event out.
      found = isFull(disabled) ? [] : statesToLog(rows, disabled);
      return found.filter((event) => !this.#corrected.has(keyOf(event)));
    }, epoch);
    this.#corrected = new Set(found.map(keyOf));
    await this.#pollForPaused();
  }

  /**
   * Sets the states that `choose` asks for, and returns their number. A client's ALTER EVENT between our reading and
   * our own would be undone, so clients' DDL waits meanwhile. If a long DDL is under way, we go on without the lock.
   */
  async #alter(choose: Choice, epoch: number): Promise<number> {
    const { admin, log, views } = this.#context;
    let run: RunStatements = (statements) => admin.runInBackground(statements, STATEMENT_MS_MAX);
    const rows = async (): Promise<readonly Row[]> => (await run([EVENTS_SQL]))[0] ?? [];
    if (choose(await rows(), views.view?.disabledEvents ?? []).length === 0) return 0;
    const locker = admin.ownConnection?.();
    try {
      if (locker !== undefined && (await locker.run(LOCK, STATEMENT_MS_MAX).catch(() => null)) !== null) {
        run = (statements) => locker.run(statements, STATEMENT_MS_MAX);
      }
      // The log has applied whatever MySQL shows, so a view that is taken afterwards is not behind it.
      const events = choose(await rows(), (await views.refresh()).disabledEvents ?? []);
      const inThisEpoch = events.values().filter(() => openEpoch(this.#context) === epoch);
      await setEventStates(inThisEpoch, run, log);
      return events.length;
    } finally {
      locker?.destroy();
    }
  }
}

const isFull = (disabled: readonly string[]): boolean => disabled.length >= DISABLED_EVENTS_MAX;
