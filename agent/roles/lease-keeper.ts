// Renews the master's lease while the master is healthy.

import type { MonoMs } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import { atNextBeat } from '../../base/heartbeat.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { LeaseTimes } from '../../base/topology.ts';
import type { BinlogsvrClient } from '../../proto/binlogsvr-types.ts';
import { type Health, type Objection, objection } from '../health/health.ts';

export type LeaseKeeperOptions = Readonly<{
  client: Pick<BinlogsvrClient, 'renew'>;
  clock: Clock;
  log: Logger;
  lease: LeaseTimes;
  health: () => Health;
  /** Called when the log refuses a renewal because the epoch is over. */
  lost: (epoch: number, reason: string) => void;
}>;

/** Renews the lease of one epoch every `renewMs`, independently of the agent's loop. */
export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  #epoch = 0;
  #generation = 0;
  #asking = false;
  #unhealthySince: MonoMs | null = null;
  #objection: Objection = { reason: '', isSlow: false };
  /** When the log last accepted a renewal or the election. `#failure` is why it last refused one. */
  #renewedAt: MonoMs;
  #failure = '';
  /** When the last renewal was asked for, and when the last one was asked for that the log accepted. */
  #askedAt = { last: 0, accepted: 0 };

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
    this.#renewedAt = options.clock.now();
  }

  /** 0: none. */
  get epoch(): number {
    return this.#epoch;
  }

  get unhealthy(): (Objection & Readonly<{ sinceMs: number }>) | null {
    if (this.#unhealthySince === null) return null;
    return { ...this.#objection, sinceMs: this.#options.clock.now() - this.#unhealthySince };
  }

  /** Since when, and why, renewals have been failing; null while they succeed. */
  get unanswered(): Readonly<{ reason: string; sinceMs: number }> | null {
    const sinceMs = this.#options.clock.now() - this.#renewedAt;
    if (this.#epoch === 0 || sinceMs <= this.#options.lease.leaseMs) return null;
    return { reason: this.#failure === '' ? 'no answer' : this.#failure, sinceMs };
  }

  /** From now on `epoch` is renewed; the election counts as its first renewal. */
  hold(epoch: number): void {
    if (this.#epoch === epoch) return;
    this.drop();
    this.#epoch = epoch;
    this.#renewedAt = this.#options.clock.now();
    this.#askedAt = { last: this.#renewedAt, accepted: this.#renewedAt };
    this.#failure = '';
    this.#tick(this.#generation);
  }

  drop(): void {
    this.#epoch = 0;
    this.#generation += 1;
    this.#asking = false;
    this.#unhealthySince = null;
  }

  #tick(generation: number): void {
    if (generation !== this.#generation) return;
    const { clock, lease, log } = this.#options;
    atNextBeat(clock, lease.renewMs, () => this.#tick(generation));
    const found = objection(this.#options.health(), {
      askedMs: clock.now() - this.#askedAt.last,
      acceptedMs: clock.now() - this.#askedAt.accepted,
    });
    if (found !== null) {
      if (this.#unhealthySince === null) log.warn('lease not renewed', { epoch: this.#epoch, reason: found.reason });
      this.#unhealthySince ??= clock.now();
      this.#objection = found;
      return;
    }
    if (this.#unhealthySince !== null) log.info('lease renewed again', { epoch: this.#epoch });
    this.#unhealthySince = null;
    if (!this.#asking) void this.#renew(this.#epoch, generation);
  }

  async #renew(epoch: number, generation: number): Promise<void> {
    const { client, lease, log, lost } = this.#options;
    this.#asking = true;
    this.#askedAt.last = this.#options.clock.now();
    try {
      const outcome = await client.renew(epoch, lease.leaseMs);
      if (generation !== this.#generation) return;
      if (outcome.accepted) {
        this.#askedAt.accepted = this.#askedAt.last;
        this.#renewedAt = this.#options.clock.now();
        return;
      }
      this.#failure = outcome.reason;
      log.debug('renewal refused', { epoch, code: outcome.code, reason: outcome.reason });
      // A restarted binlogsvr may not have replayed the election yet, which does not mean that the epoch is over.
      if (outcome.code === 'WRONG_EPOCH' && outcome.epoch >= epoch) lost(epoch, outcome.reason);
    } catch (error) {
      if (generation !== this.#generation) return;
      this.#failure = reasonOf(error);
      log.debug('renewal failed', { epoch, reason: this.#failure });
    } finally {
      if (generation === this.#generation) this.#asking = false;
    }
  }
}
