// This file decides which transactions a server must have executed before it may answer a read.

import type { LogPosition } from './log-position.ts';
import { type SharedSlot, TableLocks } from './table-locks.ts';
import { Watermark } from './watermark.ts';

/** The meanings of `[split] consistency`. */
export type Consistency = 'session' | 'global';

/**
 * Says which writes of other connections a read on a replica must see, according to `[split] consistency`. The floor is
 * what a server must have executed before it may run the read. There is one for each proxy worker.
 */
export interface ReadFloor {
  /** True if reads at the master must wait for the floor too, while others go to replicas. */
  readonly bindsMaster: boolean;
  /** The floor covers what was written under the locks that had ended at its last `poll`. */
  readonly tableLocks: TableLocks;
  /** Returns the floor for a read that has already arrived, or null if only `fetch` can tell. */
  current(): Watermark | null;
  /** Returns the floor for a read that has already arrived, or null if no majority answers. */
  fetch(): Promise<Watermark | null>;
  /** Returns a position that covers whatever any replica has shown so far, or null if no majority answers. */
  logEnd(): Promise<Watermark | null>;
}

/** This floor promises nothing about what a read sees of other connections, or after its replica was lost. */
export const noFloor = (): ReadFloor => ({
  bindsMaster: false,
  tableLocks: new TableLocks(null),
  current: () => Watermark.NONE,
  fetch: () => Promise.resolve(Watermark.NONE),
  logEnd: () => Promise.resolve(Watermark.NONE),
});

/** Without a `slot`, only the table locks of this worker's sessions count. */
export function readFloorFor(consistency: Consistency, position: LogPosition, slot: SharedSlot | null): ReadFloor {
  const tableLocks = new TableLocks(slot);
  if (consistency === 'session') return new SessionFloor(position, tableLocks);
  // The end of the log covers every write that any client has been told of or has read. A replica may show a
  // transaction while the master still waits for its acknowledgement, so linearizable reads wait at the master too.
  const logEnd = (): Promise<Watermark | null> => position.fetch();
  return { bindsMaster: true, tableLocks, current: () => null, fetch: logEnd, logEnd };
}

/** With `session`, the only writes of other connections that count are those under table locks. */
class SessionFloor implements ReadFloor {
  readonly bindsMaster = false;
  readonly tableLocks: TableLocks;
  readonly #position: LogPosition;
  #floor = Watermark.NONE;
  /** The floor covers what was written until the table locks had this count. */
  #covered = 0;

  constructor(position: LogPosition, tableLocks: TableLocks) {
    this.#position = position;
    this.tableLocks = tableLocks;
  }

  current(): Watermark | null {
    return this.tableLocks.last === this.#covered ? this.#floor : null;
  }

  async fetch(): Promise<Watermark | null> {
    const { last } = this.tableLocks;
    if (last === this.#covered) return this.#floor;
    const end = await this.#position.fetch();
    if (end === null) return null;
    this.#floor = this.#floor.with(end);
    this.#covered = last ?? this.#covered;
    return this.#floor;
  }

  logEnd(): Promise<Watermark | null> {
    return this.#position.fetch();
  }
}
