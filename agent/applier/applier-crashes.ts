/**
 * Notices a replica whose mysqld crashes at the same place in the log after every start. A damaged page or a bug in
 * MySQL's applier causes that. There is no applier error to act on, and only a copy from another node gets past it.
 */
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { isCrash, type MysqldExit } from '../../mysqld/mysqld-host.ts';

const CRASHES_MAX = 3;

export class ApplierCrashes {
  /** What mysqld had executed when it was last attached to the log, and what it lacked then. */
  #executed = GtidSet.EMPTY;
  #lacked = GtidSet.EMPTY;
  #pid: number | null = null;
  #crashes = 0;
  #refusal = '';

  /** Called before mysqld is attached to the log. Returns false if this process was attached before. */
  attaching(pid: number, gtidExecuted: string, logSet: string): boolean {
    if (pid === this.#pid) return false;
    const executed = GtidSet.parse(gtidExecuted);
    if (!executed.isSubsetOf(this.#executed)) this.#crashes = 0;
    this.#pid = pid;
    this.#executed = executed;
    // The log may grow faster than a donor follows it, so the set of the first crash is kept.
    if (this.#crashes === 0) this.#lacked = GtidSet.parse(logSet).subtract(executed);
    return true;
  }

  /** A mysqld that has caught up did not crash because of the log. A client's query may have crashed it. */
  sawExecuted(gtidExecuted: string): void {
    if (this.#lacked.isEmpty || !this.#lacked.isSubsetOf(GtidSet.parse(gtidExecuted))) return;
    this.#lacked = GtidSet.EMPTY;
    this.#crashes = 0;
  }

  ended(exit: MysqldExit): void {
    if (exit.pid === this.#pid && isCrash(exit) && !this.#lacked.isEmpty) this.#crashes += 1;
  }

  /** Records why no re-clone has begun; '' if one has. */
  noteRefusal(refusal: string): void {
    this.#refusal = refusal;
  }

  get warnings(): readonly string[] {
    return this.reason === '' || this.#refusal === '' ? [] : [this.#refusal];
  }

  /** Why the data should be replaced; '' if it should not. */
  get reason(): string {
    if (this.#crashes < CRASHES_MAX) return '';
    return `mysqld has crashed ${this.#crashes} times in a row at the same place in the log`;
  }

  /** The transactions that a donor must have, because one of them crashes mysqld; '' if there are none. */
  get blockedAt(): string {
    return this.reason === '' ? '' : this.#lacked.toString();
  }
}
