import { isIP } from 'node:net';

/** Of a client's socket: an IPv4 address seen through an IPv6 listener (`::ffff:10.0.0.1`) is the IPv4 address. */
export function plainAddress(address: string): string {
  const mapped = address.startsWith('::ffff:') ? address.slice(7) : '';
  return isIP(mapped) === 4 ? mapped : address;
}

/** Whom an address is counted with: of IPv6 anybody has a whole /64 for himself. */
export function networkOf(address: string): string {
  const plain = plainAddress(address);
  if (isIP(plain) !== 6) return plain;
  // In one spelling, without leading zeros, a dotted end or a zone.
  const { hostname } = new URL(`http://[${plain.replace(/%.*/, '')}]`);
  const [head = '', tail] = hostname.slice(1, -1).split('::');
  const groups = head === '' ? [] : head.split(':');
  const rest = tail === undefined || tail === '' ? [] : tail.split(':');
  const zeros = Array.from({ length: 8 - groups.length - rest.length }, () => '0');
  return `${[...groups, ...zeros, ...rest].slice(0, 4).join(':')}::/64`;
}

/** Guests by the network they come from: where there is no room for all, who comes in crowds should push out its own. */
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

  /** Those who come from where `address` does. */
  of(address: string): ReadonlySet<T> {
    return this.#networks.get(networkOf(address)) ?? new Set();
  }

  /** Those of the network that has most, the oldest first. */
  get largest(): ReadonlySet<T> {
    let largest: ReadonlySet<T> = new Set();
    for (const clients of this.#networks.values()) if (clients.size > largest.size) largest = clients;
    return largest;
  }

  *[Symbol.iterator](): Generator<T> {
    for (const clients of this.#networks.values()) yield* clients;
  }
}
