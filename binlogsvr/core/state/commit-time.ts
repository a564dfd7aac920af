// Keeps the time of the log's newest commit, by the clocks of the masters.

import { PhxError } from '../../../base/errors.ts';
import { CLOCK_SKEW_SECONDS_MAX } from '../../../base/timing.ts';
import { parseEventHeader, parseGtidEvent } from '../../../mysql/binlog/binlog-event.ts';

/** A binlog event begins with the time of its statement, in four bytes. A session can choose that time. */
export function timeOfFirstEvent([a = 0, b = 0, c = 0, d = 0]: Uint8Array): number {
  return a + 0x100 * (b + 0x100 * (c + 0x100 * d));
}

/**
 * Returns the later one of `before` and the second of a transaction's commit. So a master whose clock is behind does not
 * hide up to which time its predecessors have run the scheduled events.
 */
export function latestCommitTime(before: number, events: Uint8Array): number {
  const second = commitTimeOf(events) || timeOfFirstEvent(events);
  return before > second + CLOCK_SKEW_SECONDS_MAX ? second : Math.max(before, second);
}

/** Returns 0 if the events do not say. A standby's transaction also has the time of its source. */
function commitTimeOf(events: Uint8Array): number {
  try {
    const { originalCommitUs, immediateCommitUs } = parseGtidEvent(events.subarray(0, parseEventHeader(events).size));
    return Math.floor(Math.max(originalCommitUs, immediateCommitUs) / 1e6);
  } catch (error) {
    if (error instanceof PhxError) return 0;
    throw error;
  }
}
