// Tells the reads of a node's statement-aware port whether any of its sessions has locked tables for writing.

import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';

const COUNTER_BYTES = Uint32Array.BYTES_PER_ELEMENT;

/** Where a worker finds the shared file, and which of its counters is the worker's own. */
export type SharedSlot = Readonly<{ fd: number; index: number; workers: number }>;

/**
 * Creates the file that the workers of a node share, and returns its descriptor for them to inherit. The file has no
 * name, so nothing is left to clean up. It lives in memory, so a stalled disk cannot block a worker.
 */
export function createSharedFile(workers: number, folder = '/dev/shm'): number {
  const path = join(folder, `phxsql-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  try {
    unlinkSync(path);
    writeFileSync(fd, new Uint32Array(workers));
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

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
    if (slot !== null) readSync(slot.fd, this.#counters, 0, this.#counters.byteLength, 0);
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
    const at = index * COUNTER_BYTES;
    writeSync(slot.fd, this.#counters, at, COUNTER_BYTES, at);
  }
}

/** One session's part in the table locks of its node, as a holder and as a reader. */
export class SessionTableLocks {
  readonly #locks: TableLocks;
  #state: 'free' | 'holding' | 'closed' = 'free';
  /** What `poll` returned before the last read on a replica. */
  #atRead: number | null = 0;

  constructor(locks: TableLocks) {
    this.#locks = locks;
  }

  /** Keeps the node's reads on the master. It is called before a command that may lock tables for writing. */
  take(): void {
    if (this.#state !== 'free') return;
    this.#state = 'holding';
    this.#locks.take();
  }

  release(): void {
    if (this.#state !== 'holding') return;
    this.#state = 'free';
    this.#locks.release();
  }

  close(): void {
    this.release();
    this.#state = 'closed';
  }

  /** Called before a replica is chosen for a read. Returns false while a session of this node has locked tables. */
  beginRead(): boolean {
    this.#atRead = this.#locks.poll();
    return this.#atRead !== null;
  }

  /** Whether tables were locked since `beginRead`, so that the replica's snapshot may lie between two of those writes. */
  get lockedSinceRead(): boolean {
    return this.#atRead === null || this.#locks.poll() !== this.#atRead;
  }
}
