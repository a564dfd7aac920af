/** Quotes a text as an SQL literal. The agent's connections never set NO_BACKSLASH_ESCAPES. */
export function sqlText(text: string): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`;
}
