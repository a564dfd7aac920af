// This file closes a client's connection without losing the last packet that was sent to it.

import type { Clock } from '../../base/ports.ts';
import type { Wire, WireOwner } from './wire.ts';

/** How long a client may take to read what is queued for it, and to stop sending. */
const FLUSH_MS = 30_000;
/** How long a silent client has to close its side after the kernel has taken our last byte. */
const LINGER_MS = 1000;

/**
 * Ends a client's connection gracefully. It sends what is queued, closes our direction, and then reads and drops what
 * the client still sends. Unread bytes would turn our close into a reset, and the client might never see the last
 * packet.
 *
 *   flushing ──kernel has all──► lingering ──it closed, or was silent for LINGER_MS──► over
 *      └───────────────FLUSH_MS in all────────────┴────────────────────────────────────▲
 */
export class LingeringClose implements WireOwner {
  readonly #wire: Wire;
  readonly #clock: Clock;
  readonly #over: () => void;
  #heard = false;
  #done = false;
  #cancelFlush: () => void;
  #cancelLinger: () => void = () => {};

  /** `last` is sent after what is queued. `over` is called once the wire is destroyed. */
  constructor(wire: Wire, clock: Clock, last: Buffer | null, over: () => void) {
    this.#wire = wire;
    this.#clock = clock;
    this.#over = over;
    this.#cancelFlush = clock.after(FLUSH_MS, () => this.end());
    wire.owner = this;
    if (last !== null) wire.write(last);
    wire.resume();
    wire.end(() => this.#linger());
  }

  onBytes(): void {
    this.#heard = true;
  }

  onReadEnd(_wire: Wire, reason: string): void {
    // A client that has only closed its side still gets what is queued. A lost connection cannot.
    if (reason !== '' || !this.#wire.queued) this.end();
  }

  onDrained(): void {}

  /** Closes the connection at once. */
  end(): void {
    if (this.#done) return;
    this.#done = true;
    this.#cancelFlush();
    this.#cancelLinger();
    this.#wire.destroy();
    this.#over();
  }

  #linger(): void {
    if (this.#done) return;
    if (this.#wire.readEnded) {
      this.end();
      return;
    }
    this.#heard = false;
    this.#cancelLinger = this.#clock.after(LINGER_MS, () => {
      if (this.#heard) this.#linger();
      else this.end();
    });
  }
}
