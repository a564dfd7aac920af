// Tracks whether this node hears of new commits, and how long it has lacked those that it has heard of.

import type { InstanceId, MonoMs } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { LeaseTimes } from '../../base/topology.ts';
import type { Staleness } from '../../proto/binlogsvr-types.ts';
import { AppendTimes } from './lease/append-times.ts';

/** A peer that has fallen silent still counts as connected for up to this long (peers/frame-socket.ts). */
const SILENCE_MS_MAX = 2500;
/** After a stall, this process needs a moment to read what has piled up, and to see which peers have dropped it. */
const AFTER_STALL_MS = 500;

export type ContactPort = Readonly<{
  clock: Clock;
  lease: LeaseTimes;
  quorum: () => boolean;
  hasPeers: () => boolean;
  /** The end of the log according to this node and its connected peers. */
  logEnd: () => InstanceId;
}>;

/**
 * A node is in contact while it is connected to a majority, which every commit has to pass, or while the master's
 * renewals reach it. The first holds during a failover or a pause, and the second in a partial partition. This class
 * only observes. It sends nothing, and no vote or election depends on it.
 */
export class LogContact {
  readonly #port: ContactPort;
  /** A loss of contact can go unnoticed for this long. */
  readonly #noticeMs: number;
  readonly #startedAt: MonoMs;
  /** When this node first heard of each part of the log. What it missed counts from when it lost contact. */
  readonly #heard = new AppendTimes();
  #heardUpTo = -1;
  /** The end of the log at the first contact. This process cannot know how old the values up to there are. */
  #firstEnd: InstanceId | null = null;
  /** Null while the node is in contact. */
  #lostAt: MonoMs | null;
  #checkedAt: MonoMs;
  #renewedAt = Number.NEGATIVE_INFINITY;
  #doubtsUntil = Number.NEGATIVE_INFINITY;

  constructor(port: ContactPort) {
    this.#port = port;
    this.#noticeMs = Math.max(SILENCE_MS_MAX, 2 * port.lease.renewMs);
    this.#startedAt = port.clock.now();
    this.#lostAt = this.#startedAt;
    this.#checkedAt = this.#startedAt;
  }

  /** A renewal was applied. `ageMs` is the age of the newest one that this node knows of. */
  renewed(ageMs: number): void {
    const now = this.#check();
    if (now >= this.#doubtsUntil) this.#renewedAt = now - ageMs;
  }

  tick(): void {
    const now = this.#check();
    this.#noteLogEnd(this.#lostAt ?? now);
  }

  /** Says how old data may be that holds the log up to `index`. */
  stalenessAt(index: InstanceId): Staleness {
    const now = this.#check();
    return {
      cutOff: this.#lostAt !== null,
      ms: Math.max(this.#heard.lagMs(index, now), now - (this.#lostAt ?? now)),
      unbounded: this.#firstEnd === null || index < this.#firstEnd,
    };
  }

  /** True if the log up to `index` is known to be at most a few seconds old. */
  isCurrentAt(index: InstanceId): boolean {
    const { cutOff, unbounded, ms } = this.stalenessAt(index);
    return !cutOff && !unbounded && ms <= this.#noticeMs;
  }

  #check(): MonoMs {
    const { clock, quorum, hasPeers, logEnd } = this.#port;
    const now = clock.now();
    if (now - this.#checkedAt > SILENCE_MS_MAX && hasPeers()) {
      this.#doubtsUntil = now + AFTER_STALL_MS;
      this.#lostAt ??= this.#checkedAt;
    }
    const isInContact = now >= this.#doubtsUntil && (now - this.#renewedAt < this.#noticeMs || quorum());
    if (!isInContact) this.#lostAt ??= Math.max(this.#startedAt, this.#checkedAt - this.#noticeMs) as MonoMs;
    else if (this.#lostAt !== null) {
      this.#firstEnd ??= logEnd();
      this.#noteLogEnd(this.#lostAt);
      this.#lostAt = null;
    }
    this.#checkedAt = now;
    return now;
  }

  #noteLogEnd(at: MonoMs): void {
    const end = this.#port.logEnd();
    if (end <= this.#heardUpTo) return;
    this.#heardUpTo = end;
    this.#heard.applied(end, at);
  }
}
