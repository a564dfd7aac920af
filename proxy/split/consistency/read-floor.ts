// This file decides which transactions a server must have executed before it may answer a read.

import { ruleHolds } from '../../../base/rules.ts';
import type { LogPosition } from './log-position.ts';
import { type SharedSlot, SharedWrites } from './shared-writes.ts';
import { TableLocks } from './table-locks.ts';
import { Watermark } from './watermark.ts';

/** The values of `[split] consistency`. */
export type Consistency = 'session' | 'node' | 'global';

/**
 * Says which writes of other connections a read must see, according to `[split] consistency`. The floor is what a
 * server must have executed before it may run the read. There is one for each proxy worker.
 */
export interface ReadFloor {
  /** True if reads at the master must wait for the floor too. */
  readonly bindsMaster: boolean;
  /** The floor covers what was written under the locks that had ended at its last `poll`. */
  readonly tableLocks: TableLocks;
  /** Returns the floor for a read that has already arrived, or null if only `fetch` can tell. */
  current(): Watermark | null;
  /** Returns the floor for a read that has already arrived, or null if no majority answers. */
  fetch(): Promise<Watermark | null>;
  /** Returns a position that covers whatever any replica has shown so far, or null if no majority answers. */
  logEnd(): Promise<Watermark | null>;
  /**
   * Records a write. It must be called before the client gets the OK. `executed` is what the master had executed by
   * then, or null if the master did not say.
   */
  acknowledging(executed: Watermark | null): void;
}

/** This floor promises nothing about what a read sees of other connections, or after its replica was lost. */
export const noFloor = (): ReadFloor => ({
  bindsMaster: false,
  tableLocks: new TableLocks(null),
  current: () => Watermark.NONE,
  fetch: () => Promise.resolve(Watermark.NONE),
  logEnd: () => Promise.resolve(Watermark.NONE),
  acknowledging: () => {},
});

/** `shared` is 'alone' on a node with one worker, and 'unavailable' if its workers have no memory to share. */
export function readFloorFor(
  consistency: Consistency,
  position: LogPosition,
  shared: SharedSlot | 'alone' | 'unavailable',
): ReadFloor {
  const slot = typeof shared === 'object' ? shared : null;
  const tableLocks = new TableLocks(slot);
  if (consistency === 'session') return new SessionFloor(position, tableLocks, null);
  if (consistency === 'node' && shared !== 'unavailable') {
    return new NodeFloor(position, tableLocks, slot && new SharedWrites(slot));
  }
  // The end of the log covers every write that any client has been told of or has read. A replica may show a
  // transaction while the master still waits for its acknowledgement, so linearizable reads wait at the master too.
  return {
    bindsMaster: consistency === 'global',
    tableLocks,
    current: () => null,
    fetch: () => position.fetch(),
    logEnd: () => position.fetch(),
    acknowledging: () => {},
  };
}

/**
 * With `node`, the floor is the newest write that any worker of this node has acknowledged. Whenever this worker may
 * have missed one, it asks where the log ends, which covers them all.
 */
class NodeFloor implements ReadFloor {
  /** The master has committed everything that it has acknowledged. */
  readonly bindsMaster = false;
  readonly tableLocks: TableLocks;
  readonly #position: LogPosition;
  readonly #shared: SharedWrites | null;
  #floor = Watermark.NONE;
  /** How often writes may have been missed. The first time stands for the writes from before this worker started. */
  protected gaps = 1;
  #gapsClosed = 0;
  #locksSeen: number | null = 0;

  constructor(position: LogPosition, tableLocks: TableLocks, shared: SharedWrites | null) {
    this.#position = position;
    this.tableLocks = tableLocks;
    this.#shared = shared;
  }

  current(): Watermark | null {
    const news = this.#shared?.poll() ?? null;
    if (news !== null) {
      this.#floor = this.#floor.with(news.writes);
      if (!news.complete) this.gaps += 1;
    }
    if (this.tableLocks.last !== this.#locksSeen) this.gaps += 1;
    this.#locksSeen = this.tableLocks.last;
    return this.gaps === this.#gapsClosed || !ruleHolds('missed-writes-are-looked-up') ? this.#floor : null;
  }

  async fetch(): Promise<Watermark | null> {
    const known = this.current();
    if (known !== null) return known;
    const gaps = this.gaps;
    const end = await this.#position.fetch();
    if (end === null) return null;
    this.#floor = this.#floor.with(end);
    this.#gapsClosed = Math.max(this.#gapsClosed, gaps);
    return this.#floor;
  }

  logEnd(): Promise<Watermark | null> {
    return this.#position.fetch();
  }

  acknowledging(executed: Watermark | null): void {
    if (executed === null) {
      this.gaps += 1;
      this.#shared?.publishUnknown();
      return;
    }
    this.#floor = this.#floor.with(executed);
    if (ruleHolds('write-is-shared-before-its-ok')) this.#shared?.publish(executed);
  }
}

/** With `session`, the only writes of other connections that count are those under table locks. */
class SessionFloor extends NodeFloor {
  protected override gaps = 0;

  override acknowledging(): void {}
}
