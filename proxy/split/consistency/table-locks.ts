// Tells the reads of a node's statement-aware port whether any of its sessions has locked tables for writing.

import { readSync, writeSync } from 'node:fs';
import { LOCK_COUNTER_BYTES, lockCountersAt, type SharedSlot } from './shared-writes.ts';

/**
 * Under LOCK TABLES … WRITE, each statement may commit by itself while MySQL makes the readers wait. The log does not show
 * the lock, so a replica shows the states in between. Reads therefore run on the master while such a lock exists.
 *
 * Each worker has a counter in the shared file. It is odd while a session of that worker holds table locks.
 */
export class TableLocks {
  /** What `poll` has returned last. */
  last: number | null = 0;
  readonly #slot: SharedSlot | null;
  readonly #counters: Uint32Array;
  #holders = 0;

  /** Without a slot, only the sessions of this worker count. */
  constructor(slot: SharedSlot | null) {
    this.#slot = slot;
    this.#counters = new Uint32Array(slot?.workers ?? 1);
    this.poll();
    // The locks of this worker's predecessor have ended with its connections.
    if (this.#counters[slot?.index ?? 0]! % 2 === 1) this.#count();
  }

  /** A session is about to lock tables. */
  take(): void {
    this.#holders += 1;
    if (this.#holders === 1) this.#count();
  }

  release(): void {
    this.#holders -= 1;
    if (this.#holders === 0) this.#count();
  }

  /** Returns null while tables are locked. Two calls return the same number only if none were locked in between. */
  poll(): number | null {
    const slot = this.#slot;
    if (slot !== null) readSync(slot.fd, this.#counters, 0, this.#counters.byteLength, lockCountersAt(slot.workers));
    let sum: number | null = 0;
    for (const counter of this.#counters) sum = sum === null || counter % 2 === 1 ? null : sum + counter;
    this.last = sum;
    return sum;
  }

  #count(): void {
    const slot = this.#slot;
    const index = slot?.index ?? 0;
    this.#counters[index]! += 1;
    if (slot === null) return;
    const at = index * LOCK_COUNTER_BYTES;
    writeSync(slot.fd, this.#counters, at, LOCK_COUNTER_BYTES, lockCountersAt(slot.workers) + at);
  }
}
