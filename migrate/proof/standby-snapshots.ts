/**
 * Opens snapshots on a running source and on its standby. It never stops the standby, and writes to neither. The
 * source is whichever side takes the writes.
 *
 *   source   [lock one table] ──► snapshot, GTID set G ─────────────────────────► [unlock]
 *   standby                                        has executed G ──► snapshot
 *
 * Without the lock the two snapshots are only close, so rows that are being written look different. With it, nothing
 * after G touches that table. Rows that look equal need no second look, so most tables are never locked.
 */
import { delay } from '../../base/async.ts';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { systemClock as clock } from '../../base/system/system-clock.ts';
import { durationText, sentence } from '../../base/text/wording.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { COPY, ORIGIN, onBoth, type Pair, type ProofReader } from './proof-reader.ts';
import { readerAt, type Sides } from './sides.ts';
import { LOCK_MS_MAX } from './source-lock.ts';
import { type PairSnapshot, pairSnapshot } from './table-proof.ts';

/** A snapshot is renewed after this time, because it keeps InnoDB from purging old row versions. */
const SNAPSHOT_MS_MAX = 10_000;
const ATTEMPTS = 10;
/** The source's writers recover for this long between two attempts. */
const PAUSE_MS = 1_000;
const POLL_MS = 5;
const SLOW_POLL_MS = 500;

export class StandbySnapshots implements Disposable {
  /** How often the source's writers were kept waiting, and the longest that one can have waited. */
  readonly locks = { count: 0, heldMsMax: 0 };
  readonly sides: Sides;
  readonly #say: (line: string) => void;
  #readers: Pair | null = null;
  #current: Readonly<{ snapshot: PairSnapshot; until: number }> | null = null;
  #isDisposed = false;

  constructor(sides: Sides, say: (line: string) => void) {
    this.sides = sides;
    this.#say = say;
  }

  /** Opens new snapshots, of which the standby's has all that the source had committed before this call. */
  async fresh(): Promise<PairSnapshot> {
    this.#current = null;
    return await this.take(null);
  }

  /** Closes the snapshots, and keeps the sessions. */
  async leave(): Promise<void> {
    this.#current = null;
    if (this.#readers !== null) await onBoth(this.#readers, (reader) => reader.leave());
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
        const snapshot = await this.#attempt(exactFor, attempt);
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

  async #attempt(exactFor: Subject | null, attempt: number): Promise<PairSnapshot> {
    await this.leave();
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
    const { steady, copy, copyMayLead } = this.sides;
    if (behindMs > LOCK_MS_MAX * 0.7) throw new PhxError('BUSY', `${copy.name} is ${Math.round(behindMs)} ms behind`);
    const lockedAt = clock.now();
    try {
      return await steady({ table: exactFor, attempt, origin: source }, async (ended) => {
        const gtids = GtidSet.parse(await source.snapshot());
        while (!(await this.#has(standby, gtids))) await delay(clock, POLL_MS, ended);
        const applied = withSidsOf(gtids, GtidSet.parse(await standby.snapshot()));
        while (copyMayLead && !(await this.#has(source, applied))) await delay(clock, POLL_MS, ended);
        return pairSnapshot(readers, gtids, beganAt);
      });
    } finally {
      this.locks.count += 1;
      this.locks.heldMsMax = Math.max(this.locks.heldMsMax, Math.round(clock.now() - lockedAt));
    }
  }

  /** Waits until the standby has what the source has now, and returns how long that took. */
  async #catchUp([source, standby]: Pair): Promise<number> {
    const { copy, catchUpMs, requireFollowing } = this.sides;
    const gtids = GtidSet.parse(await source.executed());
    const began = clock.now();
    for (let isSlow = false; !(await this.#has(standby, gtids)); await delay(clock, isSlow ? SLOW_POLL_MS : POLL_MS)) {
      if (clock.now() - began < 2 * LOCK_MS_MAX) continue;
      await requireFollowing();
      if (!isSlow) this.#say(`waiting for ${copy.name} to catch up`);
      isSlow = true;
      if (clock.now() - began < catchUpMs) continue;
      throw new PhxError('MYSQL_DOWN', sentence(`${copy.name} has not caught up in ${durationText(catchUpMs)}`), {
        hint: '`phxsql status` shows how far behind it is.',
      });
    }
    return clock.now() - began;
  }

  async #has(reader: ProofReader, gtids: GtidSet): Promise<boolean> {
    return gtids.subtract(this.sides.upkeep).isSubsetOf(GtidSet.parse(await reader.executed()));
  }

  get #isOpen(): boolean {
    return this.#readers?.every(({ isOpen }) => isOpen) === true;
  }

  async #open(): Promise<Pair> {
    if (this.#isOpen) return this.#readers as Pair;
    this.#close();
    if (this.#isDisposed) throw new PhxError('CANCELLED', 'the comparison has ended');
    const { origin, copy } = this.sides;
    using opened = new DisposableStack();
    this.#readers = [opened.use(await readerAt(origin, ORIGIN)), opened.use(await readerAt(copy, COPY))];
    const [source, standby] = this.#readers;
    if (source.serverUuid === standby.serverUuid)
      throw new PhxError(
        'CONFIG_INVALID',
        `The address of ${origin.name} leads to the same server as that of ${copy.name}.`,
      );
    opened.move();
    return this.#readers;
  }

  #close(): void {
    for (const reader of this.#readers ?? []) reader.close();
    this.#readers = null;
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true;
    this.#close();
  }
}

/** Leaves out the standby's own transactions, which the source never has. */
const withSidsOf = (source: GtidSet, standby: GtidSet): GtidSet =>
  standby.intersect(
    source.sids().reduce((all, sid) => all.addRange(sid, 1, Number.MAX_SAFE_INTEGER - 1), GtidSet.EMPTY),
  );
