// Warns for as long as an account that has come from a source has no password here.

import { LOST_PASSWORDS_SQL, lostPasswordsWarning } from '../../../mysqld/accounts/lost-passwords.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 5_000;
const STATEMENT_MS_MAX = 5_000;

export class LostPasswordWatch implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  /** What mysqld had executed at the last look. Nothing can have changed while that is the same. */
  #lookedAt: string | undefined;
  #names: readonly string[] = [];

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  /** All nodes have the same accounts, so only the master warns about them. */
  get warnings(): readonly string[] {
    const { role, watch } = this.#context;
    return role() === 'master' ? [lostPasswordsWarning(this.#names, watch.standby)] : [];
  }

  due(): Work | null {
    const { admin, watch } = this.#context;
    const executed = watch.probe?.gtidExecuted;
    if (openEpoch(this.#context) === 0 || executed === this.#lookedAt) return null;
    return this.#interval.due(async () => {
      const [rows = []] = await admin.runInBackground([LOST_PASSWORDS_SQL], STATEMENT_MS_MAX);
      this.#names = rows.map((row) => String(row['name']));
      this.#lookedAt = executed;
    });
  }
}
