/**
 * Repairs a statement in which the master read a row, then changed or removed it through a cascade, and then logged a
 * change of the row as it had read it. A multi-table DELETE of a parent and its child does that (MySQL bugs 80821 and
 * 102586), and so do some triggers and rings of foreign keys. Every replica stops with error 1032.
 *
 * No error is ignored. Each row that the master logged must still be found on the replica, so a replica that really
 * lacks a row stops as before.
 */
import { EVENT_TYPE } from '../binlog-event.ts';
import { isNull, type Row, type RowLayout, rowsOf, withRows } from '../row-layout.ts';
import { typeOfEvent } from '../row-transaction.ts';
import { AFTER_FLAGS_AT, ROWS_FLAG, rowsFlagsOf } from '../rows-event.ts';

/** What the repair must know of a table. Tables are named as by qualifiedName. */
export type TableRepair = Readonly<{
  table: string;
  hasPrimaryKey: boolean;
  /** In a table without one, the positions of the columns that have a unique key of their own. */
  uniqueColumns: readonly number[];
  /** The tables whose deletes reach this one through foreign keys. Its own deletes may move ahead of theirs. */
  ancestors: readonly string[];
  /** If the next DDL is an OPTIMIZE or a REPAIR, it becomes an empty transaction. */
  skipsMaintenance?: boolean;
}>;

/** A rows event, with what is known of its table. */
export type Change = Readonly<{ event: Buffer; table: string; layout: RowLayout; repair: TableRepair | undefined }>;

/** Takes the rows events of one statement. The caller marks the last one that is returned as the statement's end. */
export function withoutStaleRows(changes: readonly Change[]): readonly Change[] {
  const logged = changes.some(({ event }) => hasFlag(event, ROWS_FLAG.CASCADES_ARE_LOGGED));
  return logged ? withCurrentRows(changes) : childrenFirst(changes);
}

/** For each before image that a statement has used up, the row's image since then, or null if it was deleted. */
type Successors = Map<string, Buffer | null>;

/**
 * Where cascades are logged, the statement shows what has become of a row. A change that repeats the cascade's is left
 * out, and a deletion gets the row's current image.
 *
 * Two equal images are the same row if they hold a value of a unique key. Otherwise they can be two rows. But a
 * cascade reaches all equal rows, so none is left for a later change that is not part of a cascade.
 */
function withCurrentRows(changes: readonly Change[]): readonly Change[] {
  const tables = new Map<string, Successors>();
  return changes.flatMap((change) => {
    const { event, table, layout, repair } = change;
    const split = repair === undefined || isInsert(event) ? null : rowsOf(event, layout);
    const successors: Successors = tables.get(table) ?? new Map();
    // An insert, or an update that does not name all columns, may bring any image back.
    if (split === null || (isUpdate(event) && !split.isFull.after)) tables.delete(table);
    else tables.set(table, successors);
    if (repair === undefined || split === null) return [change];
    const isCascade = hasFlag(event, ROWS_FLAG.NO_FOREIGN_KEY_CHECKS);
    // Images with different columns cannot be compared.
    const columns = split.isFull.before ? '' : split.head.toString('latin1', AFTER_FLAGS_AT);
    const keyOf = (image: Buffer): string => columns + image.toString('latin1');
    const current = split.rows.flatMap((logged): Row[] => {
      const isUnique = repair.hasPrimaryKey || repair.uniqueColumns.some((column) => !isNull(logged.before, column));
      const now = isUnique || !isCascade ? successors.get(keyOf(logged.before)) : undefined;
      if (now !== undefined && isSameImage(now, logged.after)) return [];
      const row = now && logged.after === null ? { before: now, after: null } : logged;
      if (isUnique || isCascade) successors.set(keyOf(row.before), row.after);
      if (row.after !== null) successors.delete(keyOf(row.after));
      return [row];
    });
    return current.length === 0 ? [] : [{ ...change, event: withRows(split.head, current) }];
  });
}

/**
 * Reordering is quadratic if a trigger splits a statement into an event per row, and it runs on binlogsvr's event loop.
 * Beyond this many steps the statement stays as it is, so the replica stops and is re-cloned.
 */
const REORDER_STEPS_MAX = 2_000_000;

/**
 * Where the replica runs the cascade itself, the child's deletion moves ahead of its ancestors'. Deleting a row just
 * before a cascade would reach it has the same effect as deleting it afterwards.
 */
function childrenFirst(changes: readonly Change[]): readonly Change[] {
  const ordered: Change[] = [];
  let steps = 0;
  for (const change of changes) {
    if (steps > REORDER_STEPS_MAX) return changes;
    const above = isDelete(change.event) ? (change.repair?.ancestors ?? []) : [];
    let place = ordered.length;
    for (let i = ordered.length - 1; above.length > 0 && i >= 0; i -= 1) {
      steps += 1;
      const { table, event, repair } = ordered[i] as Change;
      if (isDelete(event) && table !== change.table && above.includes(table)) place = i;
      else if (table === change.table || isUpdate(event) || repair?.ancestors.includes(change.table)) break;
    }
    ordered.splice(place, 0, change);
  }
  return ordered;
}

const isSameImage = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b));
const hasFlag = (event: Buffer, flag: number): boolean => (rowsFlagsOf(event) & flag) !== 0;
const isInsert = (event: Buffer): boolean => typeOfEvent(event) === EVENT_TYPE.WRITE_ROWS;
const isDelete = (event: Buffer): boolean => typeOfEvent(event) === EVENT_TYPE.DELETE_ROWS;
const isUpdate = (event: Buffer): boolean => !isDelete(event) && !isInsert(event);
