/**
 * Works around MySQL bugs 80821 and 102586. If one statement deletes a parent row and also a child row that the
 * parent's ON DELETE CASCADE has just removed, MySQL logs the child's deletion although the row was already gone. Every
 * replica then stops with error 1032. This file rewrites such a statement so that it deletes the same rows, each of
 * them once.
 *
 * No error is ignored. Each row that the master logged must still be found on the replica, so a replica that really
 * lacks a row stops as before.
 */
import { ByteReader } from '../byte-reader.ts';
import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, encodeEvent, parseEventHeader } from './binlog-event.ts';
import { RowCounter } from './row-count.ts';
import { clockOf, editGtidEvent, typeOfEvent } from './row-transaction.ts';
import { isRowsEvent, ROWS_FLAG, rowsFlagsOf, TABLE_ID_BYTES, tableIdOf, withRowsFlag } from './rows-event.ts';

/** A table with a primary key, and the tables whose deletes cascade into it. All are named as by qualifiedName. */
export type CascadeChild = Readonly<{ table: string; ancestors: readonly string[] }>;

export const qualifiedName = (schema: string, table: string): string => JSON.stringify([schema, table]);

const { ENDS_STATEMENT, CASCADES_ARE_LOGGED } = ROWS_FLAG;

type TableMap = Readonly<{ table: string; event: Buffer }>;
type Change = Readonly<{ table: string; map: Buffer; event: Buffer }>;
type Ancestors = ReadonlyMap<string, readonly string[]>;

/**
 * Takes the events of one whole transaction. Statements that need no repair keep their bytes.
 * @throws PhxError BINLOG_CORRUPT
 */
export function repairCascadedDeletes(events: readonly Buffer[], children: readonly CascadeChild[]): Buffer[] {
  const ancestors: Ancestors = new Map(children.map(({ table, ancestors }) => [table, ancestors]));
  const maps = new Map<number | null, TableMap>();
  const out: Buffer[] = [];
  let changes: Change[] = [];
  const keep = (kept: readonly Buffer[]): void => {
    for (const event of kept) out.push(event);
    changes = [];
  };
  for (const event of events) {
    const map = isRowsEvent(event) ? maps.get(tableIdOf(event)) : undefined;
    if (map === undefined) {
      if (typeOfEvent(event) === EVENT_TYPE.TABLE_MAP) maps.set(tableIdOf(event), { table: tableOf(event), event });
      keep([...changes.map((change) => change.event), event]);
      continue;
    }
    changes.push({ table: map.table, map: map.event, event });
    if (hasFlag(event, ENDS_STATEMENT)) keep(repairStatement(changes, ancestors));
  }
  keep(changes.map((change) => change.event));
  return withLength(out, events);
}

function repairStatement(changes: readonly Change[], ancestors: Ancestors): readonly Buffer[] {
  const logged = changes.some(({ event }) => hasFlag(event, CASCADES_ARE_LOGGED));
  const events = logged ? withoutSecondDeletes(changes, ancestors) : childrenFirst(changes, ancestors);
  return events.map((event, i) => withRowsFlag(event, ENDS_STATEMENT, i === events.length - 1));
}

/**
 * Where cascades are logged, the child's deletion is there twice. Two equal rows of a table with a primary key are the
 * same row, unless something was written to the table in between.
 */
function withoutSecondDeletes(changes: readonly Change[], ancestors: Ancestors): readonly Buffer[] {
  const deleted = new Map<string, Set<string>>();
  return changes.flatMap(({ table, map, event }) => {
    const split = ancestors.has(table) && isDelete(event) ? splitRows(map, event) : null;
    if (split === null) {
      deleted.delete(table);
      return [event];
    }
    const seen = deleted.get(table) ?? new Set<string>();
    deleted.set(table, seen);
    // The head ends with the list of the columns that the rows hold, which must be the same too.
    const columns = split.head.toString('latin1', TABLE_ID_BYTES + 2);
    const rows = split.rows.filter((row) => seen.size < seen.add(columns + row.toString('latin1')).size);
    if (rows.length === split.rows.length) return [event];
    return rows.length === 0 ? [] : [withBody(event, Buffer.concat([split.head, ...rows]))];
  });
}

/**
 * Reordering is quadratic if a trigger splits a statement into an event per row, and it runs on binlogsvr's event loop.
 * Beyond this many steps the statement stays as it is, so the replica stops and is re-cloned.
 */
const REORDER_STEPS_MAX = 2_000_000;

/**
 * Where the replica runs the cascade itself, the child's deletion moves ahead of its ancestors'. Deleting a row just
 * before a cascade would reach it has the same effect as that cascade.
 */
function childrenFirst(changes: readonly Change[], ancestors: Ancestors): readonly Buffer[] {
  const ordered: Change[] = [];
  let steps = 0;
  for (const change of changes) {
    if (steps > REORDER_STEPS_MAX) return changes.map(({ event }) => event);
    const above = isDelete(change.event) ? ancestors.get(change.table) : undefined;
    let place = ordered.length;
    for (let i = ordered.length - 1; above !== undefined && i >= 0; i -= 1) {
      steps += 1;
      const { table, event } = ordered[i] as Change;
      if (isDelete(event) && table !== change.table && above.includes(table)) place = i;
      else if (table === change.table || isUpdate(event) || ancestors.get(table)?.includes(change.table)) break;
    }
    ordered.splice(place, 0, change);
  }
  return ordered.map(({ event }) => event);
}

/** Returns null if the rows cannot be told apart, as with a column type that is not known here. */
function splitRows(map: Buffer, event: Buffer): Readonly<{ head: Buffer; rows: readonly Buffer[] }> | null {
  const body = bodyOf(event);
  const starts: number[] = [];
  const counter = new RowCounter((start) => starts.push(start));
  counter.push(map);
  counter.push(event);
  if (!counter.rows) return null;
  return { head: body.subarray(0, starts[0]), rows: starts.map((start, i) => body.subarray(start, starts[i + 1])) };
}

/** The GTID event states the length of its transaction. */
function withLength(events: Buffer[], original: readonly Buffer[]): Buffer[] {
  const bodyBytes = (all: readonly Buffer[]): number => all.slice(1).reduce((sum, { length }) => sum + length, 0);
  const [head] = events;
  const clock = head === undefined ? null : clockOf(head);
  if (head === undefined || clock === null || bodyBytes(events) === bodyBytes(original)) return events;
  return events.with(0, editGtidEvent(head, { clock, bodyBytes: bodyBytes(events) }));
}

/** table id u48 | flags u16 | then schema and table, each as: length u8, text, 0 */
function tableOf(map: Buffer): string {
  const reader = new ByteReader(bodyOf(map), 'table map event', 'BINLOG_CORRUPT');
  reader.skip(TABLE_ID_BYTES + 2);
  const schema = reader.text(reader.u8());
  reader.skip(1);
  return qualifiedName(schema, reader.text(reader.u8()));
}

const bodyOf = (event: Buffer): Buffer => event.subarray(EVENT_HEADER_BYTES, event.length - EVENT_CRC_BYTES);
const withBody = (event: Buffer, body: Buffer): Buffer => encodeEvent({ ...parseEventHeader(event), body });
const hasFlag = (event: Buffer, flag: number): boolean => (rowsFlagsOf(event) & flag) !== 0;
const isDelete = (event: Buffer): boolean => typeOfEvent(event) === EVENT_TYPE.DELETE_ROWS;
const isUpdate = (event: Buffer): boolean => !isDelete(event) && typeOfEvent(event) !== EVENT_TYPE.WRITE_ROWS;
