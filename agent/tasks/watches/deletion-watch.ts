// Notices that the binlog of a running mysqld was deleted (recovery/deleted-binlog.ts).

import { runTask } from '../../../base/background.ts';
import { replaceDeletedBinlog } from '../../recovery/deleted-binlog.ts';
import { isServing, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 1_000;

export class DeletionWatch implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  #isChecking = false;
  #isDeleted = false;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  /** Checks the files. That has to happen before mysqld rotates and needs no connection, so it waits for no task. */
  update(): void {
    if (!this.#isChecking && isServing(this.#context)) void this.#interval.due(() => this.#check())?.();
  }

  due(): Work | null {
    if (!this.#isDeleted || !isServing(this.#context)) return null;
    this.#isDeleted = false;
    return () => replaceDeletedBinlog(this.#context, 'runInBackground');
  }

  async #check(): Promise<void> {
    const { server, watch } = this.#context;
    this.#isChecking = true;
    await runTask(this.#context, 'binlog_file', async () => {
      this.#isDeleted = (await server.binlog.deletions.guardCurrentFile(watch.pid)) !== 'present';
    });
    this.#isChecking = false;
  }
}
