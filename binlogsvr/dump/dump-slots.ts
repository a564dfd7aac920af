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

/** The most sessions of MySQL accounts that run SQL at once. */
export const RELAYED_MAX = 256;

type Client = Readonly<{ address: string; close: () => void }>;

/**
 * Tracks the connections to the dump port. The node's own mysqld follows the log through this port, so no other client
 * may lock it out, with or without a password.
 *
 * A connection is first unauthenticated, then logged in, and then dumping. If one of the first two stages is full, an
 * older connection is closed to make room. If all dump slots are taken, the dump is refused.
 */
export class DumpSlots<T extends Client> {
  readonly #unauthenticated = new ConnectionsBySubnet<T>();
  readonly #loggedIn = new ConnectionsBySubnet<T>();
  /** These may be reading a snapshot for hours, so none is closed to make room. */
  readonly #relayed = new Set<T>();
  /** The clients that are dumping, each with the name that identifies it. */
  readonly #dumping = new Map<T, string>();

  come(client: T): void {
    enter(this.#unauthenticated, client);
  }

  loggedIn(client: T): void {
    this.#unauthenticated.delete(client);
    enter(this.#loggedIn, client);
  }

  /** Notes the login of a MySQL account. Returns false if there are too many such sessions. */
  relays(client: T): boolean {
    if (this.#relayed.size >= RELAYED_MAX) return false;
    this.#unauthenticated.delete(client);
    this.#relayed.add(client);
    return true;
  }

  /** The clients that have a dump slot. */
  get dumping(): readonly T[] {
    return [...this.#dumping.keys()];
  }

  /**
   * Gives the client a dump slot, or returns false if none is free. `own` is true for the node's own mysqld. As in
   * mysqld, an existing dump with the same `name` is closed, because it is the client's previous connection, which the
   * network dropped silently. The name '' matches no other client.
   */
  dump(client: T, own: boolean, name: string): boolean {
    for (const [before, its] of this.#dumping) {
      if (name === '' || its !== name) continue;
      this.#dumping.delete(before);
      before.close();
    }
    if (this.#dumping.size >= DUMP_CLIENTS_MAX + (own ? OWN_MAX : 0)) return false;
    this.#loggedIn.delete(client);
    this.#relayed.delete(client);
    this.#dumping.set(client, name);
    return true;
  }

  leave(client: T): void {
    for (const clients of [this.#unauthenticated, this.#loggedIn, this.#relayed, this.#dumping]) clients.delete(client);
  }

  closeAll(): void {
    for (const client of [...this.#unauthenticated, ...this.#loggedIn, ...this.#relayed, ...this.dumping])
      client.close();
  }
}

/**
 * Adds a client. If the stage is full, it first closes the oldest connection of the subnet that has the most. A working
 * client would have moved to the next stage by then.
 */
function enter<T extends Client>(clients: ConnectionsBySubnet<T>, client: T): void {
  if (clients.size >= DUMP_CLIENTS_MAX) {
    const [oldest] = clients.largest;
    if (oldest !== undefined) clients.delete(oldest);
    oldest?.close();
  }
  clients.add(client);
}
