// This file finds the current end of the log, for reads that must see all earlier writes.

import type { Clock } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { Watermark } from './watermark.ts';

/** The supervisor gives up on a barrier well before this, so the timeout only matters when a message is lost. */
const RESPONSE_MS_MAX = 10_000;

type Request = PromiseWithResolvers<Watermark | null>;

/**
 * Finds out for one proxy worker where the log ends. The supervisor passes a quorum barrier and returns the log's GTID
 * set, which then holds every transaction that any server had committed when the request was sent.
 *
 * One request is in flight at a time. All reads that arrive meanwhile share the next one.
 */
export class LogPosition {
  readonly #clock: Clock;
  readonly #send: (ticket: number) => void;
  #ticket = 0;
  #running: Request | null = null;
  #next: Request | null = null;
  #cancelTimeout: () => void = () => {};

  /** `send` passes a request to the supervisor, whose response comes back through `answered`. */
  constructor(clock: Clock, send: (ticket: number) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Returns the end of the log at some moment after this call, or null if no majority answers. */
  fetch(): Promise<Watermark | null> {
    if (this.#running !== null && !ruleHolds('log-position-is-asked-after')) return this.#running.promise;
    if (this.#next === null) {
      this.#next = Promise.withResolvers();
      // Waiting for the end of this turn of the event loop lets the reads that arrived together share a request.
      if (this.#running === null) this.#clock.soon(() => this.#start());
    }
    return this.#next.promise;
  }

  answered(ticket: number, gtidSet: string | null): void {
    if (ticket !== this.#ticket || this.#running === null) return;
    this.#cancelTimeout();
    this.#running.resolve(gtidSet === null ? null : Watermark.of(gtidSet));
    this.#running = null;
    this.#start();
  }

  close(): void {
    this.#cancelTimeout();
    for (const request of [this.#running, this.#next]) request?.resolve(null);
    this.#running = null;
    this.#next = null;
  }

  #start(): void {
    if (this.#running !== null || this.#next === null) return;
    this.#running = this.#next;
    this.#next = null;
    this.#ticket += 1;
    const ticket = this.#ticket;
    this.#cancelTimeout = this.#clock.after(RESPONSE_MS_MAX, () => this.answered(ticket, null));
    this.#send(ticket);
  }
}
