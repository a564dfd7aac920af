/**
 * Carries the state of scheduled events, enabled or disabled, from one master to the next.
 *
 * A new master first gives each event the state that the replicated log has for it. From then on its MySQL is the
 * authority, and the log is corrected wherever it disagrees. That happens when MySQL disables an event whose schedule
 * has ended, which it does not log, or when a statement spelled a name in another case or character set.
 */
import { PhxError, reasonOf } from '../../base/errors.ts';
import { DISABLED_EVENTS_MAX } from '../../mysql/binlog/event-statement.ts';
import { openEpoch, type TaskContext } from '../context.ts';
import {
  EVENTS_SQL,
  type EventState,
  eventStatements,
  RESET_SESSION,
  showEvent,
  statesToLog,
  statesToRestore,
} from './event-states.ts';

/** Each ALTER EVENT waits for its acknowledgement. */
const STATEMENT_MS_MAX = 5_000;
const AGAIN_MS = 1_000;
const COMPARE_EVERY_MS = 10_000;

export class EventKeeper {
  readonly #context: TaskContext;
  /** The epoch in which the events have been given the states of the log. */
  #restoredIn = 0;
  #restoreDue = Number.NEGATIVE_INFINITY;
  #compareDue = Number.NEGATIVE_INFINITY;
  /** In how many comparisons in a row the log has had the wrong state of an event. */
  #disagreements = new Map<string, number>();

  constructor(context: TaskContext) {
    this.#context = context;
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
    const { admin, clock, log, views } = this.#context;
    this.#restoreDue = clock.now() + AGAIN_MS;
    const [rows = []] = await admin.runInBackground([EVENTS_SQL], STATEMENT_MS_MAX);
    const events = statesToRestore(rows, views.view?.disabledEvents ?? []);
    await this.#alter(events, epoch);
    this.#restoredIn = epoch;
    this.#compareDue = clock.now() + COMPARE_EVERY_MS;
    this.#disagreements.clear();
    if (events.length > 0) log.info('restored the states of events', { epoch, events: events.length });
  }

  /**
   * The view of the log may lag behind MySQL, so a disagreement has to show twice. It is corrected only then, and not
   * again, so that an ALTER EVENT that MySQL refuses is not repeated for ever.
   */
  async #compare(epoch: number): Promise<void> {
    const { admin, clock, views } = this.#context;
    this.#compareDue = clock.now() + COMPARE_EVERY_MS;
    const [rows = []] = await admin.runInBackground([EVENTS_SQL], STATEMENT_MS_MAX);
    const disabled = views.view?.disabledEvents ?? [];
    // In a full list, each correction would push another event out.
    const events = disabled.length >= DISABLED_EVENTS_MAX ? [] : statesToLog(rows, disabled);
    const keyOf = ({ name, state }: EventState): string => `${state} ${name}`;
    const counts = new Map(events.map(keyOf).map((key) => [key, (this.#disagreements.get(key) ?? 0) + 1]));
    if ([...counts.values()].includes(1)) this.#compareDue = clock.now() + AGAIN_MS;
    const confirmed = events.filter((event) => counts.get(keyOf(event)) === 2);
    await this.#alter(confirmed, epoch);
    this.#disagreements = counts;
  }

  async #alter(events: readonly EventState[], epoch: number): Promise<void> {
    const { admin, log } = this.#context;
    for (const event of events) {
      if (openEpoch(this.#context) !== epoch) break;
      try {
        const shown = (await admin.runInBackground(showEvent(event), STATEMENT_MS_MAX)).at(-1)?.[0];
        const statements = eventStatements(event, shown);
        if (statements.length > 0) await admin.runInBackground(statements, STATEMENT_MS_MAX);
      } catch (error) {
        // A timeout or a lost connection is tried again. What MySQL refuses, for a missing definer say, is not.
        if (error instanceof PhxError) throw error;
        log.warn('cannot set the state of an event', { event: event.name, reason: reasonOf(error) });
      }
    }
    if (events.length > 0) await admin.runInBackground(RESET_SESSION, STATEMENT_MS_MAX);
  }
}
