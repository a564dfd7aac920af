// Limits the number of connections to the dump port.

import { ConnectionsBySubnet } from '../../base/connections-by-subnet.ts';

/**
 * The most replicas and CDC clients that are served at once. The same limit applies separately to connections that have
 * not logged in, and to those that have logged in but not started a dump.
 */
export const DUMP_CLIENTS_MAX = 64;
/**
 * Extra slots for the node's own mysqld: one for its connection, and one for a dead one that has not been noticed yet.
 */
const OWN_MAX = 2;

type Guest = Readonly<{ address: string; close: () => void }>;

/**
 * Tracks the connections to the dump port. The node's own mysqld follows the log through this port, so no other client
 * may lock it out, with or without a password.
 *
 * A connection is first unauthenticated, then logged in, and then dumping. If one of the first two stages is full, an
 * older connection is closed to make room. If all dump slots are taken, the dump is refused.
 */
export class DumpSlots<T extends Guest> {
  readonly #strangers = new ConnectionsBySubnet<T>();
  readonly #loggedIn = new ConnectionsBySubnet<T>();
  /** The clients that are dumping, each with the name that identifies it. */
  readonly #dumping = new Map<T, string>();

  come(guest: T): void {
    enter(this.#strangers, guest);
  }

  loggedIn(guest: T): void {
    this.#strangers.delete(guest);
    enter(this.#loggedIn, guest);
  }

  /**
   * Gives the client a dump slot, or returns false if none is free. `own` is true for the node's own mysqld. As in
   * mysqld, an existing dump with the same `name` is closed, because it is the client's previous connection, which the
   * network dropped silently. The name '' matches no other client.
   */
  dump(guest: T, own: boolean, name: string): boolean {
    for (const [before, its] of this.#dumping) {
      if (name === '' || its !== name) continue;
      this.#dumping.delete(before);
      before.close();
    }
    if (this.#dumping.size >= DUMP_CLIENTS_MAX + (own ? OWN_MAX : 0)) return false;
    this.#loggedIn.delete(guest);
    this.#dumping.set(guest, name);
    return true;
  }

  leave(guest: T): void {
    for (const guests of [this.#strangers, this.#loggedIn, this.#dumping]) guests.delete(guest);
  }

  closeAll(): void {
    for (const guest of [...this.#strangers, ...this.#loggedIn, ...this.#dumping.keys()]) guest.close();
  }
}

/**
 * Adds a client. If the stage is full, it first closes the oldest connection of the subnet that has the most. A working
 * client would have moved to the next stage by then.
 */
function enter<T extends Guest>(guests: ConnectionsBySubnet<T>, guest: T): void {
  if (guests.size >= DUMP_CLIENTS_MAX) {
    const [oldest] = guests.largest;
    if (oldest !== undefined) guests.delete(oldest);
    oldest?.close();
  }
  guests.add(guest);
}
