/** Opens every object once after a node's MySQL has changed, and keeps watching those that it cannot read. */
import type { TaskContext } from '../context.ts';
import type { Query } from '../mysqld/accounts.ts';
import {
  isOfTheVersion,
  listObjects,
  type StoredObject,
  type Unreadable,
  unreadableAmong,
} from '../mysqld/unreadable-objects.ts';

const STATEMENT_MS_MAX = 30_000;
/** Other tasks get their turn after this many objects. */
const OBJECTS_AT_ONCE = 200;
const AGAIN_MS = 5_000;
/** A report names this many. */
const NAMED_MAX = 20;

export class ObjectCheck {
  readonly #context: TaskContext;
  /** The mysqld process that the other fields are about. */
  #pid: number | null = null;
  /** It is null until the objects have been listed. */
  #waiting: readonly StoredObject[] | null = null;
  #found: readonly Unreadable[] = [];
  #isDone = false;
  #due = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  get isRunning(): boolean {
    const { server, watch } = this.#context;
    return server.checkedVersion !== undefined && (this.#pid !== watch.pid || this.#waiting?.length !== 0);
  }

  /** Each entry names an object and MySQL's error. They stay while mysqld restarts. */
  get unreadable(): readonly string[] {
    return this.#found.slice(0, NAMED_MAX).map(({ name, reason }) => `${name} (${reason})`);
  }

  /** Returns the work that is due now, or null. */
  due(): (() => Promise<void>) | null {
    const { clock, server, watch } = this.#context;
    if (server.checkedVersion === undefined) return null;
    if (this.#pid !== watch.pid) [this.#pid, this.#waiting, this.#isDone] = [watch.pid, null, false];
    return this.#isDone || clock.now() < this.#due ? null : () => this.#step();
  }

  async #step(): Promise<void> {
    const { admin, clock, log, server } = this.#context;
    this.#due = clock.now() + AGAIN_MS; // This stands if the step fails.
    const connection = admin.ownConnection?.();
    if (connection === undefined) return;
    const query: Query = async (sql) => (await connection.run([sql], STATEMENT_MS_MAX))[0] ?? [];
    try {
      if (this.#waiting === null && (await server.checkedVersion?.isCurrent())) this.#waiting = [];
      await query('SET SESSION lock_wait_timeout = 1');
      const all = this.#waiting ?? (await listObjects(query));
      const some = all.length === 0 ? this.#found.slice(0, OBJECTS_AT_ONCE) : all.slice(0, OBJECTS_AT_ONCE);
      const failed = (await unreadableAmong(some, query)).filter(isOfTheVersion);
      const others = this.#found.filter(({ name }) => !some.some((object) => object.name === name));
      if (this.#found.length === 0 && failed.length > 0) {
        log.event('mysqld', 'this MySQL cannot read some objects', {
          first: failed[0]?.name,
          reason: failed[0]?.reason,
        });
      }
      this.#found = [...others, ...failed];
      this.#waiting = all.slice(OBJECTS_AT_ONCE);
    } finally {
      connection.destroy();
    }
    if (this.#waiting.length > 0) this.#due = clock.now();
    if (this.#waiting.length > 0 || this.#found.length > 0) return;
    await server.checkedVersion?.save();
    this.#isDone = true;
  }
}
