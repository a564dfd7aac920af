// Merges the statements of consecutive row transactions, so that a replica applies them with less work.

import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, sealEvent } from './binlog-event.ts';
import { type RowTransaction, typeOfEvent } from './row-transaction.ts';
import {
  endsStatement,
  fullRowsAt,
  ROWS_FLAG,
  ROWS_FLAGS_AT,
  rawTableNameOf,
  rowsFlagsOf,
  tableIdOf,
} from './rows-event.ts';

/** A replica opens all tables of a statement at once, and compares each table map with all earlier ones. */
export const STATEMENT_TABLES_MAX = 32;
/** How rawTableNameOf begins for the schema `mysql`. MySQL refuses to lock some of its tables together with others. */
const SYSTEM_SCHEMA = '\x05mysql\0';

/**
 * Returns the table maps and rows events that replace those of `members`, which commit together.
 *
 * A replica opens, checks, locks and closes the tables for each statement, and hands each event from thread to thread.
 * For a small statement that costs as much as its rows do. So consecutive statements become one, which has each table
 * map once. A master logs such statements itself when it runs triggers or REPLACE. Consecutive inserts into one
 * table also share an event. All rows keep their order:
 *
 *      map a, insert a │ map a, insert a │ map b, insert b │ map b, update b
 *      map a, map b, insert a a, insert b, update b
 *
 * A statement stays as it is if its rows lack columns or a table map, if it carries its SQL text, if its events have
 * different flags, or if it has a system table or too many tables.
 */
export function mergeStatements(members: readonly RowTransaction[]): Buffer[] {
  const out: Buffer[] = [];
  let merged = new MergedStatement();
  for (const member of members) {
    for (const statement of statementsOf(member)) {
      if (merged.add(statement)) continue;
      merged.appendTo(out);
      merged = new MergedStatement();
      if (!merged.add(statement)) for (const event of statement) out.push(event);
    }
  }
  merged.appendTo(out);
  return out;
}

/** Divides the events between a transaction's BEGIN and its XID. */
function statementsOf({ events }: RowTransaction): Buffer[][] {
  const statements: Buffer[][] = [];
  const end = events.length - 1;
  for (let from = 2, at = 2; at < end; at += 1) {
    if (at < end - 1 && !endsStatement(events[at] as Buffer)) continue;
    statements.push(events.slice(from, at + 1));
    from = at + 1;
  }
  return statements;
}

type Table = Readonly<{ map: Buffer; name: string }>;

/** One rows event of the merged statement. */
type Change = {
  /** The original events whose rows it holds. Their rows all begin at `rowsAt`. */
  readonly events: Buffer[];
  readonly rowsAt: number;
};

class MergedStatement {
  readonly #tables = new Map<number | null, Table>();
  readonly #changes: Change[] = [];
  /** The flags of all its events. A replica reads most flags only from the first event of a statement. */
  #flags: number | null = null;

  /** Adds the events of one statement. If they do not fit in, it adds nothing and returns false. */
  add(statement: readonly Buffer[]): boolean {
    const last = statement.at(-1) as Buffer;
    if (!endsStatement(last)) return false;
    const flags = this.#flags ?? rowsFlagsOf(last);
    const newTables = this.#newTablesOf(statement);
    if (newTables === null) return false;
    const rows = statement.slice(statement.findIndex((event) => typeOfEvent(event) !== EVENT_TYPE.TABLE_MAP));
    for (const event of rows) {
      const id = tableIdOf(event);
      const isMapped = this.#tables.has(id) || newTables.some(({ map }) => tableIdOf(map) === id);
      if (!isMapped || fullRowsAt(event) === null) return false;
      if ((rowsFlagsOf(event) | ROWS_FLAG.ENDS_STATEMENT) !== flags) return false;
    }
    this.#flags = flags;
    for (const table of newTables) this.#tables.set(tableIdOf(table.map), table);
    for (const event of rows) this.#addRows(event);
    return true;
  }

  appendTo(out: Buffer[]): void {
    for (const { map } of this.#tables.values()) out.push(map);
    const last = this.#changes.at(-1);
    for (const change of this.#changes) out.push(encodeChange(change, change === last));
  }

  /**
   * Returns the tables that the statement's maps would add, or null if they cannot be added. A table gets a new id
   * whenever the master opens it anew, and a replica would open it once for each id.
   */
  #newTablesOf(statement: readonly Buffer[]): Table[] | null {
    const added: Table[] = [];
    for (const map of statement) {
      if (typeOfEvent(map) !== EVENT_TYPE.TABLE_MAP) break;
      const id = tableIdOf(map);
      if (id === null) return null;
      const known = this.#tables.get(id) ?? added.find((table) => tableIdOf(table.map) === id);
      if (known !== undefined) {
        if (known.map.length !== map.length || !sameBytes(known.map, map, EVENT_HEADER_BYTES, endOfBody(map)))
          return null;
        continue;
      }
      const name = rawTableNameOf(map);
      if (name.startsWith(SYSTEM_SCHEMA)) return null;
      const others = [...this.#tables.values(), ...added];
      if (others.length === STATEMENT_TABLES_MAX || others.some((table) => table.name === name)) return null;
      added.push({ map, name });
    }
    return added;
  }

  #addRows(event: Buffer): void {
    const rowsAt = fullRowsAt(event) as number;
    const last = this.#changes.at(-1);
    if (last !== undefined && takesRowsOf(last, event, rowsAt)) last.events.push(event);
    else this.#changes.push({ events: [event], rowsAt });
  }
}

/**
 * Only inserts share an event. In a table without a key, a replica looks for all updated or deleted rows of an event in
 * one scan, so it would not keep their order. The extra data before the rows must be equal too, because it names their
 * partition.
 */
function takesRowsOf(change: Change, event: Buffer, rowsAt: number): boolean {
  const first = change.events[0] as Buffer;
  return (
    typeOfEvent(first) === EVENT_TYPE.WRITE_ROWS &&
    typeOfEvent(event) === EVENT_TYPE.WRITE_ROWS &&
    tableIdOf(first) === tableIdOf(event) &&
    change.rowsAt === rowsAt &&
    sameBytes(first, event, ROWS_FLAGS_AT + 2, rowsAt)
  );
}

function encodeChange({ events, rowsAt }: Change, isLast: boolean): Buffer {
  const first = events[0] as Buffer;
  const size = events.reduce((sum, event) => sum + endOfBody(event) - rowsAt, rowsAt + EVENT_CRC_BYTES);
  const out = Buffer.allocUnsafe(size);
  out.set(first);
  let at = endOfBody(first);
  for (let i = 1; i < events.length; i += 1) {
    const event = events[i] as Buffer;
    at += event.copy(out, at, rowsAt, endOfBody(event));
  }
  const flags = rowsFlagsOf(first);
  out.writeUInt16LE(isLast ? flags | ROWS_FLAG.ENDS_STATEMENT : flags & ~ROWS_FLAG.ENDS_STATEMENT, ROWS_FLAGS_AT);
  return sealEvent(out);
}

const endOfBody = (event: Buffer): number => event.length - EVENT_CRC_BYTES;

/** For the few bytes that are compared here, a loop is faster than Buffer.compare. */
function sameBytes(a: Buffer, b: Buffer, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if (a[at] !== b[at]) return false;
  return true;
}
