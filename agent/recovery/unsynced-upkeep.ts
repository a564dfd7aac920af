// Syncs an unsynced master's binlog in the background.

import { openEpoch, type TaskContext } from '../shared/context.ts';

const SYNC_EVERY_MS = 1_000;

/**
 * Syncs the binlog of a master that does not sync at each commit (unsynced-master.ts) in the background. mysqld syncs a
 * binlog file when it rotates, and all commits wait for that. This keeps the wait short.
 */
export class UnsyncedUpkeep {
  readonly #context: TaskContext;
  #syncDue = 0;
  #syncedAt = '';

  constructor(context: TaskContext) {
    this.#context = context;
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const { clock, watch } = this.#context;
    if (openEpoch(this.#context) === 0 || !watch.unsynced) return null;
    const executed = watch.probe?.gtidExecuted ?? '';
    return clock.now() >= this.#syncDue && executed !== this.#syncedAt ? () => this.#syncBinlog(executed) : null;
  }

  async #syncBinlog(executed: string): Promise<void> {
    const { clock, server } = this.#context;
    this.#syncedAt = executed;
    try {
      await server.binlog.syncNewest();
    } finally {
      this.#syncDue = clock.now() + SYNC_EVERY_MS;
    }
  }
}
