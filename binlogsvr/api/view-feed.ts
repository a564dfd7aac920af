// Pushes the node's view to its subscribers.

import type { Clock } from '../../base/ports.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { differsInProgress, differsUrgently } from './view.ts';

/**
 * The shortest interval between views that report only the log's progress. The position changes with every append,
 * every node's supervisor subscribes to every node, and a view costs both ends more than an append does. A subscriber
 * that needs the position during a change of master gets it with that change, or asks for it.
 */
export const PROGRESS_MS = 250;
/** A subscriber gets a view at least this often. */
const HEARTBEAT_MS = 500;
/** The most view streams that may be open at once. */
export const SUBSCRIBERS_MAX = 256;

export type Subscriber = Readonly<{
  /** Returns false if the subscriber cannot take more now. It calls ready() when it can. */
  push: (view: View) => boolean;
}>;

type Subscription = { readonly subscriber: Subscriber; blocked: boolean; pending: boolean };

/**
 * Sends the current view to subscribers whenever it changes. A change that a subscriber may be waiting for is sent in
 * the same turn of the event loop, and the log's progress within PROGRESS_MS. Every HEARTBEAT_MS a view is sent in any
 * case, which refreshes times such as the lag. A slow subscriber skips to the newest view.
 */
export class ViewFeed {
  readonly #clock: Clock;
  readonly #build: () => View;
  readonly #subscriptions = new Set<Subscription>();
  #checking = false;
  #sent: View | null = null;
  #sentAt = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | null = null;
  #timerAt = Number.POSITIVE_INFINITY;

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
      else if (differsInProgress(view, this.#sent)) this.#arm(this.#sentAt + PROGRESS_MS);
    });
  }

  /** Called when the log has grown and nothing else has changed. No view is built until one is due. */
  progressed(): void {
    if (this.#subscriptions.size > 0) this.#arm(this.#sentAt + PROGRESS_MS);
  }

  add(subscriber: Subscriber): { ready: () => void; remove: () => void } {
    const subscription: Subscription = { subscriber, blocked: false, pending: false };
    this.#subscriptions.add(subscription);
    const view = this.#build();
    this.#push(subscription, view);
    this.#arm(this.#clock.now() + HEARTBEAT_MS);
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
    this.#timerAt = Number.POSITIVE_INFINITY;
  }

  #broadcast(view: View): void {
    this.#sent = view;
    this.#sentAt = this.#clock.now();
    for (const subscription of this.#subscriptions) this.#push(subscription, view);
    this.close();
    this.#arm(this.#sentAt + HEARTBEAT_MS);
  }

  #push(subscription: Subscription, view: View): void {
    if (subscription.blocked) {
      subscription.pending = true;
      return;
    }
    subscription.pending = false;
    subscription.blocked = !subscription.subscriber.push(view);
  }

  #arm(at: number): void {
    if (at >= this.#timerAt) return;
    this.close();
    this.#timerAt = at;
    this.#cancelTimer = this.#clock.after(Math.max(0, at - this.#clock.now()), () => {
      this.close();
      this.#broadcast(this.#build());
    });
  }
}
