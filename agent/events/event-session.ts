// The SQL session in which the master alters scheduled events.

import { PhxError } from '../../base/errors.ts';
import type { MysqldAdmin } from '../../mysqld/mysqld-admin.ts';
import { isLockError, type RunStatements } from '../../mysqld/objects/event-states.ts';

/** Each ALTER EVENT waits for its acknowledgement. */
export const STATEMENT_MS_MAX = 5_000;

/** Has a connection of its own, or uses that of the background tasks if clients have taken all others. */
export class EventSession implements Disposable {
  readonly run: RunStatements;
  readonly #own: Readonly<{ destroy(): void }> | null;

  private constructor(run: RunStatements, own: Readonly<{ destroy(): void }> | null) {
    this.run = run;
    this.#own = own;
  }

  static async open(admin: MysqldAdmin): Promise<EventSession> {
    const own = admin.ownConnection();
    try {
      await own.run(['SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1'], STATEMENT_MS_MAX);
      return new EventSession((statements) => own.run(statements, STATEMENT_MS_MAX), own);
    } catch (error) {
      own.destroy();
      if (!(error instanceof PhxError) || error.code !== 'MYSQL_DOWN') throw error;
    }
    return new EventSession((statements) => admin.runInBackground(statements, STATEMENT_MS_MAX), null);
  }

  /**
   * Makes clients' DDL wait, because an ALTER EVENT between our reading and our own would be undone. If a long DDL is
   * under way, `work` runs without the lock. If `work` fails, the lock ends with the session.
   */
  async withoutOtherDdl<T>(work: () => Promise<T>): Promise<T> {
    if (this.#own === null) return await work();
    await this.run(['LOCK INSTANCE FOR BACKUP']).catch((error: unknown) => {
      if (!isLockError(error)) throw error;
    });
    const result = await work();
    await this.run(['UNLOCK INSTANCE']);
    return result;
  }

  [Symbol.dispose](): void {
    this.#own?.destroy();
  }
}
