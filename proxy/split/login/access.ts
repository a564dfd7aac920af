import { plainAddress } from '../../../base/connections-by-subnet.ts';
import { Networks } from '../../networks.ts';

/** From where an account may connect; `user` '*' stands for every account that has no entry of its own. */
export type AccessRule = Readonly<{ user: string; allow: readonly string[]; deny: readonly string[] }>;

/** Which addresses an account may come from. Denied wins over allowed; without `allow` every address is. */
export class Access {
  readonly #byUser: ReadonlyMap<string, Readonly<{ allow: Networks; deny: Networks }>>;

  /** Throws CONFIG_INVALID for what is no network. */
  constructor(rules: readonly AccessRule[]) {
    this.#byUser = new Map(
      rules.map(({ user, allow, deny }) => [user, { allow: new Networks(allow), deny: new Networks(deny) }]),
    );
  }

  /** `address` as a socket or a PROXY header says it. */
  mayConnect(user: string, address: string): boolean {
    const networks = this.#byUser.get(user) ?? this.#byUser.get('*');
    if (networks === undefined) return true;
    const plain = plainAddress(address);
    return !networks.deny.has(plain) && (networks.allow.empty || networks.allow.has(plain));
  }
}
