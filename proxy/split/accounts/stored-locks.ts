// Asks servers whether any trigger or view can take a named lock.

import type { Clock } from '../../../base/ports.ts';
import { STORED_LOCKS_FUNCTION } from '../../../mysql/stored-locks.ts';
import type { Backend } from '../../routing/view.ts';
import type { AccountLookup, Pace } from './account-lookup.ts';

const SQL = `SELECT mysql.${STORED_LOCKS_FUNCTION}() LIMIT 1`;

type Question = Readonly<{ node: number; epoch: number; askedAt: number; answer: Promise<boolean> }>;

/**
 * The query reads every stored definition, which can take seconds, and all sessions need it just when a new master is
 * busiest. So they share that master's answer, and wait for it, because a query that is given up would still run there.
 */
export class StoredLocks {
  readonly #accounts: AccountLookup;
  readonly #clock: Clock;
  #ofMaster: Question | null = null;

  constructor(accounts: AccountLookup, clock: Clock) {
    this.#accounts = accounts;
    this.#clock = clock;
  }

  /**
   * Returns what the server says at some time after `since`. `epoch` is 0 for a replica. A server without the function,
   * as during an upgrade, gives false. Rejects with MYSQL_DOWN or ServerRefused.
   */
  existOn(target: Backend, epoch: number, since: number): Promise<boolean> {
    if (epoch === 0) return this.#ask(target, 'quick');
    const last = this.#ofMaster;
    if (last?.node === target.node && last.epoch === epoch && last.askedAt > since) return last.answer;
    const question = { node: target.node, epoch, askedAt: this.#clock.now(), answer: this.#ask(target, 'slow') };
    this.#ofMaster = question;
    question.answer.catch(() => {
      if (this.#ofMaster === question) this.#ofMaster = null;
    });
    return question.answer;
  }

  async #ask(target: Backend, pace: Pace): Promise<boolean> {
    const rows = await this.#accounts.query(target, SQL, pace);
    return rows !== null && rows[0]?.[0] !== '0';
  }
}
