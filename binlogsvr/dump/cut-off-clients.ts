// Sends binlog clients on to another node while this one hears of no new commits.

import { setBounded } from '../../base/bounded-map.ts';
import type { Clock } from '../../base/ports.ts';

const LOOK_EVERY_MS = 1_000;
/** A client that has everything is closed once so many looks in a row have found the node cut off. */
const LOOKS = 3;
/** This is long enough for a replica to use up its retries, and short enough for one that has lost its relay log. */
const REFUSE_MS = 15_000;
const REMEMBERED_MAX = 256;

export const CUT_OFF = 'this node is cut off from the majority of its cluster, so read the binlog at another one';

/** `name` is the same at the client's next login, or '' if it is never refused. */
export type WatchedClient = Readonly<{ name: string; hasEverything: () => boolean; close: () => void }>;

/**
 * A client first gets all that the node has, because no other node may be left. A MySQL replica moves on to the next
 * source in its list only if it cannot connect again, so its logins are then refused for a while.
 */
export class CutOffClients {
  readonly #clock: Clock;
  readonly #isCurrent: () => boolean;
  readonly #closedAt = new Map<string, number>();

  constructor(clock: Clock, isCurrent: () => boolean) {
    this.#clock = clock;
    this.#isCurrent = isCurrent;
  }

  refuses(name: string): boolean {
    const closedAt = this.#closedAt.get(name);
    return closedAt !== undefined && this.#clock.now() - closedAt < REFUSE_MS && !this.#isCurrent();
  }

  watch({ name, hasEverything, close }: WatchedClient): Disposable {
    let cancel: () => void;
    const lookLater = (looks: number): void => {
      cancel = this.#clock.after(LOOK_EVERY_MS, () => {
        if (this.#isCurrent()) return lookLater(1);
        if (looks < LOOKS || !hasEverything()) return lookLater(looks + 1);
        if (name !== '') setBounded(this.#closedAt, name, this.#clock.now(), REMEMBERED_MAX);
        close();
      });
    };
    lookLater(1);
    return { [Symbol.dispose]: () => cancel() };
  }
}
