/**
 * Opens snapshots on a running source and on its standby. It never stops the standby, and writes to neither.
 *
 *   source   [lock one table] ──► snapshot, GTID set G ─────────────────────────► [unlock]
 *   standby                                        has executed G ──► snapshot
 *
 * Without the lock the two snapshots are only close, so rows that are being written look different. With it, nothing
 * after G touches that table. Rows that look equal need no second look, so most tables are never locked.
 */
import type { ConnectionOptions } from 'mysql2/promise';
import { delay } from '../../base/async.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { COMMAND_LIMITS } from '../../compare/snapshot.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { THE_SOURCE } from './proof.ts';
import { COPY, connectWith, ORIGIN, onBoth, type Pair, ProofReader, type Side } from './proof-reader.ts';
import { LOCK_MS_MAX, whileLocked } from './source-lock.ts';
import { type PairSnapshot, pairSnapshot } from './table-proof.ts';

/** A snapshot is renewed after this time, because it keeps InnoDB from purging old row versions. */
const SNAPSHOT_MS_MAX = 10_000;
const ATTEMPTS = 10;
/** The source's writers recover for this long between two attempts. */
const PAUSE_MS = 1_000;
const POLL_MS = 5;
const SLOW_POLL_MS = 500;
const CATCH_UP_MS_MAX = 600_000;

export type Standby = Readonly<{
  /** Returns the means to log in at the node that is the master now. */
  master: () => Promise<Side['connect']>;
  /** It is called while the standby is behind, and throws if waiting is useless. */
  requireFollowing: () => Promise<void>;
}>;

export class StandbySnapshots implements Disposable {
  /** How often a table of the source was locked, and the longest that a writer can have waited. */
  readonly locks = { count: 0, heldMsMax: 0 };
  readonly #source: ConnectionOptions;
  readonly #standby: Standby;
  readonly #say: (line: string) => void;
  #readers: Pair | null = null;
  #current: Readonly<{ snapshot: PairSnapshot; until: number }> | null = null;

  constructor(source: ConnectionOptions, standby: Standby, say: (line: string) => void) {
    this.#source = source;
    this.#standby = standby;
    this.#say = say;
  }

  /**
   * With `exactFor`, it opens a new snapshot in which both sides have the same transactions of that table.
   * @throws PhxError BUSY if that has failed, and MYSQL_DOWN if no other table could be compared either
   */
  async take(exactFor: Subject | null): Promise<PairSnapshot> {
    const current = this.#current;
    if (exactFor === null && current !== null && clock.now() < current.until && this.#isOpen) return current.snapshot;
    this.#current = null;
    for (let attempt = 1; ; attempt += 1) {
      try {
        const snapshot = await this.#attempt(exactFor, attempt % 2 === 1 ? 'READ' : 'WRITE');
        this.#current = { snapshot, until: clock.now() + SNAPSHOT_MS_MAX };
        return snapshot;
      } catch (error) {
        if (!(error instanceof PhxError && error.retryable)) throw error;
        // The standby may have another master by now.
        this.#close();
        if (attempt === ATTEMPTS) throw error.code === 'BUSY' ? error : new PhxError('MYSQL_DOWN', error.message);
        await delay(clock, PAUSE_MS);
      }
    }
  }

  async #attempt(exactFor: Subject | null, mode: 'READ' | 'WRITE'): Promise<PairSnapshot> {
    if (this.#readers !== null) await onBoth(this.#readers, (reader) => reader.leave());
    const readers = await this.#open();
    const [source, standby] = readers;
    await this.#catchUp(readers);
    const beganAt = clock.now();
    if (exactFor === null) {
      const [gtids] = await onBoth(readers, (reader) => reader.snapshot());
      return pairSnapshot(readers, GtidSet.parse(gtids), beganAt);
    }
    // Writers wait for as long as the standby is behind, so a lock that would run out is not taken.
    const behindMs = await this.#catchUp(readers);
    if (behindMs > LOCK_MS_MAX * 0.7) throw new PhxError('BUSY', `the standby is ${Math.round(behindMs)} ms behind`);
    const lockedAt = clock.now();
    try {
      return await whileLocked(this.#source, exactFor, mode, async (ended) => {
        const gtids = GtidSet.parse(await source.snapshot());
        while (!(await has(standby, gtids))) await delay(clock, POLL_MS, ended);
        // If the standby follows another server of a group, it can be ahead of this one.
        const applied = withSidsOf(gtids, GtidSet.parse(await standby.snapshot()));
        while (!(await has(source, applied))) await delay(clock, POLL_MS, ended);
        return pairSnapshot(readers, gtids, beganAt);
      });
    } finally {
      this.locks.count += 1;
      this.locks.heldMsMax = Math.max(this.locks.heldMsMax, Math.round(clock.now() - lockedAt));
    }
  }

  /** Waits until the standby has what the source has now, and returns how long that took. */
  async #catchUp([source, standby]: Pair): Promise<number> {
    const gtids = GtidSet.parse(await source.executed());
    const began = clock.now();
    for (let isSlow = false; !(await has(standby, gtids)); await delay(clock, isSlow ? SLOW_POLL_MS : POLL_MS)) {
      if (clock.now() - began < 2 * LOCK_MS_MAX) continue;
      await this.#standby.requireFollowing();
      if (!isSlow) this.#say('waiting for the standby to catch up');
      isSlow = true;
      if (clock.now() - began < CATCH_UP_MS_MAX) continue;
      throw new PhxError('MYSQL_DOWN', 'The standby has not caught up with its source in ten minutes.', {
        hint: '`phxsql status` shows how far behind it is.',
      });
    }
    return clock.now() - began;
  }

  get #isOpen(): boolean {
    return this.#readers?.every(({ isOpen }) => isOpen) === true;
  }

  async #open(): Promise<Pair> {
    if (this.#isOpen) return this.#readers as Pair;
    this.#close();
    const both = { givesWay: true, chunkMs: COMMAND_LIMITS.chunkMs } as const;
    const connect = await this.#standby.master();
    using opened = new DisposableStack();
    this.#readers = [
      opened.use(
        await ProofReader.of({ ...both, node: ORIGIN, server: THE_SOURCE, connect: connectWith(this.#source) }),
      ),
      opened.use(await ProofReader.of({ ...both, node: COPY, server: 'the standby', connect })),
    ];
    const [source, standby] = this.#readers;
    if (source.serverUuid === standby.serverUuid)
      throw new PhxError('CONFIG_INVALID', "The source's address leads to the standby itself.");
    opened.move();
    return this.#readers;
  }

  #close(): void {
    for (const reader of this.#readers ?? []) reader.close();
    this.#readers = null;
  }

  [Symbol.dispose](): void {
    this.#close();
  }
}

const has = async (reader: ProofReader, gtids: GtidSet): Promise<boolean> =>
  gtids.isSubsetOf(GtidSet.parse(await reader.executed()));

/** Leaves out the standby's own transactions, which the source never has. */
const withSidsOf = (source: GtidSet, standby: GtidSet): GtidSet =>
  standby.intersect(
    source.sids().reduce((all, sid) => all.addRange(sid, 1, Number.MAX_SAFE_INTEGER - 1), GtidSet.EMPTY),
  );
