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

/** `transaction` tells one transaction of the session from the next. It is 0 if the session only holds locks. */
export type Work = Readonly<{ transaction: number }>;

type Asker = Readonly<{ id: number; resolve: (work: Work | null) => void }>;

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
   * Returns the work that the session has at some moment after the call, or null if it has none or mysqld cannot be asked
   * now. Nobody waits for a login. It never rejects.
   */
  async of(target: Backend, id: number): Promise<Work | null> {
    const now = this.#clock.now();
    const server = this.#servers.get(target.node) ?? { waiting: null, connectedUntil: 0, pausedUntil: 0 };
    this.#servers.set(target.node, server);
    if (now < server.pausedUntil) return null;
    const { promise, resolve } = Promise.withResolvers<Work | null>();
    const isConnected = now < server.connectedUntil;
    if (server.waiting === null) void this.#askInTurn(target, server, [{ id, resolve }]);
    else if (isConnected) server.waiting.push({ id, resolve });
    return isConnected ? await promise : null;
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
      for (const [i, { resolve }] of askers.entries()) resolve(answers[i] ? { transaction: Number(answers[i]) } : null);
    }
    server.waiting = null;
  }
}
