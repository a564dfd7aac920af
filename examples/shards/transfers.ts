// Clients that move money between accounts through the engine, and remember what was acknowledged.

import { randomInt } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { until, WAIT_MS } from './poll.ts';
import { connect, type Login } from './sql.ts';

const RECONNECT_MS = 50;

/** Runs one transfer as one transaction. The lower account is locked first, because no shard would see a deadlock. */
export async function transfer(session: Connection, id: number, from: number, to: number): Promise<void> {
  const amount = randomInt(1, 10);
  const [lower, higher] = from < to ? [from, to] : [to, from];
  await session.query('BEGIN');
  for (const account of [lower, higher]) {
    const change = account === from ? -amount : amount;
    await session.query(`UPDATE accounts SET balance = balance + ${change} WHERE id = ${account}`);
    await session.query(`INSERT INTO entries (transfer, account_id, amount) VALUES (${id}, ${account}, ${change})`);
  }
  await session.query('COMMIT');
}

export class Transfers {
  static #lastId = 0;
  /** The ids of the transfers whose COMMIT returned OK, with the time (performance.now) at which it did. */
  readonly acknowledged = new Map<number, number>();
  readonly errors: string[] = [];
  readonly #clients: readonly Promise<void>[];
  #stopped = false;

  /** Each client takes the two accounts of its next transfer from `pick`. */
  constructor(login: Login, clients: number, pick: () => readonly [from: number, to: number]) {
    this.#clients = Array.from({ length: clients }, () => this.#run(login, pick));
  }

  /** Waits until `count` more transfers have been acknowledged. */
  async untilMore(count: number): Promise<void> {
    const goal = this.acknowledged.size + count;
    await until('more transfers are acknowledged', WAIT_MS, () => this.acknowledged.size >= goal);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#clients);
  }

  async #run(login: Login, pick: () => readonly [number, number]): Promise<void> {
    while (!this.#stopped) {
      let session: Connection | undefined;
      try {
        session = await connect(login);
        while (!this.#stopped) {
          Transfers.#lastId += 1;
          const id = Transfers.#lastId;
          await transfer(session, id, ...pick());
          this.acknowledged.set(id, performance.now());
        }
      } catch (error) {
        this.errors.push((error as Error).message);
        // The engine keeps a failed transaction open, with its locks on the other shards.
        await session?.query('ROLLBACK').catch(() => {});
        await pause(RECONNECT_MS);
      } finally {
        session?.destroy();
      }
    }
  }
}
