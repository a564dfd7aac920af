// Runs the agent's background tasks in their order of importance.

import { reasonOf } from '../../base/errors.ts';
import { BatchedApply } from '../applier/batched-apply.ts';
import { UnsyncedUpkeep } from '../recovery/unsynced-upkeep.ts';
import type { TaskContext } from '../shared/context.ts';
import { StandbyUpkeep } from '../standby/standby-upkeep.ts';
import { DeletionWatch } from './deletion-watch.ts';
import { Housekeeping } from './housekeeping.ts';
import { SafetyChecks } from './safety-checks.ts';

/**
 * Runs the agent's background tasks on mysqld, one at a time and on their own connection, so that they never delay a
 * role change. A task that fails runs again. Safety checks come first.
 */
export class TaskRunner {
  readonly housekeeping: Housekeeping;
  readonly batchedApply: BatchedApply;
  readonly #safetyChecks: SafetyChecks;
  readonly #deletions: DeletionWatch;
  readonly #unsynced: UnsyncedUpkeep;
  readonly #standby: StandbyUpkeep;
  readonly #log: TaskContext['log'];
  readonly #watch: TaskContext['watch'];
  #busy = false;
  /** Why a safety check last failed; '' once one has succeeded. */
  #unguarded = '';

  constructor(context: TaskContext) {
    this.#safetyChecks = new SafetyChecks(context);
    this.#deletions = new DeletionWatch(context);
    this.#unsynced = new UnsyncedUpkeep(context);
    this.#standby = new StandbyUpkeep(context);
    this.housekeeping = new Housekeeping(context);
    this.batchedApply = new BatchedApply(context);
    this.#log = context.log;
    this.#watch = context.watch;
  }

  /** Called after each answered probe. */
  update(): void {
    this.#deletions.update();
    if (this.#busy) return;
    const batchWork = this.batchedApply.due();
    if (batchWork === null) {
      this.#startNext();
      return;
    }
    // Under load there are holes after every probe, so the other work follows it and does not wait for a turn of its
    // own.
    this.#busy = true;
    void batchWork()
      .catch((error: unknown) =>
        this.#log.debug('gtid_executed still has gaps from batched apply', { reason: reasonOf(error) }),
      )
      .then(() => {
        this.#busy = false;
        if (this.#watch.probe !== null) this.#startNext();
      });
  }

  #startNext(): void {
    const guard = this.#safetyChecks.due() ?? this.#deletions.due() ?? this.#standby.due();
    const work = guard ?? this.housekeeping.due() ?? this.#unsynced.due();
    if (work === null) return;
    this.#busy = true;
    work()
      .then(() => {
        if (guard !== null) this.#unguarded = '';
      })
      .catch((error: unknown) => {
        if (guard === null) this.#log.debug('a maintenance task failed', { reason: reasonOf(error) });
        else this.#warn(reasonOf(error));
      })
      .finally(() => {
        this.#busy = false;
      });
  }

  /** Logs each reason only once, because the check is retried at once. */
  #warn(reason: string): void {
    if (reason !== this.#unguarded) this.#log.warn('a safety check on mysqld failed', { reason });
    this.#unguarded = reason;
  }
}
