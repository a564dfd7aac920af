// Names in the node's journal the scheduled events that a change of master has affected.

import type { Logger } from '../../base/ports.ts';
import { timeText } from '../../base/text/wording.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { firstOwedAfter, isRecurring } from '../../mysqld/objects/event-schedule.ts';
import { eventName } from '../../mysqld/objects/paused-events.ts';

const NAMES_PER_ENTRY = 25;

const MESSAGES = {
  late: 'these scheduled events were due while the scheduler was stopped, and each runs once now',
  doubtful: 'these scheduled events may not have run or finished, and the cluster does not repeat them',
  running: 'these scheduled events are still running, and the switchover ends those that outlast its drain',
} as const;

export function nameEvents(
  log: Logger,
  outcome: keyof typeof MESSAGES,
  rows: readonly Row[],
  dueOf?: (row: Row) => number,
): void {
  const sorted = dueOf === undefined ? rows : rows.toSorted((a, b) => dueOf(a) - dueOf(b));
  for (let i = 0; i < sorted.length; i += NAMES_PER_ENTRY) {
    const part = sorted.slice(i, i + NAMES_PER_ENTRY);
    const due = dueOf === undefined ? {} : { dueFrom: timeText(Math.min(...part.map(dueOf)) * 1000) };
    log.event('scheduler', MESSAGES[outcome], { outcome, ...due, events: part.map(eventName) });
  }
}

/**
 * Names the events that were due in a period and that this server has not started. A one-time event that is not
 * preserved is left out, because the master that disables it names it (`isAbandoned`).
 */
export function nameDoubtful(log: Logger, rows: readonly Row[], after: number | null, until: number): void {
  const events = rows.filter((row) => isRecurring(row) || Number(row['preserved']) === 1);
  if (after !== null) {
    const dueOf = (row: Row): number => firstOwedAfter(row, after);
    const owed = events.filter((row) => dueOf(row) <= until);
    nameEvents(log, 'doubtful', owed, dueOf);
  } else if (events.length > 0) {
    const message =
      'this node did not see the last scheduler stop, so it cannot name the scheduled events that were missed';
    log.event('scheduler', message, { outcome: 'unknown', until: timeText(until * 1000) });
  }
}
