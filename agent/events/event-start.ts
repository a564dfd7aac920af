// Starts the master's event scheduler, and enables the events so that they continue where the last scheduler stopped.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import { timeText } from '../../base/text/wording.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { firstOwedAfter, SCHEDULES_SQL } from '../../mysqld/objects/event-schedule.ts';
import { nameOf, setEventStates } from '../../mysqld/objects/event-states.ts';
import type { TaskContext } from '../shared/context.ts';
import { nameDoubtful, nameEvents } from './event-journal.ts';
import { canMakeUp, isPassedOver, overdueStates, stepsOf } from './event-plan.ts';
import { type EventSession, STATEMENT_MS_MAX } from './event-session.ts';

/** The lock against DDL also holds up the scheduler, so the events are enabled in rounds with a pause between them. */
const ROUND_MS = 500;
const PAUSE_MS = 100;
const POLL_MS = 20;
/** A shorter wait for the clock is not worth an entry in the journal. */
const QUIET_WAIT_SECONDS = 5;
const IS_WAITING_SQL = `SELECT 1 FROM performance_schema.threads
  WHERE NAME = 'thread/sql/event_scheduler' AND PROCESSLIST_STATE IN ('Waiting on empty queue', 'Waiting for next activation')`;

export const secondOf = (clock: Clock): number => Math.floor(clock.wall() / 1000);

/** `requireMaster` throws once the events must not run here any more. */
export type Start = Readonly<{ context: TaskContext; session: EventSession; requireMaster: () => void }>;

export async function switchOn({ session, requireMaster }: Start): Promise<void> {
  requireMaster();
  await session.run(['SET GLOBAL event_scheduler = ON']);
  try {
    requireMaster();
  } catch (error) {
    // A demotion may have overtaken the statement.
    await session.run(['SET GLOBAL event_scheduler = OFF']);
    throw error;
  }
}

/** Has all events run that are due after `runAfter`. `isOn` says that an interrupted attempt has started the scheduler. */
export async function startEvents(start: Start, runAfter: number, isOn: boolean): Promise<void> {
  const { clock, log } = start.context;
  const began = secondOf(clock);
  const passedOver = isOn ? (await schedules(start)).filter(isPassedOver) : [];
  const madeUp = isOn ? [] : await startScheduler(start, runAfter);
  const done = new Set<string>();
  const round = (): Promise<number> => alterSome(start, runAfter, new Set(madeUp.map(nameOf)), done);
  // The last round finds nothing to do, not even an event that a client has renamed meanwhile.
  while ((await start.session.withoutOtherDdl(round)) > 0) await delay(clock, PAUSE_MS);
  nameDoubtful(log, passedOver, runAfter, began - 1);
  if (done.size > 0) log.info('restored the states of events', { events: done.size });
}

async function schedules({ session }: Start): Promise<readonly Row[]> {
  return (await session.run([SCHEDULES_SQL]))[0] ?? [];
}

/** Returns the events that were enabled already, and whose missed run has to be scheduled again. */
async function startScheduler(start: Start, runAfter: number): Promise<readonly Row[]> {
  const { clock, log } = start.context;
  const { run } = start.session;
  if (runAfter > secondOf(clock) + QUIET_WAIT_SECONDS) {
    const message = "the scheduled events wait, because an earlier master's clock was ahead of this node's";
    log.event('scheduler', message, { outcome: 'waiting', until: timeText(runAfter * 1000) });
  }
  // The last scheduler has dealt with all of that second. The wait is limited, because the clock may be set back.
  const waitUntil = clock.now() + (runAfter + 2) * 1000 - clock.wall();
  while (secondOf(clock) <= runAfter && clock.now() < waitUntil) {
    start.requireMaster();
    await delay(clock, POLL_MS);
  }
  const rows = await schedules(start);
  await setEventStates(overdueStates(rows, runAfter), run, log);
  const offAt = secondOf(clock);
  await switchOn(start);
  const onAt = secondOf(clock);
  // The scheduler's thread first computes all times anew, which would undo a run that was scheduled in the past.
  const end = clock.now() + STATEMENT_MS_MAX;
  while ((await run([IS_WAITING_SQL]))[0]?.length === 0 && clock.now() < end) {
    start.requireMaster();
    await delay(clock, POLL_MS);
  }
  // MySQL itself runs an event whose STARTS is the present second.
  const passedOver = rows.filter((row) => isPassedOver(row) && Number(row['starts']) < onAt);
  const lost = passedOver.filter((row) => !canMakeUp(row, runAfter, offAt));
  nameDoubtful(log, lost, runAfter, onAt);
  return passedOver.filter((row) => canMakeUp(row, runAfter, offAt));
}

/** Alters the most urgent events that are not `done`, and returns how many were left before. */
async function alterSome(
  start: Start,
  runAfter: number,
  madeUp: ReadonlySet<string>,
  done: Set<string>,
): Promise<number> {
  const { clock, log, views } = start.context;
  start.requireMaster();
  const rows = (await schedules(start)).filter((row) => !done.has(nameOf(row)));
  // The log has applied whatever MySQL shows, so a view that is taken afterwards is not behind it.
  const steps = stepsOf(rows, (await views.refresh()).disabledEvents, runAfter, madeUp);
  const end = clock.now() + ROUND_MS;
  const late: Row[] = [];
  try {
    for (const { row, change, due } of steps) {
      start.requireMaster();
      const changed = await setEventStates([change], start.session.run, log);
      done.add(change.name);
      if (changed > 0 && due > runAfter && due < secondOf(clock)) late.push(row);
      if (clock.now() >= end) break;
    }
  } finally {
    const dueOf = (row: Row): number => Math.min(firstOwedAfter(row, runAfter), secondOf(clock));
    nameEvents(log, 'late', late, dueOf);
  }
  return steps.length;
}
