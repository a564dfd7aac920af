// Decides which ALTER EVENT statements a master runs when it starts its scheduler, and in which order.

import type { Row } from '../../mysqld/mysqld-admin.ts';
import { dueAfter, firstOwedAfter, isRecurring, timestampFor } from '../../mysqld/objects/event-schedule.ts';
import { type EventState, nameOf, statesToRestore } from '../../mysqld/objects/event-states.ts';

/** A run is not made up for if it could coincide with the next regular one. */
const NEXT_RUN_SECONDS_MIN = 10;

/** `due` is the run that the statement schedules, or Infinity. */
export type Step = Readonly<{ row: Row; change: EventState; due: number }>;

/**
 * MySQL disables an event when it starts its last run, and does not log that. If an event without a further run is
 * enabled, MySQL runs it at once, even a recurring one.
 */
function isPast(row: Row, runAfter: number): boolean {
  if (isRecurring(row)) return !Number.isFinite(dueAfter(row, timestampFor(row, runAfter)));
  return Number(row['starts']) <= runAfter;
}

const isOwnAndEnabled = (row: Row): boolean => row['status'] === 'ENABLED' && Number(row['own']) === 1;

/** MySQL drops such a one-time event when it ends. So it has not ended, but another master may have begun it. */
export const isAbandoned = (row: Row, runAfter: number): boolean =>
  !isRecurring(row) && Number(row['preserved']) === 0 && !isOwnAndEnabled(row) && isPast(row, runAfter);

/** A copy of another master's data may have such an event still enabled, and its scheduler would run it again. */
export const overdueStates = (rows: readonly Row[], runAfter: number): readonly EventState[] =>
  rows
    .filter((row) => row['status'] === 'ENABLED' && !isOwnAndEnabled(row) && isPast(row, runAfter))
    .map((row) => ({ name: nameOf(row), was: /^ENABLE$/, state: 'DISABLE' }));

/** A scheduler that starts passes over the runs that these events have missed. */
export const isPassedOver = (row: Row): boolean => row['status'] === 'ENABLED' && isRecurring(row);

/** Says whether the missed run of such an event is scheduled again. The scheduler was still off at `offAt`. */
export function canMakeUp(row: Row, runAfter: number, offAt: number): boolean {
  const isMissed = firstOwedAfter(row, runAfter) <= offAt && Number(row['starts']) < offAt;
  const next = dueAfter(row, offAt);
  // The scheduler drops or disables an event that has no further run.
  return isMissed && Number.isFinite(next) && next >= offAt + NEXT_RUN_SECONDS_MIN;
}

/** Returns the statements with the most urgent first. `madeUp` names the events that `canMakeUp` has chosen. */
export function stepsOf(
  rows: readonly Row[],
  disabled: readonly string[],
  runAfter: number,
  madeUp: ReadonlySet<string>,
): readonly Step[] {
  const judged = rows.map((row) => ({ ...row, past: Number(isPast(row, runAfter)) }));
  const changes = new Map(statesToRestore(judged, disabled).map((change) => [change.name, change]));
  for (const name of madeUp) if (!changes.has(name)) changes.set(name, { name, was: /^ENABLE$/, state: 'ENABLE' });
  return rows
    .flatMap((row): readonly Step[] => {
      const change = changes.get(nameOf(row));
      if (change === undefined) return [];
      if (change.state === 'DISABLE') return [{ row, change, due: Number.POSITIVE_INFINITY }];
      const due = isRecurring(row) ? firstOwedAfter(row, runAfter) : Number(row['starts']);
      return [{ row, change: { ...change, timestamp: timestampFor(row, runAfter) }, due }];
    })
    .sort((a, b) => a.due - b.due || 0);
}
