/** Groups client connections by the subnet that they come from. */
import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';

/**
 * Normalises a client's address. An IPv6 listener reports an IPv4 client as `::ffff:10.0.0.1`; this returns `10.0.0.1`.
 */
export function plainAddress(address: string): string {
  const mapped = address.startsWith('::ffff:') ? address.slice(7) : '';
  return isIP(mapped) === 4 ? mapped : address;
}

/** Returns the group of an address: the address itself for IPv4, and its /64 for IPv6, where one client owns a /64. */
export function networkOf(address: string): string {
  const plain = plainAddress(address);
  if (isIP(plain) !== 6) return plain;
  const { parts } = ipaddr.IPv6.parse(plain.replace(/%.*/, ''));
  return `${parts
    .slice(0, 4)
    .map((part) => part.toString(16))
    .join(':')}::/64`;
}

/** Connections grouped by subnet. A full listener uses this to evict from the subnet with the most connections. */
export class ConnectionsBySubnet<T extends Readonly<{ address: string }>> {
  readonly #networks = new Map<string, Set<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(client: T): void {
    const network = networkOf(client.address);
    const clients = this.#networks.get(network) ?? new Set();
    this.#networks.set(network, clients);
    if (!clients.has(client)) this.#size += 1;
    clients.add(client);
  }

  delete(client: T): void {
    const network = networkOf(client.address);
    const clients = this.#networks.get(network);
    if (clients?.delete(client) !== true) return;
    this.#size -= 1;
    if (clients.size === 0) this.#networks.delete(network);
  }

  /** Returns the connections from the same subnet as `address`. */
  of(address: string): ReadonlySet<T> {
    return this.#networks.get(networkOf(address)) ?? new Set();
  }

  /** The connections of the subnet that has the most, oldest first. */
  get largest(): ReadonlySet<T> {
    let largest: ReadonlySet<T> = new Set();
    for (const clients of this.#networks.values()) if (clients.size > largest.size) largest = clients;
    return largest;
  }

  *[Symbol.iterator](): Generator<T> {
    for (const clients of this.#networks.values()) yield* clients;
  }
}
