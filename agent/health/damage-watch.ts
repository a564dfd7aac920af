// Keeps the report of this node's damaged tables up to date.

import { subjectKey, subjectText } from '../../base/check/check-state.ts';
import { cannotRead, type Damage } from '../../base/check/damage.ts';
import { reasonOf } from '../../base/errors.ts';
import { type DamageNote, damageIn } from '../../mysqld/damage/damage-notes.ts';
import { lookUp } from '../../mysqld/damage/look-up.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import type { TaskContext } from '../shared/context.ts';

const READ_LOG_EVERY_MS = 2_000;
/** A damaged table may have been dropped, renamed or rebuilt meanwhile. */
const LOOK_UP_EVERY_MS = 10_000;
const LOOK_UP_MS_MAX = 5_000;

export class DamageWatch {
  damage: readonly Damage[] = [];
  readonly #context: TaskContext;
  #readDue = Number.NEGATIVE_INFINITY;
  #lookUpDue = Number.NEGATIVE_INFINITY;

  constructor(context: TaskContext) {
    this.#context = context;
  }

  /** Reads what the last agent has noted. */
  async load(): Promise<void> {
    this.damage = damageIn(await this.#context.server.damage.update());
  }

  /** Called after each answered probe. */
  probed(): void {
    if (this.#context.clock.now() >= this.#readDue) void this.#refresh();
  }

  /** Called before mysqld serves again, so that the check knows what has crashed it before it can log in. */
  async settling(): Promise<void> {
    this.#lookUpDue = Number.NEGATIVE_INFINITY;
    await this.#refresh();
  }

  async #refresh(): Promise<void> {
    const { server, clock, log } = this.#context;
    this.#readDue = Number.POSITIVE_INFINITY;
    const damage = damageIn(await server.damage.update((notes) => this.#lookedUp(notes)));
    this.#readDue = clock.now() + READ_LOG_EVERY_MS;
    const known = new Set(this.damage.map(subjectKey));
    for (const each of damage.filter((found) => !known.has(subjectKey(found)))) {
      log.event('mysqld', `this node ${cannotRead(each)}: ${each.why}`, { table: subjectText(each) });
    }
    this.damage = damage;
  }

  /** A note that cannot be looked up now stays as it is. */
  async #lookedUp(notes: readonly DamageNote[]): Promise<readonly DamageNote[]> {
    const { admin, clock, log } = this.#context;
    const isDue = notes.some(({ name }) => name === '' || clock.now() >= this.#lookUpDue);
    if (!isDue) return notes;
    const connection = admin.ownConnection();
    const query: Query = async (sql) => (await connection.run([sql], LOOK_UP_MS_MAX))[0] ?? [];
    const until = clock.now() + LOOK_UP_MS_MAX;
    const results: (DamageNote | null)[] = [];
    for (const note of notes) {
      try {
        results.push(clock.now() < until ? await lookUp(note, query) : note);
      } catch (error) {
        log.debug('cannot look up a damaged table', { space: note.space, reason: reasonOf(error) });
        results.push(note);
      }
    }
    connection.destroy();
    this.#lookUpDue = clock.now() + LOOK_UP_EVERY_MS;
    return results.filter((note) => note !== null);
  }
}
