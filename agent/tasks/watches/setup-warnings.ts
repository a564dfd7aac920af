// Reads the warnings about how mysqld was set up and started, and about data that was set aside, for the status.

import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 10_000;

export class SetupWarnings implements Task {
  warnings: readonly string[] = [];
  readonly #server: TaskContext['server'];
  readonly #interval: Interval;

  constructor({ server, clock }: TaskContext) {
    this.#server = server;
    this.#interval = new Interval(clock, EVERY_MS);
  }

  due(): Work | null {
    return this.#interval.due(async () => {
      const { startup, lastCommit, unlogged } = this.#server;
      const errant = (await unlogged.errantSetAside()).map(
        ({ folder, gtids }) =>
          `${folder} holds the transactions ${gtids}, which the cluster lacks although clients may have been told that ` +
          'they committed; take from it what you need (docs/RECOVERY.md#read-data-that-was-set-aside), and then move or delete it',
      );
      this.warnings = [...(await startup.warnings()), await lastCommit.warning(), ...errant];
    });
  }
}
