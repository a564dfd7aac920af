// Reads the warnings about how mysqld was set up and started, and about data that was set aside, for the status.

import type { Trouble } from '../../../mysqld/troubles.ts';
import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 10_000;

export class SetupWarnings implements Task {
  warnings: readonly string[] = [];
  troubles: readonly Trouble[] = [];
  readonly #server: TaskContext['server'];
  readonly #interval: Interval;

  constructor({ server, clock }: TaskContext) {
    this.#server = server;
    this.#interval = new Interval(clock, EVERY_MS);
  }

  due(): Work | null {
    return this.#interval.due(async () => {
      const { startup, lastCommit, unlogged } = this.#server;
      const errant = await unlogged.errantSetAside();
      this.troubles = errant.map(({ folder, gtids }) => ({
        kind: 'setAside',
        facts: { folder, gtids: String(gtids) },
      }));
      this.warnings = [...(await startup.warnings()), await lastCommit.warning()];
    });
  }
}
