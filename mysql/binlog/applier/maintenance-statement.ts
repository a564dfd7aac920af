// Recognises the statements that rebuild or repair a table without changing its rows or its definition.

/** A version comment is not among these, because MySQL executes its text. */
const COMMENT = /^\s*(?:\/\*(?!!).*?\*\/|(?:#|--\s)[^\n]*)/s;
const MAINTENANCE = /^\s*(?:ALTER\s+TABLE\s+(?:`[^`]*`|[^\s`])+\s+)?(?:OPTIMIZE|REPAIR)\s/i;

/** Whether this is an OPTIMIZE or a REPAIR, of tables or of partitions. */
export function isMaintenance(sql: string): boolean {
  let rest = sql;
  while (COMMENT.test(rest)) rest = rest.replace(COMMENT, '');
  return MAINTENANCE.test(rest);
}
