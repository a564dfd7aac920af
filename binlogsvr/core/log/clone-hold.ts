// Keeps the log that this node needs after a re-clone.

import { runTask, type TaskHost } from '../../../base/background.ts';
import { type InstanceId, instanceId } from '../../../base/brands.ts';
import type { PurgeHold, Purger } from './purger.ts';

/**
 * Prevents purging while this node is re-cloned. CLONE copies no binlog, so the node must keep the log from the point
 * at which the copy began. Each report from the agent renews the hold, and a report without a clone ends it once MySQL
 * has caught up. If the agent stops reporting, the hold expires after HOLD_EXPIRY_MS.
 */
export class CloneHold {
  readonly #purger: Pick<Purger, 'hold' | 'firstRetained'>;
  readonly #host: TaskHost;
  #base = '';
  #hold: PurgeHold | null = null;
  /** The end of the log at the time the copy finished, or null until then. */
  #until: InstanceId | null = null;
  #reached = 0;

  constructor(purger: Pick<Purger, 'hold' | 'firstRetained'>, host: TaskHost) {
    this.#purger = purger;
    this.#host = host;
  }

  /**
   * Handles a report from the agent. `base` is the GTID set at which the copy began, or '' if no copy is running. The
   * log has none of those GTIDs after `index`. `applied` is the end of the log. After the copy has finished, MySQL must
   * still execute what was logged during it.
   */
  report(base: string, index: InstanceId, applied: InstanceId): void {
    if (base === '' && this.#hold !== null) {
      this.#until ??= applied;
      if (index < this.#until) {
        if (index > this.#reached) this.#hold.renew(); // If MySQL makes no progress, the hold expires.
        this.#reached = index;
        return;
      }
    }
    if (base === this.#base) {
      this.#hold?.renew();
      return;
    }
    this.#hold?.release();
    this.#hold = null;
    this.#until = null;
    this.#reached = 0;
    this.#base = '';
    if (base === '') return;
    // If this fails, the next report tries again.
    void runTask(this.#host, 'clone_hold', () => {
      // An index that is not known exactly is too low, so the hold then keeps more than it needs to.
      const from = instanceId(Math.max(index + 1, this.#purger.firstRetained));
      this.#hold = this.#purger.hold('the clone of this node', from);
      this.#base = base;
    }).then((reason) => {
      if (reason !== null) this.#host.log.warn('cannot hold the log for a clone', { reason });
    });
  }
}
