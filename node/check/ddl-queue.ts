/** Keeps the tables that were just created or altered, which the background check compares first. It does no I/O. */
import { type Subject, subjectKey } from '../../base/check/check-state.ts';
import type { RecentDdlReply } from '../../proto/binlogsvr-types.ts';
import type { Entry } from './schedule.ts';

/** A migration takes at most this share of the check's time, so that the pass goes on. */
const SHARE = 1 / 2;
/** The queue may use its share of this much time in advance, so that a few statements in a row need not wait. */
const ADVANCE_MS = 60_000;
/** A batch is small, because the check pauses after it in proportion, and new DDL waits for that pause. */
const BATCH_TABLES = 12;
/** A table leaves the queue after its definition and this many chunks of its rows. */
const CHUNKS_MAX = 6;
/** One round looks up at most this many names. */
const NAMES_MAX = 250;

export class DdlQueue {
  /** The instance of the log up to which the statements are known. */
  heardUpTo: number;
  /** The instance up to which their tables were compared on all nodes. */
  comparedUpTo: number;
  #hasMissedNode = false;
  /** The names as the statements spelled them, each with its place in the order of all names. The newest is last. */
  readonly #named = new Map<string, Readonly<{ table: Subject; place: number }>>();
  readonly #waiting = new Map<string, { readonly entry: Entry; readonly place: number; chunks: number }>();
  #places = 0;
  #restsUntil = 0;

  constructor(after: number) {
    this.heardUpTo = after;
    this.comparedUpTo = after;
  }

  get isEmpty(): boolean {
    return this.#named.size + this.#waiting.size === 0;
  }

  heard({ tables, upTo }: RecentDdlReply): void {
    this.heardUpTo = upTo;
    for (const table of tables) {
      this.#places += 1;
      this.#named.delete(subjectKey(table));
      this.#named.set(subjectKey(table), { table, place: this.#places });
    }
  }

  /** The names that the caller should look up in the dictionary now. */
  get named(): readonly Subject[] {
    return [...this.#named.values()].slice(-NAMES_MAX).map(({ table }) => table);
  }

  /** Takes those of `named` that exist. */
  lookedUp(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const place = this.#named.get(entry.key)?.place ?? this.#places;
      this.#waiting.set(entry.key, { entry, place, chunks: 0 });
    }
    for (const table of this.named) this.#named.delete(subjectKey(table));
  }

  /** `confirming` is the table that waits for a second snapshot, which a table of this queue gets without a rest. */
  isDue(now: number, confirming: Entry | undefined): boolean {
    return this.#waiting.has(confirming?.key ?? '') || (!this.isEmpty && now >= this.#restsUntil - ADVANCE_MS);
  }

  /** Takes a round that began at `now`, and has used up the check's share of `stretchedMs`. */
  charge(now: number, stretchedMs: number): void {
    this.#restsUntil = Math.max(this.#restsUntil, now) + stretchedMs / SHARE;
  }

  /** The newest table comes first. Tables of its schema follow if the same number of their chunks has been read. */
  next(): readonly Entry[] {
    const [first, ...others] = [...this.#waiting.values()].sort((a, b) => b.place - a.place);
    if (first === undefined) return [];
    const alike = others.filter(
      ({ entry, chunks }) => chunks === first.chunks && entry.subject.schema === first.entry.subject.schema,
    );
    return [first, ...alike].slice(0, BATCH_TABLES).map(({ entry }) => entry);
  }

  /** Counts a chunk of any table. Returns true if that table is in the queue, and should leave it now. */
  countChunk({ key }: Entry): boolean {
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) return false;
    waiting.chunks += 1;
    return waiting.chunks >= CHUNKS_MAX;
  }

  /** Takes a snapshot that lacks a node. That node will apply the same DDL, and may go wrong in the same way. */
  missedNode(): void {
    this.#hasMissedNode ||= !this.isEmpty;
  }

  /** Call this after each round. When all nodes are back, the tables that one has missed are compared again. */
  roundEnded(hadAllNodes: boolean): void {
    if (!this.isEmpty) return;
    if (!this.#hasMissedNode) this.comparedUpTo = this.heardUpTo;
    else if (hadAllNodes) {
      this.heardUpTo = this.comparedUpTo;
      this.#hasMissedNode = false;
    }
  }

  remove({ key }: Entry): void {
    this.#waiting.delete(key);
  }
}
