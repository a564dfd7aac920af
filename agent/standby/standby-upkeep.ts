// Checks the accounts of a standby cluster periodically.

import type { Query } from '../../mysqld/accounts/accounts.ts';
import { openEpoch, type TaskContext } from '../shared/context.ts';
import { StandbyAccounts } from './standby-accounts.ts';

const STATEMENT_MS_MAX = 5_000;
const PASSWORDS_EVERY_MS = 500;
/** This check reads the privileges of all accounts. */
const PRIVILEGES_EVERY_MS = 3_000;

/** Runs the checks of standby-accounts.ts in the background, on the master of a standby cluster. */
export class StandbyUpkeep {
  readonly #context: TaskContext;
  readonly #accounts: StandbyAccounts;
  #passwordsDue = Number.NEGATIVE_INFINITY;
  #privilegesDue = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#accounts = new StandbyAccounts(context.options.security, context.log);
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const { admin, clock, watch } = this.#context;
    if (!watch.standby || openEpoch(this.#context) === 0) return null;
    const query: Query = async (sql) => (await admin.runInBackground([sql], STATEMENT_MS_MAX))[0] ?? [];
    // Each pause counts from the end of the work, so that a slow check leaves time for the other tasks.
    if (clock.now() >= this.#passwordsDue) {
      return () =>
        this.#accounts.restorePasswords(query).finally(() => {
          this.#passwordsDue = clock.now() + PASSWORDS_EVERY_MS;
        });
    }
    if (clock.now() < this.#privilegesDue) return null;
    return () =>
      this.#accounts.revokePrivileges(query, this.#context.options.privilegedAccounts?.()).finally(() => {
        this.#privilegesDue = clock.now() + PRIVILEGES_EVERY_MS;
      });
  }
}
