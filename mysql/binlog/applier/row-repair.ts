// Rewrites the statements on tables in which an applier has rejected a row.

import { EVENT_TYPE } from '../binlog-event.ts';
import { layoutOf, rowsOf, withRows } from '../row-layout.ts';
import { typeOfEvent } from '../row-transaction.ts';
import { endsStatement, isRowsEvent, qualifiedNameOf, tableIdOf, withStatementEnd } from '../rows-event.ts';
import { type Change, type TableRepair, withoutStaleRows } from './stale-rows.ts';

/** A statement is held in memory to look for stale rows. Of a larger one, only each part of this size is looked at. */
export const REPAIR_BYTES_MAX = 64 * 1024 * 1024;
/** Rows that get an event each count this many times, because a small row takes that much more memory then. */
const SINGLE_ROW_WEIGHT = 16;

const NO_COLUMNS = { columns: [], hasStrings: false, jsonColumns: 0 };

/**
 * Has the applier change the same rows as the master, one by one and in the master's order.
 *
 * In a table without a primary key, an applier looks for all rows of an event in one scan, and changes them in the order
 * in which it finds them. That fails for `SET pos = pos + 1 ORDER BY pos DESC` on a unique key, or when a statement
 * changes a row twice. So each row gets an event of its own. That costs a scan for each row if the table has no index,
 * and is therefore not done before an applier has failed. stale-rows.ts deals with rows that a cascade got to first.
 */
export class RowRepair {
  readonly #repairs: ReadonlyMap<string, TableRepair>;
  /** The tables of the current statement, by their ids. */
  readonly #tables = new Map<number | null, Omit<Change, 'event'>>();
  #hasRepairs = false;
  #held: Change[] = [];
  #heldBytes = 0;

  constructor(repairs: readonly TableRepair[]) {
    this.#repairs = new Map(repairs.map((repair) => [repair.table, repair]));
  }

  /** Takes the next event, and returns what is ready. @throws PhxError BINLOG_CORRUPT */
  push(event: Buffer): readonly Buffer[] {
    if (typeOfEvent(event) === EVENT_TYPE.TABLE_MAP) {
      const table = qualifiedNameOf(event);
      const repair = this.#repairs.get(table);
      this.#tables.set(tableIdOf(event), {
        table,
        repair,
        layout: repair === undefined ? NO_COLUMNS : layoutOf(event),
      });
      this.#hasRepairs ||= repair !== undefined;
    }
    if (!isRowsEvent(event)) return [...this.#release(false), event];
    const table = this.#tables.get(tableIdOf(event)) ?? { table: '', repair: undefined, layout: NO_COLUMNS };
    const hasRepairs = this.#hasRepairs;
    if (endsStatement(event)) {
      this.#tables.clear();
      this.#hasRepairs = false;
    }
    if (!hasRepairs) return [event];
    const ready = this.#heldBytes > REPAIR_BYTES_MAX ? this.#release(false) : [];
    this.#held.push({ ...table, event });
    this.#heldBytes += event.length * (table.repair?.hasPrimaryKey === false ? SINGLE_ROW_WEIGHT : 1);
    return endsStatement(event) ? [...ready, ...this.#release(true)] : ready;
  }

  #release(isEnd: boolean): readonly Buffer[] {
    const events = withoutStaleRows(this.#held).flatMap(inLoggedOrder);
    this.#held = [];
    this.#heldBytes = 0;
    return withStatementEnd(events, isEnd);
  }
}

function inLoggedOrder({ event, layout, repair }: Change): readonly Buffer[] {
  const isScanned = repair?.hasPrimaryKey === false && typeOfEvent(event) !== EVENT_TYPE.WRITE_ROWS;
  const split = isScanned ? rowsOf(event, layout) : null;
  return split === null ? [event] : split.rows.map((row) => withRows(split.head, [row]));
}
