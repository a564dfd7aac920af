// Decides whether the master's commits are stalled, and why.

import { HEALTH_AGE_MS_MAX } from '../../base/timing.ts';
import type { BusyWriter } from '../../mysqld/stalls/busy-writers.ts';
import type { Stall, StallKind } from '../../mysqld/stalls/stall-news.ts';

/** A commit must be seen waiting for this long, while no other completes, before that counts as a stall. */
export const STALL_MS = 500;
/** The disk probe writes every 400 ms, so a disk that has stalled for STALL_MS has been silent for this long. */
const DISK_SLOW_MS = 600;
/** An older list of sessions is no evidence. */
const WRITERS_AGE_MS_MAX = 2_000;

/** An answer of mysqld, which was true at some moment between these two times. */
type Sampled = Readonly<{ askedAt: number; answeredAt: number }>;

/** What the master's agent knows at one moment. Times are by its monotonic clock. */
export type StallFacts = Readonly<{
  now: number;
  /** The time for which the agent has run without a pause. Silence during its own pause proves nothing. */
  awakeMs: number;
  mysqldSilentMs: number;
  binlogsvrSilentMs: number;
  /** The counters of semi-sync in the last probe. */
  probe: Sampled & Readonly<{ acked: number; waiting: number }>;
  writers: (Sampled & Readonly<{ list: readonly BusyWriter[] }>) | null;
  /** The numbers of appends and of whole transactions that sync has put into the log. */
  appends: number;
  shipped: number;
  /** Why sync is not attached; null if it is. */
  syncFault: string | null;
  /** The delay that flow control puts between two acks. */
  delayMs: number;
  /** The setting with which somebody has made mysqld refuse clients' writes, if there is one. */
  closedBy?: 'read_only' | 'offline_mode' | undefined;
  /** See Health. */
  diskMs: number;
  diskError: string;
  diskWritesMs: number;
}>;

/**
 * Decides, without I/O, whether the master's commits are stalled. A stall needs evidence that a client is held up: a
 * commit that waits for its ack, a statement that is stuck, or a mysqld that is closed or does not answer. A cluster on
 * which nobody writes is therefore not stalled. A stall ends when a transaction completes, or nothing waits any more.
 */
export class StallDetector {
  #before: StallFacts | null = null;
  #progressAt = Number.NEGATIVE_INFINITY;
  /** When an append last carried only a part of a transaction. */
  #partAt = Number.NEGATIVE_INFINITY;
  #waitingSince: number | null = null;
  /** When each statement was first seen, since the last transaction completed. */
  #firstSeen: ReadonlyMap<string, number> = new Map();
  #stall: Stall | null = null;
  #closed: Stall | null = null;

  /** When a transaction was last seen to complete. */
  get progressAt(): number {
    return this.#progressAt;
  }

  /** Returns the same object for as long as a stall lasts. Its `since` is by the monotonic clock. */
  update(facts: StallFacts): Stall | null {
    this.#noteProgress(facts);
    const { probe, writers, now } = facts;
    const waits = probe.waiting > 0 && probe.askedAt >= this.#progressAt - STALL_MS;
    this.#waitingSince = waits ? (this.#waitingSince ?? Math.max(probe.answeredAt, this.#progressAt)) : null;
    const isFresh =
      writers !== null && writers.askedAt >= this.#progressAt && now - writers.askedAt < WRITERS_AGE_MS_MAX;
    const busy = isFresh ? writers.list.filter(({ phase }) => phase !== 'write' || diskHangs(facts)) : [];
    const seenAt = writers?.answeredAt ?? now;
    const listed = isFresh ? writers.list : [];
    this.#firstSeen = new Map(listed.map(({ statement }) => [statement, this.#firstSeen.get(statement) ?? seenAt]));
    const stuck = busy.filter(
      (writer) => (writers?.askedAt ?? 0) - this.#seenSince(writer) >= STALL_MS + facts.delayMs,
    );
    if (facts.mysqldSilentMs <= HEALTH_AGE_MS_MAX && !waits && stuck.length === 0) this.#stall = null;
    this.#stall ??= this.#ofSilence(facts) ?? this.#ofAcks(facts, stuck) ?? this.#ofSessions(facts, stuck);
    return this.#ofSetting(facts) ?? this.#stall;
  }

