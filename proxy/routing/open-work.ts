// Asks a mysqld directly whether a session still has its open work.

import type { Clock } from '../../base/ports.ts';
import { OPEN_WORK_FUNCTION } from '../../mysql/stored-locks.ts';
import type { Backend } from './view.ts';

/** A server that could not answer is left alone for this long. */
const PAUSE_MS = 5000;
/** The connection of the last query is still open for this long. */
const CONNECTED_MS = 1500;

/** Runs a query as the proxy's own account. Resolves with null if the server does not allow it. */
export type OwnQuery = (target: Backend, sql: string) => Promise<readonly (readonly (string | null)[])[] | null>;

type Asker = Readonly<{ id: number; resolve: (isOpen: boolean) => void }>;

/** `waiting` is set while a query runs. Those who ask meanwhile share the next one. */
type Server = { waiting: Asker[] | null; connectedUntil: number; pausedUntil: number };

/**
 * A drain has to know between statements whether a session's work is still open. The question of session-states.ts
 * crosses three processes, and takes as long as ten short statements. This one is a single round trip. Its answer can
 * only let a session go on, and never closes one.
 */
export class OpenWork {
  readonly #query: OwnQuery;
  readonly #clock: Clock;
  readonly #servers = new Map<number, Server>();

  constructor(query: OwnQuery, clock: Clock) {
    this.#query = query;
    this.#clock = clock;
  }

  /**
   * Returns true if the session has open work at some moment after the call, and false if it has none or mysqld cannot be
   * asked now. Nobody waits for a login. It never rejects.
   */
  async isOpen(target: Backend, id: number): Promise<boolean> {
    const now = this.#clock.now();
    const server = this.#servers.get(target.node) ?? { waiting: null, connectedUntil: 0, pausedUntil: 0 };
    this.#servers.set(target.node, server);
    if (now < server.pausedUntil) return false;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const isConnected = now < server.connectedUntil;
    if (server.waiting === null) void this.#askInTurn(target, server, [{ id, resolve }]);
    else if (isConnected) server.waiting.push({ id, resolve });
    return isConnected && (await promise);
  }

  async #askInTurn(target: Backend, server: Server, waiting: Asker[]): Promise<void> {
    server.waiting = waiting;
    while (waiting.length > 0) {
      const askers = waiting.splice(0);
      const calls = askers.map(({ id }) => `IFNULL(mysql.${OPEN_WORK_FUNCTION}(${id}), '')`);
      // The server may have no connection left, or lack the function during an upgrade.
      const rows = await this.#query(target, `SELECT CONCAT_WS(',', ${calls.join()}) LIMIT 1`).catch(() => null);
      if (rows === null) server.pausedUntil = this.#clock.now() + PAUSE_MS;
      else server.connectedUntil = this.#clock.now() + CONNECTED_MS;
      const answers = rows?.[0]?.[0]?.split(',') ?? [];
      for (const [i, { resolve }] of askers.entries()) resolve(Boolean(answers[i]));
    }
    server.waiting = null;
  }
}
