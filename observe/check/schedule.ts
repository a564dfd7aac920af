/** Decides what the background check reads next, and counts what a pass has covered. It does no I/O. */

import { type RunningPass, type Skipped, type Subject, subjectKey, subjectText } from '../../base/check/check-state.ts';
import type { ChangedTable } from '../../compare/dictionary.ts';
import { OBJECT_KINDS } from '../../mysqld/accounts/describe-procedure.ts';

/** A larger table would keep the others that have changed waiting for many minutes. */
export const LARGE_BYTES = 256 * 1024 * 1024;
export const SKIPPED_MAX = 5;
/** Nothing says when a stored object has changed. They are compared after every pause, with at most 1/100 of the time. */
const OBJECTS_COST_FACTOR = 100;

/** With more tables than this, the pass has a greater weight than each other lane, or it would take half a day. */
const MANY_TABLES = 2_000;
const PASS_WEIGHT = 4;

/** What the comparison of one subject has covered. */
export type Covered = Readonly<{ rows: number; leftOut: readonly number[]; skipped: Omit<Skipped, 'table'> | null }>;

export type Entry = Readonly<{ subject: Subject; key: string }>;

type NewPass = Pick<RunningPass, 'beganAt' | 'nodes' | 'start'>;

type Tracked = Entry & {
  /** 0 unless the table has changed recently. */
  bytes: number;
  changedAt: number;
  /** When its last comparison began, and what that one has cost so far. */
  beganAt: number;
  costMs: number;
  isUnderWay: boolean;
  /** From when on it is compared out of turn. */
  dueAt: number;
  /** The result of a comparison that has ended in the present pass. */
  covered: Covered | null;
};

const LANES = ['oldest change', 'newest change', 'pass'] as const;
type Lane = (typeof LANES)[number];

const NEVER = Number.NEGATIVE_INFINITY;

/**
 * Three lanes share the time, so that none starves another:
 *
 *   oldest change   the changed table that has waited longest, so that busy small tables cannot keep one waiting
 *   newest change   the table that changed last, so that it need not wait for thousands that were just imported
 *   pass            every subject in the order of their names, apart from those that another lane has just compared
 *
 * A subject has one comparison at a time, which any lane continues. Times are monotonic, apart from `beganAt` of a pass.
 */
export class Schedule {
  pass: RunningPass | null;
  #entries = new Map<string, Tracked>();
  /** The subjects that the pass has yet to reach, with the next one last. */
  #ahead: Tracked[] = [];
  readonly #due = new Set<Tracked>();
  readonly #spentMs: Record<Lane, number> = { 'oldest change': 0, 'newest change': 0, pass: 0 };
  #lane: Lane = 'pass';

  /** `pass` is the one that the last master or process has left unfinished. */
  constructor(pass: RunningPass | null) {
    this.pass = pass;
  }

  /** The subject at which the pass stands, or null if it has covered all of them. */
  get atPass(): Entry | null {
    return this.#ahead.at(-1) ?? null;
  }

