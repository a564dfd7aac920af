// Works out how far a standby may be behind its source. An idle applier alone does not show that it is current.

import type { Clock } from '../../base/ports.ts';
import type { SourceChannel } from '../mysqld/source-channel.ts';

/** An idle source sends a heartbeat every second, so a longer silence than this counts as lag. */
const HEARTBEAT_LATE_MS = 2_500;
/** After this long, the standby no longer counts as following. */
const SILENT_MS = 5_000;

type Polled = Pick<SourceChannel, 'receiver' | 'applier' | 'heardAt' | 'lagMs' | 'receiverLagMs'>;

/** Only changes of mysqld's wall-clock times count as messages, so a step of the clock does not look like a silence. */
export class SourceLag {
  readonly #clock: Clock;
  #last: Polled | null = null;
  #heardAt = Number.NEGATIVE_INFINITY;
  #connectedAt = Number.NEGATIVE_INFINITY;
  /** The standby has what the source had committed by this time. A new master counts from its first poll. */
  #currentAt: number | null = null;
  /** The lag at the last poll, or null if the channel did not show it. */
  #measuredMs: number | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The channel was started, and the source gets time for its first message. */
  connected(): void {
    this.#connectedAt = this.#clock.now();
  }

  polled(channel: Polled | null): void {
    const now = this.#clock.now();
    const before = this.#last;
    this.#last = channel;
    // A node that was master before finds no channel at the start of its next term.
    if (this.#currentAt === null || (channel === null && before !== null)) this.#currentAt = now;
    this.#measuredMs = null;
    if (channel === null) return;
    if (channel.heardAt !== 0 && channel.heardAt !== before?.heardAt) this.#heardAt = now;
    // An applier that is retried runs for a moment before it fails again.
    const works = channel.receiver === 'ON' && channel.applier && before?.applier === true;
    if (!works || now - this.#heardAt > HEARTBEAT_LATE_MS) return;
    this.#measuredMs = Math.max(channel.lagMs, channel.receiverLagMs);
    this.#currentAt = Math.min(now - channel.lagMs, this.#heardAt - channel.receiverLagMs);
  }

  get isSilent(): boolean {
    return this.#clock.now() - Math.max(this.#heardAt, this.#connectedAt) > SILENT_MS;
  }

  get behindMs(): number {
    const now = this.#clock.now();
    if (this.#measuredMs !== null && now - this.#heardAt <= HEARTBEAT_LATE_MS) return this.#measuredMs;
    return Math.round(now - (this.#currentAt ?? now));
  }
}
