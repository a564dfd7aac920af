import { ConnectionsBySubnet } from '../../base/connections-by-subnet.ts';

/** Replicas and CDC clients that are served at once; as many more may be about to log in, and as many about to say what they want. */
export const DUMP_CLIENTS_MAX = 64;
/** Beside them, of the node's own mysqld: its connection, and the one before where nobody has noticed yet that it is gone. */
const OWN_MAX = 2;

type Guest = Readonly<{ address: string; close: () => void }>;

/**
 * Who is at the dump port. The node's own mysqld follows the log through it, so nobody may keep that out, with a password or without:
 *
 *   come ──► stranger ──► logged in ──► dumps, or is refused: all places are taken
 *                └─────────────┴── one too many: room is made
 */
export class DumpSlots<T extends Guest> {
  readonly #strangers = new ConnectionsBySubnet<T>();
  readonly #loggedIn = new ConnectionsBySubnet<T>();
  /** With the name each follows under. */
  readonly #dumping = new Map<T, string>();

  come(guest: T): void {
    enter(this.#strangers, guest);
  }

  loggedIn(guest: T): void {
    this.#strangers.delete(guest);
    enter(this.#loggedIn, guest);
  }

  /**
   * False: there is no place. `own`: it is the node's mysqld. Who follows under the same `name` is closed, as by a mysqld: it is the
   * connection before, which the network dropped without a word. '' is nobody's name.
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

/** The oldest of the largest crowd makes room: what is alive has gone on by then. */
function enter<T extends Guest>(guests: ConnectionsBySubnet<T>, guest: T): void {
  if (guests.size >= DUMP_CLIENTS_MAX) {
    const [oldest] = guests.largest;
    if (oldest !== undefined) guests.delete(oldest);
    oldest?.close();
  }
  guests.add(guest);
}