  /** The agent uses these settings too, so a single probe that shows one may only be out of date. */
  #ofSetting({ closedBy, probe, now }: StallFacts): Stall | null {
    if (closedBy !== this.#closed?.detail)
      this.#closed = closedBy ? { kind: 'closed', since: now, detail: closedBy } : null;
    return this.#closed !== null && probe.askedAt - this.#closed.since >= STALL_MS ? this.#closed : null;
  }

  #noteProgress(facts: StallFacts): void {
    const before = this.#before ?? facts;
    this.#before = facts;
    if (facts.probe.acked > before.probe.acked || facts.shipped > before.shipped) {
      this.#progressAt = facts.now;
      this.#partAt = Number.NEGATIVE_INFINITY;
      this.#waitingSince = null;
      this.#stall = null;
    } else if (facts.appends > before.appends) this.#partAt = facts.now;
  }

  #seenSince({ statement }: BusyWriter): number {
    return this.#firstSeen.get(statement) as number;
  }

  #ofSilence(facts: StallFacts): Stall | null {
    const { now, mysqldSilentMs, awakeMs, diskMs, diskError } = facts;
    const silentMs = Math.min(mysqldSilentMs, now - this.#progressAt);
    if (Math.min(silentMs, awakeMs) <= HEALTH_AGE_MS_MAX) return null;
    return { kind: diskMs > DISK_SLOW_MS ? 'disk' : 'mysqld', since: now - silentMs, detail: diskError };
  }

  #ofAcks(facts: StallFacts, stuck: readonly BusyWriter[]): Stall | null {
    const since = this.#waitingSince;
    if (since === null || facts.probe.askedAt - since < STALL_MS + facts.delayMs) return null;
    const stall = (kind: StallKind, detail = ''): Stall => ({ kind, since, detail });
    if (Math.min(facts.binlogsvrSilentMs, facts.awakeMs) > STALL_MS) return stall('binlogsvr');
    if (facts.syncFault !== null) return stall('sync', facts.syncFault);
    if (facts.now - this.#partAt > HEALTH_AGE_MS_MAX)
      return diskHangs(facts) ? stall('disk', facts.diskError) : stall('log');
    // A large transaction that holds up nobody else is a write in progress.
    return stuck.length > 1 ? { ...stall('large'), since: this.#secondSince(stuck) } : null;
  }

  #ofSessions(facts: StallFacts, stuck: readonly BusyWriter[]): Stall | null {
    if (stuck.length === 0 || this.#waitingSince !== null) return null;
    const since = Math.min(...stuck.map((writer) => this.#seenSince(writer)));
    if (stuck.some(({ phase }) => phase === 'lock')) return { kind: 'lock', since, detail: '' };
    if (diskHangs(facts)) return { kind: 'disk', since, detail: facts.diskError };
    if (stuck.length === 1) return null;
    return { kind: facts.diskMs > DISK_SLOW_MS ? 'disk' : 'commit', since: this.#secondSince(stuck), detail: '' };
  }

  /** Returns when a session began to wait behind the first one. */
  #secondSince(stuck: readonly BusyWriter[]): number {
    return stuck.map((writer) => this.#seenSince(writer)).sort((a, b) => a - b)[1] as number;
  }
}

/** A disk that is slow because it writes a lot does not hang. */
const diskHangs = ({ diskError, diskMs, diskWritesMs }: StallFacts): boolean =>
  diskError !== '' || (diskMs > HEALTH_AGE_MS_MAX && diskWritesMs > HEALTH_AGE_MS_MAX);
