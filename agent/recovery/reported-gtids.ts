// Decides which GTIDs the agent reports as executed.

import { ruleHolds } from '../../base/rules.ts';

/** InnoDB writes its redo log out every second, so what was executed this long ago survives the death of mysqld. */
const WRITTEN_AFTER_MS = 2_000;

/**
 * The GTIDs that the agent reports as executed; the log is purged by them. While no mysqld answers, the last answer
 * counts. An unsynced master can lose its last commits when it is killed, so an older answer counts for it.
 */
export class ReportedGtids {
  #withoutMysqld = '';
  #recent: Readonly<{ at: number; gtids: string }> | null = null;
  #written = '';

  /** `executed` is undefined while no mysqld answers. */
  report(executed: string | undefined, unsynced: boolean, now: number): string {
    if (executed === undefined) {
      this.#recent = null;
      return this.#withoutMysqld;
    }
    if (this.#recent === null || !unsynced) {
      this.#recent = { at: now, gtids: executed };
      this.#written = executed;
    } else if (now - this.#recent.at >= WRITTEN_AFTER_MS) {
      this.#written = this.#recent.gtids;
      this.#recent = { at: now, gtids: executed };
    }
    this.#withoutMysqld = ruleHolds('dead-master-reports-less') ? this.#written : executed;
    return executed;
  }

  /** The data is being replaced, so nothing that was reported of it counts any more. */
  forget(): void {
    this.#withoutMysqld = '';
  }
}
