// Pushes the node's view to its subscribers.

import type { Clock } from '../../base/ports.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { differsUrgently } from './view.ts';

/**
 * A subscriber gets a view at least this often, and learns only then how far the log has grown. The position changes
 * with every append, every node's supervisor subscribes to every node, and a view costs both ends more than an append
 * does. A subscriber that needs the position during a change of master gets it with that change, or asks for it.
 */
export const HEARTBEAT_MS = 500;
/** The most view streams that may be open at once. */
export const SUBSCRIBERS_MAX = 256;

export type Subscriber = Readonly<{
  /** Returns false if the subscriber cannot take more now. It calls ready() when it can. */
  push: (view: View) => boolean;
}>;

type Subscription = { readonly subscriber: Subscriber; blocked: boolean; pending: boolean };

/**
 * Sends the current view to subscribers whenever it changes. A change that a subscriber may be waiting for is sent in
 * the same turn of the event loop. Every HEARTBEAT_MS a view is sent in any case, which refreshes the log's position and
 * times such as the lag. A slow subscriber skips to the newest view.
 */
export class ViewFeed {
  readonly #clock: Clock;
  readonly #build: () => View;
  readonly #subscriptions = new Set<Subscription>();
  #checking = false;
  #sent: View | null = null;
  #cancelTimer: (() => void) | null = null;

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
      if (this.#sent === null || differsUrgently(view, this.#sent)) this.#broadcast(view);
    });
  }

  /** Sends a view at the end of this turn of the event loop, even if only the log's position has changed. */
  sendSoon(): void {
    this.#sent = null;
    this.touch();
  }

  add(subscriber: Subscriber): { ready: () => void; remove: () => void } {
    const subscription: Subscription = { subscriber, blocked: false, pending: false };
    this.#subscriptions.add(subscription);
    const view = this.#build();
    this.#push(subscription, view);
    this.#armHeartbeat();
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
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  #broadcast(view: View): void {
    this.#sent = view;
    for (const subscription of this.#subscriptions) this.#push(subscription, view);
    this.close();
    this.#armHeartbeat();
  }

  #push(subscription: Subscription, view: View): void {
    if (subscription.blocked) {
      subscription.pending = true;
      return;
    }
    subscription.pending = false;
    subscription.blocked = !subscription.subscriber.push(view);
  }

  #armHeartbeat(): void {
    this.#cancelTimer ??= this.#clock.after(HEARTBEAT_MS, () => {
      this.#cancelTimer = null;
      this.#broadcast(this.#build());
    });
  }
}
