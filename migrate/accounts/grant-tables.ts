/** Collects the rows of the grant tables from a dump of schema mysql, which is never run. */

import { elementsOf } from '../../mysql/sql/shown-table.ts';
import { splitAtCommas } from '../../mysql/sql/token-edits.ts';
import { type TextMode, type Token, textOf } from '../../mysql/sql/tokenizer.ts';

export const MYSQL_GRANT_TABLES = [
  ...['user', 'global_grants', 'db', 'tables_priv', 'columns_priv'],
  ...['procs_priv', 'proxies_priv', 'role_edges', 'default_roles'],
] as const;
/** MariaDB has these two besides. */
const NAMES = [...MYSQL_GRANT_TABLES, 'global_priv', 'roles_mapping'] as const;
export type GrantTable = (typeof NAMES)[number];

/** The keys are column names in lower case. Each character of a value is one byte, and NULL is left out. */
export type GrantRow = Readonly<Record<string, string | undefined>>;

export const isGrantTable = (name: string): name is GrantTable => (NAMES as readonly string[]).includes(name);

export class GrantTables {
  readonly #columns = new Map<GrantTable, readonly string[]>();
  readonly #rows = new Map<GrantTable, GrantRow[]>();
  /** The character set of the names in the rows. */
  charset = 'utf8mb4';

  rowsOf(table: GrantTable): readonly GrantRow[] {
    return this.#rows.get(table) ?? [];
  }

  set(table: GrantTable, rows: readonly GrantRow[]): void {
    this.#rows.set(table, [...rows]);
  }

  /** Learns the columns from a CREATE TABLE, because they differ between versions of MySQL. */
  define(table: GrantTable, sql: Buffer, tokens: readonly Token[], mode: TextMode): void {
    this.#columns.set(table, columnsIn(sql, tokens, mode));
  }

  /** Returns false if the rows of this INSERT cannot be matched with the table's columns. */
  insert(table: GrantTable, sql: Buffer, tokens: readonly Token[], mode: TextMode): boolean {
    const values = tokens.findIndex(({ key }) => key === 'VALUES');
    const listed = columnsIn(sql, tokens.slice(0, values), mode);
    const columns = listed.length > 0 ? listed : (this.#columns.get(table) ?? []);
    const tuples = splitAtCommas(tokens.slice(values + 1)).map((tuple) => splitAtCommas(tuple.slice(1, -1)));
    if (values < 0 || tuples.some((tuple) => tuple.length !== columns.length)) return false;
    const rows = this.#rows.get(table) ?? [];
    for (const tuple of tuples) {
      rows.push(Object.fromEntries(columns.map((column, i) => [column, literal(sql, tuple[i]?.at(-1), mode)])));
    }
    this.#rows.set(table, rows);
    this.charset = mode.charset;
    return true;
  }
}

function columnsIn(sql: Buffer, tokens: readonly Token[], mode: TextMode): readonly string[] {
  return elementsOf(tokens)
    .filter(([first]) => !['PRIMARY', 'KEY', 'UNIQUE', 'CONSTRAINT'].includes(first?.key ?? ''))
    .map(([first]) => textOf(sql, first, mode).toLowerCase());
}

function literal(sql: Buffer, token: Token | undefined, mode: TextMode): string | undefined {
  if (token?.key === 'NULL') return undefined;
  if (token?.key.startsWith('0X')) return Buffer.from(token.key.slice(2), 'hex').toString('latin1');
  return textOf(sql, token, mode);
}
