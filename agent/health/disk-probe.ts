// Checks that the data disk still takes synced writes.

import type { MonoMs } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import { atEveryBeat } from '../../base/heartbeat.ts';
import type { Clock } from '../../base/ports.ts';
import { AGENT_BEAT_MS, CALM_BEAT_MS } from '../../base/timing.ts';

/** The health check needs an answer within a second (health.ts), which leaves the disk 600 ms. */
const EVERY_MS = CALM_BEAT_MS;

/**
 * Writes and syncs a new block in the data directory, off the event loop. A stalled or full disk shows here before any
 * query notices. Only one write runs at a time, so a stalled disk blocks only one thread of the pool.
 */
export class DiskProbe {
  readonly #write: () => Promise<void>;
  readonly #written: () => Promise<number | null>;
  readonly #clock: Clock;
  #running = false;
  #begunAt = 0;
  #okAt: MonoMs;
  #error = '';
  /** The disk's write counter at the last check, and when it last grew. */
  #seen: number | null = null;
  #grewAt = Number.NEGATIVE_INFINITY;
  #hasCounter = false;
  #cancel: () => void = () => {};

  /** `written` returns a counter that grows with every write to the disk, or null if there is none. */
  constructor(write: () => Promise<void>, clock: Clock, written: () => Promise<number | null> = async () => null) {
    this.#write = write;
    this.#written = written;
    this.#clock = clock;
    this.#okAt = clock.now();
  }

  /** Starts a write, unless one is under way. */
  begin(): void {
    if (this.#running) return;
    this.#running = true;
    this.#begunAt = this.#clock.now();
    this.#write().then(
      () => {
        this.#okAt = this.#clock.now();
        this.#error = '';
        this.#running = false;
      },
      (error: unknown) => {
        this.#error = reasonOf(error);
        this.#running = false;
      },
    );
  }

  /** Starts probing periodically. The age of the last answer starts at zero for each new term as master. */
  restart(): void {
    this.#okAt = this.#clock.now();
    this.stop();
    this.begin();
    void this.#poll();
    const stopWrites = atEveryBeat(this.#clock, EVERY_MS, () => this.#repeat());
    const stopPolls = atEveryBeat(this.#clock, AGENT_BEAT_MS, () => {
      if (this.pendingMs > AGENT_BEAT_MS / 2) void this.#poll();
    });
    this.#cancel = () => {
      stopWrites();
      stopPolls();
    };
  }

  stop(): void {
    this.#cancel();
  }

  /** A write that has succeeded shows that the disk writes, so the counter is read only while one is late. */
  #repeat(): void {
    if (this.#running) return;
    if (this.#hasCounter && this.#error === '') this.#grewAt = this.#clock.now();
    this.#seen = null;
    this.begin();
  }

  async #poll(): Promise<void> {
    const now = await this.#written().catch(() => null);
    if (now !== null && this.#seen !== null && now > this.#seen) this.#grewAt = this.#clock.now();
    this.#seen = now;
    this.#hasCounter = now !== null;
  }

  /** The time since the disk was last seen writing anything; Infinity if it never was. */
  get writesAgeMs(): number {
    return this.#clock.now() - this.#grewAt;
  }

  /** How long the write that is under way has taken so far; 0 if there is none. */
  get pendingMs(): number {
    return this.#running ? this.#clock.now() - this.#begunAt : 0;
  }

  get okAgeMs(): number {
    return this.#clock.now() - this.#okAt;
  }

  /** The error of the last attempt; '' if it succeeded. */
  get error(): string {
    return this.#error;
  }
}
