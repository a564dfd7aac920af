// Keeps a node that catches up from fetching every other piece of the log from a distant site.

import type { NodeId } from '../../../base/brands.ts';

/** A peer is slow if its reply took longer than twice the quickest one and this. Times are only as exact as a tick. */
const MARGIN_MS = 100;
/** A slow peer is tried again after this long. */
const REMEMBERED_MS = 30_000;

export class ReplyTimes {
  readonly #last = new Map<NodeId, Readonly<{ ms: number; at: number }>>();

  replied(peer: NodeId, askedAt: number, now: number): void {
    this.#last.set(peer, { ms: now - askedAt, at: now });
  }

  /** Returns at least one of `peers`, unless there are none. A peer without a recent reply counts as quick. */
  withoutSlow(peers: readonly NodeId[], now: number): NodeId[] {
    const msOf = (peer: NodeId): number => {
      const last = this.#last.get(peer);
      return last === undefined || now - last.at > REMEMBERED_MS ? 0 : last.ms;
    };
    const quickestMs = Math.min(...peers.map(msOf));
    return peers.filter((peer) => msOf(peer) <= 2 * quickestMs + MARGIN_MS);
  }
}
