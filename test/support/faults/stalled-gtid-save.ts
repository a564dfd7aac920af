// Holds mysqld between claiming its newest GTIDs and saving them (agent/recovery/unlisted-commits.ts).

import type { Connection } from 'mysql2/promise';
import { eventually } from '../wait.ts';

const ANSWER_MS = 200;

/** All three connections have the agent's account. */
export class StalledGtidSave {
  readonly #locker: Connection;
  readonly #asker: Connection;
  readonly #waiter: Connection;

  private constructor(locker: Connection, asker: Connection, waiter: Connection) {
    this.#locker = locker;
    this.#asker = asker;
    this.#waiter = waiter;
  }

  /** Saves the present GTIDs, and locks the gap in mysql.gtid_executed into which the next ones go. */
  static async begin(connect: () => Promise<Connection>): Promise<StalledGtidSave> {
    const [locker, asker, waiter] = [await connect(), await connect(), await connect()];
    for (const connection of [locker, asker, waiter]) connection.on('error', () => {});
    await locker.query('FLUSH LOCAL ENGINE LOGS; BEGIN');
    await locker.query(
      "SELECT * FROM mysql.gtid_executed WHERE source_uuid = @@server_uuid AND gtid_tag = '' AND interval_start = 1 << 40 FOR UPDATE",
    );
    return new StalledGtidSave(locker, asker, waiter);
  }

  /** Waits until a rotation holds the binlog's lock, as it does while a commit waits for its ack. */
  async rotationWaits(): Promise<void> {
    await eventually('the rotation holds the binlog', () =>
      this.#waiter.query({ sql: 'SHOW BINARY LOG STATUS', timeout: ANSWER_MS }).then(
        () => false,
        () => true,
      ),
    );
  }

  /**
   * Waits for the insert of the new GTIDs to block, and has InnoDB's thread go past them. Returns false if that thread
   * was first and is the one that waits, which happens in a few runs of a hundred.
   */
  async reached(): Promise<boolean> {
    const thread = await eventually('an insert into mysql.gtid_executed waits', async () => {
      const [rows] = await this.#asker.query(
        `SELECT t.NAME AS name FROM performance_schema.data_lock_waits w
         LEFT JOIN performance_schema.threads t ON t.THREAD_ID = w.REQUESTING_THREAD_ID`,
      );
      return (rows as { name: string | null }[])[0];
    });
    if (thread.name?.includes('gtid') === true) return false;
    await this.#asker.query('FLUSH LOCAL ENGINE LOGS');
    return true;
  }

  end(): void {
    for (const connection of [this.#locker, this.#asker, this.#waiter]) connection.destroy();
  }
}
