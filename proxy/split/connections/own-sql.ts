// Writes the SQL that the port runs in a client's session, so that none of the client's settings changes its meaning.

/** How long one of our queries may run, beyond the time that it is meant to wait. */
const EXECUTION_MS_MAX = 5000;

/**
 * These lift max_join_size, cte_max_recursion_depth and PAD_CHAR_TO_FULL_LENGTH, on which the system tables depend.
 * MySQL reports them as a change of the session, so on the master the caller has to fetch that report.
 */
const TABLE_HINTS = 'SET_VAR(sql_big_selects = ON) SET_VAR(cte_max_recursion_depth = 1000) SET_VAR(sql_mode = 0) ';

/**
 * A string literal. Without the introducer, MySQL converts it to character_set_connection. In ucs2, utf16 or utf32, SET
 * then refuses it, and WAIT_FOR_EXECUTED_GTID_SET() takes it for an empty set and returns at once.
 */
export function literal(text: string): string {
  const isPlain = /^[ -~]*$/.test(text) && !/['\\]/.test(text);
  return isPlain ? `_utf8mb4'${text}'` : `_utf8mb4 x'${Buffer.from(text).toString('hex')}'`;
}

/**
 * A SELECT that overrides character_set_results, max_execution_time and sql_select_limit. Each column must be a number
 * or a string in UTF-8, as system variables and system tables are. `from` is the text between FROM and LIMIT.
 */
export function select(columns: readonly string[], { from = '', rows = 1, waitMs = 0 } = {}): string {
  const hints = `MAX_EXECUTION_TIME(${waitMs + EXECUTION_MS_MAX}) ${from === '' ? '' : TABLE_HINTS}`;
  const values = columns.map((column) => `CONVERT(${column} USING binary)`);
  return `SELECT /*+ ${hints}*/ ${values.join(', ')}${from === '' ? '' : ` FROM ${from}`} LIMIT ${rows}`;
}

/** Returns '0' once the server has executed `gtidSet`. `waitMs` is a whole number above 0, which would mean for ever. */
export function waitForGtids(gtidSet: string, waitMs: number): string {
  return select([`WAIT_FOR_EXECUTED_GTID_SET(${literal(gtidSet)}, ${waitMs / 1000})`], { waitMs });
}

/** Whether a name has the same bytes in every character set that a client can use. */
export const isPlainName = (name: string): boolean => /^[\w$ -]*$/.test(name);
