// Carries out the order of `phxsql keep-history` to set this node's history aside.

import type { Logger } from '../../../base/ports.ts';
import type { AgentReport, SetAsideRequest } from '../../../proto/binlogsvr-types.ts';

export type GivingUpPort = Readonly<{
  log: Logger;
  hasMysql: () => boolean;
  changed: () => void;
}>;

/**
 * The data goes first, because a mysqld must never be attached to a log of another history. The order is only in
 * memory. If the process ends in between, the node still has one history, and the operator repeats the command.
 */
export class GivingUp {
  readonly #port: GivingUpPort;
  #order: Readonly<{ data: boolean; dropStore: (() => void) | null }> | null = null;
  #hasEnded = false;

  constructor(port: GivingUpPort) {
    this.#port = port;
  }

  /** While this is not '', the agent keeps mysqld stopped. With 'data' it also sets the data aside. */
  get what(): '' | 'store' | 'data' {
    return this.#order === null ? '' : this.#order.data ? 'data' : 'store';
  }

  get dropsStore(): boolean {
    return Boolean(this.#order?.dropStore);
  }

  /** `dropStore` marks the store to be set aside, and restarts the node. */
  begin({ data, store }: SetAsideRequest, dropStore: () => void): void {
    if (this.#order !== null) return;
    this.#port.log.event('store', 'an operator has chosen another history, so this node sets its own aside', {
      data,
      store,
    });
    this.#order = { data, dropStore: store ? dropStore : null };
    if (!this.#port.hasMysql()) this.#end();
    this.#port.changed();
  }

  reported({ gaveUp = '' }: AgentReport): void {
    if (this.#order !== null && gaveUp === this.what) this.#end();
  }

  #end(): void {
    const dropStore = this.#order?.dropStore;
    if (!dropStore) this.#order = null;
    else if (!this.#hasEnded) dropStore();
    this.#hasEnded = Boolean(dropStore);
    this.#port.changed();
  }
}
