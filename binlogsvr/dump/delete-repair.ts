/** Applies the repair of mysql/binlog/cascaded-deletes.ts to the stream of the node's own mysqld. */
import { ruleHolds } from '../../base/rules.ts';
import { EVENT_TYPE, isGtidEvent, parseQuery } from '../../mysql/binlog/binlog-event.ts';
import { type CascadeChild, repairCascadedDeletes } from '../../mysql/binlog/cascaded-deletes.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** A transaction is held in memory to be repaired. A larger one is sent as it is. */
export const REPAIR_BYTES_MAX = 64 * 1024 * 1024;

const TRANSACTION_CONTROL = /^(BEGIN$|COMMIT$|ROLLBACK\b|SAVEPOINT |XA )/;

/**
 * The tables that the agent has asked to repair. The agent read their keys from its mysqld, so the list is good only
 * until the schema may have changed: until a DDL is sent, or that mysqld ends or stops being a replica.
 */
export class RepairedTables {
  #children: readonly CascadeChild[] = [];
  #mysqldPid = 0;

  get children(): readonly CascadeChild[] {
    return this.#children;
  }

  reported({ role, mysqldPid, repairDeletes }: Pick<AgentReport, 'role' | 'mysqldPid' | 'repairDeletes'>): void {
    if (role !== 'replica' || mysqldPid !== this.#mysqldPid) this.forget();
    this.#mysqldPid = mysqldPid;
    if (repairDeletes) this.#children = repairDeletes.children;
  }

  forget(): void {
    this.#children = [];
  }
}

/** One stream's stage. It passes everything through untouched while there is no table to repair. */
export class DeleteRepair {
  readonly #tables: RepairedTables;
  /** The list as of the start of this stream. A later list is about the place where a later stream starts. */
  readonly #children: readonly CascadeChild[];
  #held: Buffer[] = [];
  #heldBytes = 0;

  constructor(tables: RepairedTables) {
    this.#tables = tables;
    this.#children = tables.children;
  }

  /** Takes one of DumpStream's pieces and returns the pieces to send. An empty piece ends a transaction. */
  push(piece: Buffer[]): Buffer[][] {
    if (this.#held.length === 0 && !this.#isActive) return [piece];
    const type = typeOfEvent(piece[0]);
    const begins = type !== undefined && isGtidEvent(type);
    const ready = begins || type === undefined || type === EVENT_TYPE.ROTATE ? this.#release(true) : [];
    if (this.#isActive && piece.some(isDdl) && ruleHolds('delete-repair-ends-at-ddl')) this.#tables.forget();
    if (!(begins && this.#isActive) && this.#held.length === 0) return [...ready, piece];
    for (const event of piece) {
      this.#held.push(event);
      this.#heldBytes += event.length;
    }
    return this.#heldBytes > REPAIR_BYTES_MAX ? [...ready, ...this.#release(false)] : ready;
  }

  get #isActive(): boolean {
    return this.#children.length > 0 && this.#children === this.#tables.children;
  }

  #release(whole: boolean): Buffer[][] {
    const events = this.#held;
    this.#held = [];
    this.#heldBytes = 0;
    if (events.length === 0) return [];
    return [whole && this.#isActive ? repairCascadedDeletes(events, this.#children) : events];
  }
}

function isDdl(event: Buffer): boolean {
  return typeOfEvent(event) === EVENT_TYPE.QUERY && !TRANSACTION_CONTROL.test(parseQuery(event).sql);
}
