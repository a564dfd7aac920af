// Decides whether a statement whose server was lost may run on another one.

import type { BackendSession } from '../connections/backend-session.ts';
import { ServerConnection, ServerRefused } from '../connections/server-connection.ts';
import type { Servers } from '../servers/servers.ts';

/** A read that has lost this many servers may be what crashes them. */
const SERVERS_LOST_MAX = 2;
/** A read that has run for this long may have used up its server's memory. */
export const LONG_READ_MS = 1000;

/** Counts the servers that one command has lost, so that the port does not carry a deadly read from server to server. */
export class LostServers {
  readonly #servers: Servers;
  #count = 0;

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  beginCommand(): void {
    this.#count = 0;
  }

  /** Notes that `backend` was lost during the statement. Returns why that must not be repeated, or '' if it may be. */
  async note(backend: BackendSession): Promise<string> {
    const { clock, view } = this.#servers.host;
    const ranMs = clock.now() - backend.usedAt;
    if (view.stopping?.includes(backend.target.node) && !backend.isMaster) return '';
    this.#count += 1;
    const isLast = this.#count >= SERVERS_LOST_MAX;
    const lostTooMany = `${this.#count} servers were lost while they ran this statement`;
    if (isLast && backend.isMaster) return lostTooMany;
    if (!(isLast || ranMs >= LONG_READ_MS) || !(await this.#hasCrashed(backend))) return '';
    if (isLast) return lostTooMany;
    const seconds = (ranMs / 1000).toFixed(1);
    return `the server went down after it had run this statement for ${seconds} s, so the statement was not repeated`;
  }

  /** A server also closes a session that was killed, for example because it blocked the applier. It still greets then. */
  async #hasCrashed({ connection, target }: BackendSession): Promise<boolean> {
    const { host, identity } = this.#servers;
    if (!connection.wasClosedByServer || host.view.stopping?.includes(target.node)) return false;
    try {
      (await ServerConnection.dial(target, 0, host.backend, identity.client)).close();
      return false;
    } catch (error) {
      return !(error instanceof ServerRefused);
    }
  }
}