  /**
   * Takes the tables of all nodes. `suspects` are compared after every pause, whether they have changed or not. With
   * `newPass`, a new pass begins.
   */
  listed(
    tables: readonly Subject[],
    suspects: readonly Subject[],
    { now, pauseMs, newPass }: Readonly<{ now: number; pauseMs: number; newPass: NewPass | null }>,
  ): void {
    const before = this.#entries;
    this.#entries = new Map();
    const entryOf = (subject: Subject): Tracked => {
      const key = subjectKey(subject);
      const entry = this.#entries.get(key) ?? before.get(key) ?? tracked(subject);
      this.#entries.set(key, entry);
      return entry;
    };
    for (const table of tables) entryOf(table);
    for (const subject of suspects) this.#makeDue(entryOf(subject), now, pauseMs);
    for (const entry of OBJECT_KINDS.map((name) => entryOf({ schema: '', name }))) {
      this.#makeDue(entry, now, Math.max(pauseMs, entry.costMs * OBJECTS_COST_FACTOR));
    }
    for (const entry of this.#due) if (!this.#entries.has(entry.key)) this.#due.delete(entry);
    const all = [...this.#entries.values()];
    if (newPass !== null) {
      const tally = { ...newPass, tables: 0, rows: 0, leftOut: [], skipped: [], skippedCount: 0 };
      this.pass = { ...tally, done: '', position: '', total: 0 };
      for (const entry of all) entry.covered = null;
    }
    const { pass } = this;
    this.#ahead =
      pass === null ? [] : all.filter(({ key }) => key > pass.done).sort((a, b) => (a.key < b.key ? 1 : -1));
    if (pass !== null) this.pass = { ...pass, total: pass.tables + this.#ahead.filter(isTable).length };
    this.#advance();
  }

  /** Takes the changes of some listed tables. Each is compared at most once in `pauseMs`. */
  changed(tables: readonly ChangedTable[], now: number, pauseMs: number): void {
    for (const table of tables) {
      const entry = this.#entries.get(subjectKey(table));
      if (entry === undefined) continue;
      entry.bytes = table.bytes;
      entry.changedAt = Math.max(entry.changedAt, now - table.changedMsAgo);
      if (entry.changedAt >= entry.beganAt) this.#makeDue(entry, now, pauseMs);
    }
  }

  #makeDue(entry: Tracked, now: number, afterMs: number): void {
    if (!this.#due.has(entry)) entry.dueAt = Math.max(now, entry.beganAt + afterMs);
    this.#due.add(entry);
  }

  /** Has a subject compared now, without the pause after its last comparison. */
  hurry(key: string, now: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    Object.assign(entry, { dueAt: now, changedAt: now });
    this.#due.add(entry);
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  hasWork(now: number): boolean {
    return this.#ahead.length > 0 || this.#due.values().some(({ dueAt }) => dueAt <= now);
  }

  /**
   * Chooses a lane, and returns its next subject. If that is a table whose comparison has yet to begin, further such
   * tables follow, up to `count` in all. They are of one schema, because the dictionary is asked once for each schema.
   * The result is empty if there is nothing to do now.
   */
  next(now: number, count: number): readonly Entry[] {
    const due = [...this.#due].filter(({ dueAt }) => dueAt <= now);
    const [lane] = LANES.filter((each) => (each === 'pass' ? this.#ahead : due).length > 0).sort(
      (a, b) => this.#spentMs[a] - this.#spentMs[b],
    );
    if (lane === undefined) return [];
    // A lane saves nothing up while it has no work.
    for (const each of LANES) this.#spentMs[each] = Math.max(this.#spentMs[each], this.#spentMs[lane]);
    this.#lane = lane;
    const queue =
      lane === 'pass'
        ? this.#ahead
            .slice(-count)
            .filter(({ covered }) => covered === null)
            .reverse()
        : due.sort(lane === 'oldest change' ? oldestFirst : newestFirst);
    const schema = queue[0]?.subject.schema;
    const notBegun = queue.filter((entry) => isTable(entry) && !entry.isUnderWay && entry.subject.schema === schema);
    return notBegun[0] === queue[0] ? notBegun.slice(0, count) : queue.slice(0, 1);
  }

  /** Charges a step of the comparison of `entry`, which began at `at`, to the lane that was chosen last. */
  spent({ key }: Entry, at: number, ms: number): void {
    this.#spentMs[this.#lane] += this.#lane === 'pass' && this.#entries.size > MANY_TABLES ? ms / PASS_WEIGHT : ms;
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    if (!entry.isUnderWay) Object.assign(entry, { beganAt: at, costMs: 0, isUnderWay: true });
    entry.costMs += ms;
  }

  ended({ key }: Entry, covered: Covered): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#due.delete(entry);
    Object.assign(entry, { covered, isUnderWay: false });
    this.#advance();
  }

  #advance(): void {
    for (let entry = this.#ahead.at(-1); this.pass !== null && entry?.covered; entry = this.#ahead.at(-1)) {
      const { pass } = this;
      const { rows, leftOut, skipped } = entry.covered;
      const more = skipped === null ? [] : [{ table: subjectText(entry.subject), ...skipped }];
      this.pass = {
        ...pass,
        done: entry.key,
        position: '',
        tables: pass.tables + Number(isTable(entry) && skipped === null),
        rows: pass.rows + rows,
        leftOut: [...new Set([...pass.leftOut, ...leftOut])].sort((a, b) => a - b),
        skipped: [...pass.skipped, ...more].sort((a, b) => Number(b.lasting) - Number(a.lasting)).slice(0, SKIPPED_MAX),
        skippedCount: pass.skippedCount + more.length,
      };
      this.#ahead.pop();
    }
  }
}

const tracked = ({ schema, name }: Subject): Tracked => ({
  subject: { schema, name },
  key: subjectKey({ schema, name }),
  bytes: 0,
  changedAt: NEVER,
  beganAt: NEVER,
  costMs: 0,
  isUnderWay: false,
  dueAt: 0,
  covered: null,
});

const isTable = ({ subject }: Entry): boolean => subject.schema !== '';

/** Large tables come after all others, the smallest first. */
const bySize = (a: Tracked, b: Tracked): number => Math.max(a.bytes, LARGE_BYTES) - Math.max(b.bytes, LARGE_BYTES);
const oldestFirst = (a: Tracked, b: Tracked): number => bySize(a, b) || a.dueAt - b.dueAt || a.bytes - b.bytes;
const newestFirst = (a: Tracked, b: Tracked): number => bySize(a, b) || b.changedAt - a.changedAt || 0;
