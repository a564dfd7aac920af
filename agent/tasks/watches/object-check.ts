/** Opens every object once after a node's MySQL has changed, and keeps watching those that it cannot read. */

import type { Query } from '../../../mysqld/mysqld-admin.ts';
import {
  isOfTheVersion,
  listObjects,
  type StoredObject,
  tryToOpen,
  type Unreadable,
} from '../../../mysqld/objects/unreadable-objects.ts';
import type { TaskContext } from '../../shared/context.ts';

const STATEMENT_MS_MAX = 10_000;
/** The other tasks get their turn after this time. */
const STEP_MS = 200;
const AGAIN_MS = 5_000;
/** A report names this many. */
const NAMED_MAX = 20;

export class ObjectCheck {
  readonly #context: TaskContext;
  /** The mysqld process that the other fields are about. */
  #pid: number | null = null;
  /** It is null until the objects have been listed. */
  #waiting: StoredObject[] | null = null;
  readonly #found = new Map<string, Unreadable>();
  #isDone = false;
  #due = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  get isRunning(): boolean {
    const { watch } = this.#context;
    return this.#pid !== watch.pid || this.#waiting?.length !== 0;
  }

  /** Each entry names an object and MySQL's error. They stay while mysqld restarts. */
  get unreadable(): readonly string[] {
    return [...this.#found.keys()]
      .sort()
      .slice(0, NAMED_MAX)
      .map((name) => `${name} (${this.#found.get(name)?.reason})`);
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const { clock, watch } = this.#context;
    if (this.#pid !== watch.pid) [this.#pid, this.#waiting, this.#isDone] = [watch.pid, null, false];
    return this.#isDone || clock.now() < this.#due ? null : () => this.#step();
  }

  async #step(): Promise<void> {
    const { admin, clock, server } = this.#context;
    const connection = admin.ownConnection();
    const query: Query = async (sql) => (await connection.run([sql], STATEMENT_MS_MAX))[0] ?? [];
    let hasMore = false;
    try {
      if (this.#waiting === null && (await server.checkedVersion.isCurrent())) this.#waiting = [];
      await query('SET SESSION lock_wait_timeout = 1');
      this.#waiting ??= [...(await listObjects(query))];
      // When all have been opened, those that failed are tried again, because somebody may have mended them.
      const queue = this.#waiting.length > 0 ? this.#waiting : [...this.#found.values()];
      hasMore = await this.#openSome(queue, query);
    } finally {
      connection.destroy();
      this.#due = clock.now() + (hasMore ? 0 : AGAIN_MS);
    }
    if (this.#waiting.length > 0 || this.#found.size > 0) return;
    await server.checkedVersion.save();
    this.#isDone = true;
  }

  /** Takes objects off the end of `queue`. Returns true if it could have gone on at once. */
  async #openSome(queue: StoredObject[], query: Query): Promise<boolean> {
    const { clock, log } = this.#context;
    const end = clock.now() + STEP_MS;
    for (let object = queue.at(-1); object !== undefined; object = queue.at(-1)) {
      if (clock.now() >= end) return queue === this.#waiting;
      const result = await tryToOpen(object, query);
      queue.pop();
      if (result === 'busy') {
        queue.unshift(object);
        return false;
      }
      const isKnown = this.#found.delete(object.name);
      if (result === null || !isOfTheVersion(result)) continue;
      if (!isKnown && this.#found.size === 0)
        log.event('mysqld', 'this MySQL cannot read an object', { object: object.name, reason: result.reason });
      this.#found.set(object.name, result);
    }
    return false;
  }
}
