// Pushes the node's view to its subscribers.

import { atEveryBeat } from '../../base/heartbeat.ts';
import type { Clock } from '../../base/ports.ts';
import { VIEW_EVERY_MS } from '../../base/timing.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { updateFor, type ViewUpdate } from '../../proto/view-progress.ts';
import { differsUrgently } from './view.ts';

/** The most view streams that may be open at once. */
export const SUBSCRIBERS_MAX = 256;
/** A view that the proxies do not need during a switchover reaches them this much later. */
export const DEFERRED_MS = 200;

export type Subscriber = Readonly<{
  /**
   * `update` gives the same view to a subscriber that has the previous one, and is usually much smaller. Returns false if
   * the subscriber cannot take more now. It calls ready() when it can.
   */
  push: (view: View, update: ViewUpdate) => boolean;
  /** True for proxies that hold their clients during a drain. */
  drains?: boolean;
}>;

/**
 * A node that takes or leaves the master's role changes its view many times while clients wait, and each view costs
 * every node time. Meanwhile only the steps that the agent or the proxies act on are sent at once.
 */
function isDue(view: View, sent: View): boolean {
  const role = view.agent?.role;
  const changesRole =
    role === 'promoting' || role === 'demoting' || (role === 'replica' && view.open && view.master === view.node);
  return changesRole ? stepOf(view) !== stepOf(sent) : differsUrgently(view, sent);
}

function stepOf({ epoch, open, takeoverDue, quorum, agentAlive, agent, sync, drain, leaseRemainingMs }: View): string {
  const isAttached = sync?.state === 'attached';
  const isNearlyOpen = isAttached && agent?.role === 'promoting' && leaseRemainingMs > 0;
  const ofSync = [isAttached, isNearlyOpen, sync?.continuesEpoch === true];
  return [epoch, open, takeoverDue, quorum, agentAlive, agent?.servingWrites, drain?.id, ...ofSync].join();
}

/** Proxies that hold their clients need no more from the master, and the successor itself tells them of the Transfer. */
function proxiesCanWait(view: View, told: View | null): boolean {
  if (told === null || !told.open || !view.open) return false;
  if (view.epoch !== told.epoch) return view.epoch === told.epoch + 1 && view.master !== view.node;
  return !!view.drain && view.drain.id === told.drain?.id && view.drain.overdue === told.drain.overdue;
}

type Subscription = { readonly subscriber: Subscriber; blocked: boolean; pending: boolean; last: View | null };

/**
 * Sends the current view to subscribers whenever it changes. A change that a subscriber may be waiting for is sent in
 * the same turn of the event loop. Every VIEW_EVERY_MS a view is sent in any case, which refreshes the log's position and
 * times such as the lag. A slow subscriber skips to the newest view.
 */
export class ViewFeed {
  readonly #clock: Clock;
  readonly #build: () => View;
  readonly #subscriptions = new Set<Subscription>();
  #checking = false;
  #sent: View | null = null;
  #sentToAll: View | null = null;
  #cancelDeferred: (() => void) | null = null;
  #stopBeats: (() => void) | null = null;

  constructor(clock: Clock, build: () => View) {
    this.#clock = clock;
    this.#build = build;
  }

  get size(): number {
    return this.#subscriptions.size;
  }

  /** Called when something in the view may have changed. */
  touch(): void {
    if (this.#checking || this.#subscriptions.size === 0) return;
    this.#checking = true;
    this.#clock.soon(() => {
      this.#checking = false;
      if (this.#subscriptions.size === 0) return;
      const view = this.#build();
      if (this.#sent !== null && !isDue(view, this.#sent)) return;
      if (proxiesCanWait(view, this.#sentToAll)) this.#sendExceptToProxies(view);
      else this.#broadcast(view);
    });
  }

  /** Sends a view at the end of this turn of the event loop, even if only the log's position has changed. */
  sendSoon(): void {
    this.#sent = null;
    this.touch();
  }

  add(subscriber: Subscriber): { ready: () => void; remove: () => void } {
    const subscription: Subscription = { subscriber, blocked: false, pending: false, last: null };
    this.#subscriptions.add(subscription);
    const view = this.#build();
    this.#push(subscription, view);
    this.#stopBeats ??= atEveryBeat(this.#clock, VIEW_EVERY_MS, () => this.#beat());
    return {
      ready: () => {
        subscription.blocked = false;
        if (subscription.pending) this.#push(subscription, this.#build());
      },
      remove: () => {
        this.#subscriptions.delete(subscription);
        if (this.#subscriptions.size === 0) this.close();
      },
    };
  }

  close(): void {
    this.#stopBeats?.();
    this.#stopBeats = null;
    this.#endDeferring();
  }

  #beat(): void {
    if (this.#cancelDeferred !== null) return;
    const view = this.#build();
    this.#broadcast(view, this.#sentToAll === null ? view : updateFor(this.#sentToAll, view));
  }

  #sendExceptToProxies(view: View): void {
    this.#sent = view;
    for (const each of this.#subscriptions) if (!each.subscriber.drains) this.#push(each, view);
    this.#cancelDeferred ??= this.#clock.after(DEFERRED_MS, () => this.#broadcast(this.#build()));
  }

  #endDeferring(): void {
    this.#cancelDeferred?.();
    this.#cancelDeferred = null;
  }

  /** `update` is for the subscribers whose last view was the previous broadcast. */
  #broadcast(view: View, update: ViewUpdate = view): void {
    const before = this.#sentToAll;
    this.#sentToAll = view;
    this.#sent = view;
    this.#endDeferring();
    for (const each of this.#subscriptions) this.#push(each, view, each.last === before ? update : view);
  }

  #push(subscription: Subscription, view: View, update: ViewUpdate = view): void {
    if (subscription.blocked) {
      subscription.pending = true;
      return;
    }
    subscription.pending = false;
    subscription.last = view;
    subscription.blocked = !subscription.subscriber.push(view, update);
  }
}
