// This file restricts the addresses from which each user may connect to the statement-aware port.

import { plainAddress } from '../../../base/connections-by-subnet.ts';
import { Networks } from '../../net/networks.ts';

/** Says from where a user may connect. The user '*' stands for every user without a rule of its own. */
export type AccessRule = Readonly<{ user: string; allow: readonly string[]; deny: readonly string[] }>;

/** Applies the rules of [[split.access]]. `deny` wins over `allow`, and an empty `allow` allows every address. */
export class Access {
  readonly #byUser: ReadonlyMap<string, Readonly<{ allow: Networks; deny: Networks }>>;

  /** Throws CONFIG_INVALID for an entry that is not a network. */
  constructor(rules: readonly AccessRule[]) {
    this.#byUser = new Map(
      rules.map(({ user, allow, deny }) => [user, { allow: new Networks(allow), deny: new Networks(deny) }]),
    );
  }

  /** `address` comes from a socket or a PROXY header. */
  mayConnect(user: string, address: string): boolean {
    const networks = this.#byUser.get(user) ?? this.#byUser.get('*');
    if (networks === undefined) return true;
    const plain = plainAddress(address);
    return !networks.deny.has(plain) && (networks.allow.empty || networks.allow.has(plain));
  }
}
