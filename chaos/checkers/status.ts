import { isWrite } from '../history/effect.ts';
import type { HistoryEvent, Operation, StatusEvent } from '../history/event.ts';
import { at } from './checker.ts';

// This file checks what the cluster said about itself against what its clients got. Its times are nanoseconds.

/** The status may need this long to notice that writes have stopped (docs/MONITORING.md). */
const NOTICE_NS = 4e9;
/** Once the cluster takes writes again, a client may need this long to connect and commit. */
const RETURN_NS = 2e9;

/**
 * An outage is a time without any acknowledged write. A poll counts only if it was both sent and answered well within
 * one, because nobody knows at which moment between the two its answer was true.
 *
 *     write ├── NOTICE_NS ──┤ no poll may say "healthy" ├── RETURN_NS ──┤ write
 *
 * No fault of a run damages data or writes past the log, so no alarm about data has a reason.
 */
export class StatusChecker {
  readonly #writes: number[] = [];
  readonly #healthy: StatusEvent[] = [];
  /** When each alarm was first seen. */
  readonly #alarms = new Map<string, number>();
  #end = Number.POSITIVE_INFINITY;
  #lastTime = 0;

  event(event: HistoryEvent): void {
    if (event.type === 'history') return;
    this.#lastTime = Math.max(this.#lastTime, event.time);
    if (event.type === 'end') this.#end = event.time;
    if (event.type === 'heartbeat') this.#writes.push(event.time);
    if (event.type !== 'status') return;
    if (event.severity === 'ok') this.#healthy.push(event);
    for (const alarm of event.alarms) if (!this.#alarms.has(alarm)) this.#alarms.set(alarm, event.time);
  }

  operation(operation: Operation): void {
    if (operation.outcome === 'ok' && isWrite(operation)) this.#writes.push(operation.noticed);
  }

  /** Returns what was untrue. */
  finish(): readonly string[] {
    const end = Math.min(this.#end, this.#lastTime);
    const times = [...this.#writes.filter((time) => time < end).sort((a, b) => a - b), end];
    const denials = times.slice(1).flatMap((to, i) => {
      const from = times[i] as number;
      if (to - from < NOTICE_NS + RETURN_NS) return [];
      const poll = this.#healthy.find(({ time, took }) => time - took >= from + NOTICE_NS && time <= to - RETURN_NS);
      if (poll === undefined) return [];
      return [
        `no write was acknowledged from ${at(from)} to ${at(to)}, but at ${at(poll.time)} the status said: ${poll.text}`,
      ];
    });
    const alarms = [...this.#alarms].map(
      ([alarm, time]) => `at ${at(time)} the status raised an alarm about data: ${alarm}`,
    );
    return [...denials, ...alarms];
  }
}
