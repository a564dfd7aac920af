// Implements `[proxy] distinct_connection_ids`.

import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';

/**
 * Keeps the connection ids of different mysqlds apart, so that a KILL which arrives at another server than its
 * statement finds no client there. The read-write and read-only ports cannot look into TLS, so they cannot stop it.
 *
 * Every mysqld counts its ids up from 1, and no setting changes that. So the proxy gives a client only a connection
 * whose id equals the node's id modulo a step, as auto_increment_increment does for rows. It skips any other connection
 * after its greeting, and opens the next one. A change of members changes the step, so a session from before
 * it may have an id that another node now gives out.
 */
export class ConnectionIds {
  /** The distance between the ids of one node. With 1, nothing is skipped. */
  step = 1;
  readonly #clock: Clock;
  readonly #log: Logger;
  /** For each node, how many skipped connections its mysqld should have closed by now. */
  readonly #overdue = new Map<number, number>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Whether a connection with this id has to be skipped. `skipped` counts those before it for the same client. */
  mustSkip(node: number, id: number, skipped: number): boolean {
    if (skipped >= SKIPS_MAX || this.#overdue.get(node)) return false;
    return id % this.step !== node % this.step && ruleHolds('connection-ids-are-distinct');
  }

  /**
   * Skips a connection. `end` sends the given bytes on it, and resolves when mysqld has closed it. mysqld closes first,
   * so that no port of the proxy's host is left in TIME_WAIT.
   *
   * The plugin connection_control holds such connections for longer and longer, and would use up max_connections. So
   * nothing is skipped on a server while it holds one.
   */
  async skip(node: number, end: (bytes: Buffer) => Promise<void>): Promise<void> {
    const closed = end(NO_LOGIN);
    const late = Promise.withResolvers<void>();
    const cancel = this.#clock.after(CLOSE_MS, () => {
      if (this.#count(node, 1) === 1) {
        this.#log.warn('a mysqld holds a skipped connection, so its connection ids are not distinct for now', { node });
      }
      void closed.then(() => this.#count(node, -1));
      late.resolve();
    });
    await Promise.race([closed, late.promise]);
    cancel();
  }

  #count(node: number, change: number): number {
    const count = (this.#overdue.get(node) ?? 0) + change;
    this.#overdue.set(node, count);
    return count;
  }
}

/** The smallest step that gives each of these nodes ids of its own. */
export function idStepOf(nodes: readonly number[]): number {
  let step = 1;
  while (new Set(nodes.map((node) => node % step)).size < new Set(nodes).size) step += 1;
  return step;
}

/**
 * Concurrent clients take each other's ids. With a step of 32, the chance of losing this often in a row is below 1 in
 * 10²⁰. The limit only stops a loop at a server that does not count its ids up.
 */
const SKIPS_MAX = 2000;
const CLOSE_MS = 1000;
/** This is too short for a login, so mysqld closes the connection without looking at any account. */
const NO_LOGIN = encodePacket(Buffer.from([0]), 1);
