// Decides whether an address is in a list of networks, such as allow_from.

import { BlockList, isIP } from 'node:net';
import { PhxError } from '../../base/errors.ts';

type Family = 'ipv4' | 'ipv6';
const familyOf = (address: string): Family | null =>
  ({ 0: null, 4: 'ipv4', 6: 'ipv6' })[isIP(address)] as Family | null;

/** A list of networks as an administrator writes them: `10.0.0.0/8`, `2001:db8::/32`, `192.0.2.7`. */
export class Networks {
  readonly #list = new BlockList();
  readonly empty: boolean;

  /** Throws CONFIG_INVALID for an entry that is neither an address nor a network. */
  constructor(networks: readonly string[]) {
    this.empty = networks.length === 0;
    for (const text of networks) {
      const fault = networkFault(text);
      if (fault !== null) throw new PhxError('CONFIG_INVALID', fault);
      const [address = '', bits] = text.split('/');
      const family = familyOf(address) as Family;
      this.#list.addSubnet(address, bits === undefined ? (family === 'ipv4' ? 32 : 128) : Number(bits), family);
    }
  }

  /** `address` must have passed through plainAddress. Returns false for text that is not an address. */
  has(address: string): boolean {
    const family = familyOf(address);
    return !this.empty && family !== null && this.#list.check(address, family);
  }
}

/** Returns why `text` is not a network, or null if it is one. */
export function networkFault(text: string): string | null {
  const [address = '', bits, ...more] = text.split('/');
  const family = familyOf(address);
  const most = family === 'ipv4' ? 32 : 128;
  const fits = bits === undefined || (/^\d{1,3}$/.test(bits) && Number(bits) <= most);
  if (family !== null && !address.includes('%') && fits && more.length === 0) return null;
  return `${JSON.stringify(text)} is not an address or a network (10.0.0.0/8, 192.0.2.7, 2001:db8::/32)`;
}
