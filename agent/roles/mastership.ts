// Holds what the agent needs only while its node is master: the lease, and the watches on the disk and on commits.

import { DiskProbe } from '../health/disk-probe.ts';
import { healthOf } from '../health/health.ts';
import type { Slowdown } from '../health/slowdown.ts';
import type { AgentContext } from '../shared/context.ts';
import { StallWatch } from '../stalls/stall-watch.ts';
import { LeaseKeeper } from './lease-keeper.ts';
import { WriteRefusal } from './write-refusal.ts';

export class Mastership {
  readonly lease: LeaseKeeper;
  readonly disk: DiskProbe;
  readonly stalls: StallWatch;
  readonly refusal: WriteRefusal;
  /** The last switchover order, and the reason if it was undone. */
  lastSwitchover = { id: 0, undone: '' };
  eventsAreStopped = false;
  readonly #context: AgentContext;
  #epoch = 0;
  #trustedUntil: number;

  constructor(context: AgentContext, slowdown: Slowdown) {
    const { server, watch, views, clock, log } = context;
    const { client, lease, stalls } = context.options;
    this.#context = context;
    this.disk = new DiskProbe(
      () => server.probeDisk(),
      clock,
      () => server.diskWrites(),
    );
    this.stalls = new StallWatch(context, this.disk, slowdown, stalls);
    this.refusal = new WriteRefusal(context);
    this.lease = new LeaseKeeper({
      client,
      clock,
      log,
      lease,
      health: () => healthOf(watch, this.disk, views.view),
      lost: (epoch, reason) => this.#onLost(epoch, reason),
    });
    this.#trustedUntil = clock.now() + lease.takeoverMs;
  }

  /** The epoch that mysqld is open in or is being opened for; 0 if there is none. */
  get epoch(): number {
    return this.#epoch;
  }

  /** How much longer a proxy may take this node for the master after it has left that role. */
  get trustedMs(): number {
    return Math.max(0, this.#trustedUntil - this.#context.clock.now());
  }

  /** Starts holding the lease. */
  enter(epoch: number): void {
    this.#epoch = epoch;
    this.disk.restart();
    this.lease.hold(epoch);
  }

  /** Stops holding the lease. */
  leave(): void {
    const { clock, options } = this.#context;
    if (this.#epoch > 0) this.#trustedUntil = clock.now() + options.lease.takeoverMs;
    this.lease.drop();
    this.disk.stop();
    this.#epoch = 0;
    this.eventsAreStopped = false;
    this.refusal.forget();
  }

  /** True if the log has ended the epoch that this node holds. */
  get isDeposed(): boolean {
    const { view } = this.#context.views;
    if (this.#epoch === 0 || view === null || view.epoch < this.#epoch) return false;
    return !(view.open && view.epoch === this.#epoch && view.master === this.#context.options.self.id);
  }

  roleChanged(): void {
    if (this.#context.role() === 'master') this.stalls.start(this.#epoch);
    else this.stalls.stop();
  }

  close(): void {
    this.lease.drop();
    this.disk.stop();
    this.stalls.stop();
  }

  #onLost(epoch: number, reason: string): void {
    this.#context.log.event('lease', 'lease lost', { epoch, reason });
    this.lease.drop();
    void this.#context.views.push();
  }
}
