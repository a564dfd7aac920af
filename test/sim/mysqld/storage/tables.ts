// The users' tables. A table is the set of keys that name it, and each statement adds one key, its cell.

export const SCHEMA = 'shop';
/** A transaction that has SQL under this key is logged as that statement, and not as rows. */
export const STATEMENT_KEY = 'statement';

/** The value of a cell that every node stores alike. */
export const PLAIN = 'plain';
/** The master that runs the statement stores COMPUTED, and every applier MISCOMPUTED, without an error. */
export const COMPUTED = 'computed';
export const MISCOMPUTED = 'miscomputed';

/** `part` is the number of a chunk of rows, or DEFINITION. */
export type Cell = Readonly<{ table: string; part: number }>;
export const DEFINITION = -1;

const PREFIX = 'table ';

export const cellKey = ({ table, part }: Cell, unique: number): string => `${PREFIX}${table} ${part} ${unique}`;

/** Returns null if the key belongs to no table. */
export function cellOf(key: string): Cell | null {
  if (!key.startsWith(PREFIX)) return null;
  const [, table = '', part] = key.split(' ');
  return { table, part: Number(part) };
}

export type Cells = ReadonlyMap<string, string>;

export const cellsIn = (rows: ReadonlyMap<string, string>): Cells =>
  new Map(rows.entries().filter(([key]) => key.startsWith(PREFIX)));

/** Returns what an applier stores for these writes. */
export function asApplied(writes: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  for (const key in writes) if (writes[key] === COMPUTED) return { ...writes, [key]: MISCOMPUTED };
  return writes;
}
