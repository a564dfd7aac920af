// A model of InnoDB's durability.

import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { LoggedTransaction, Writes } from './binlog-bytes.ts';

/** InnoDB flushes the redo log at least this often, by itself. */
const FLUSH_EVERY_MS = 1_000;

export type Variant = 'right' | 'wrong';

type Undo = Readonly<{
  at: number;
  gtidSet: GtidSet;
  before: readonly (readonly [key: string, value: string | undefined])[];
  /** The prepared state that a local commit reverts to. It is null for a transaction that the applier committed. */
  prepared: readonly [gtid: string, prepared: Prepared] | null;
}>;
type Prepared = { readonly writes: Writes; durable: boolean };

/**
 * InnoDB's data and redo log on disk. The rows and the GTID of a transaction are stored together. A power cut may undo
 * commits that were not flushed (innodb_flush_log_at_trx_commit=2), newest first, so the result is a consistent earlier
 * state.
 */
export class Engine {
  readonly rows = new Map<string, string>();
  /** The GTIDs that the engine has committed. */
  gtidSet = GtidSet.EMPTY;
  /** The prepared transactions, by GTID. The binlog decides their outcome. */
  readonly prepared = new Map<string, Prepared>();
  /** 'wrong' stands for a planted row that the log does not explain. */
  variant: Variant = 'right';
  #unflushed: Undo[] = [];
  /** How many of the newest commits are only in mysqld's memory. */
  #buffered = 0;

  /** If `durable` is true, the redo log is flushed up to and including this transaction. */
  prepare({ gtid, writes }: LoggedTransaction, durable: boolean): void {
    this.prepared.set(gtid, { writes, durable });
    this.#buffered = 0;
    if (durable) this.flush();
  }

  /**
   * Makes the rows and the GTID visible. `durable` works as in prepare(). A transaction that is in the binlog need not
   * be durable, because recovery commits it again.
   */
  commit({ gtid, writes }: LoggedTransaction, durable: boolean, now: number): void {
    const keys = Object.keys(writes);
    while ((this.#unflushed[0]?.at ?? now) < now - FLUSH_EVERY_MS) this.#unflushed.shift();
    const prepared = this.prepared.get(gtid);
    this.#unflushed.push({
      at: now,
      gtidSet: this.gtidSet,
      before: keys.map((key) => [key, this.rows.get(key)]),
      prepared: prepared === undefined ? null : [gtid, prepared],
    });
    for (const key of keys) this.rows.set(key, writes[key] as string);
    this.gtidSet = this.gtidSet.add(gtid);
    this.prepared.delete(gtid);
    this.#buffered = prepared === undefined ? 0 : this.#buffered + 1;
    if (durable) this.flush();
  }

  /** SET GLOBAL gtid_purged = '+…' writes to mysql.gtid_executed. A power cut may undo that like any other write. */
  listAsExecuted(gtids: GtidSet, now: number): void {
    this.#unflushed.push({ at: now, gtidSet: this.gtidSet, before: [], prepared: null });
    this.gtidSet = this.gtidSet.union(gtids);
  }

  /** Flushes the whole redo log to disk. */
  flush(): void {
    this.#buffered = 0;
    this.#unflushed = [];
    for (const prepared of this.prepared.values()) prepared.durable = true;
  }

  /** Counts the commits that a power cut at `now` may undo. */
  unflushedAt(now: number): number {
    return this.#unflushed.filter(({ at }) => at >= now - FLUSH_EVERY_MS).length;
  }

  /**
   * Called when mysqld dies. With a binlog, InnoDB does not write the redo log at commit, so the commits since the last
   * prepare may be lost even without a power cut. They are then in the prepared state again, and only the binlog can
   * commit them.
   */
  loseLogBuffer(now: number): void {
    this.#takeBack(Math.min(this.#buffered, this.unflushedAt(now)));
    this.#buffered = 0;
  }

  /** Undoes the newest `lost` unflushed commits. */
  powerCut(lost: number): void {
    this.#takeBack(lost);
    this.#unflushed = [];
    for (const [gtid, { durable }] of this.prepared) if (!durable) this.prepared.delete(gtid);
  }

  #takeBack(lost: number): void {
    for (let i = 0; i < lost; i += 1) {
      const undo = this.#unflushed.pop();
      if (undo === undefined) break;
      this.gtidSet = undo.gtidSet;
      for (const [key, value] of undo.before) {
        if (value === undefined) this.rows.delete(key);
        else this.rows.set(key, value);
      }
      if (undo.prepared !== null) this.prepared.set(...undo.prepared);
    }
  }

  copy(): Engine {
    const copy = new Engine();
    for (const [key, value] of this.rows) copy.rows.set(key, value);
    copy.variant = this.variant;
    copy.gtidSet = this.gtidSet;
    for (const [gtid, each] of this.prepared) copy.prepared.set(gtid, { ...each });
    copy.#unflushed = [...this.#unflushed];
    return copy;
  }
}
