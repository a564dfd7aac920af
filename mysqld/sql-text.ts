/** Quotes a text as an SQL literal. The agent's connections never set NO_BACKSLASH_ESCAPES. */
export function sqlText(text: string): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`;
}

/** The sql_mode of the agent's sessions, whatever the application's default is. */
export const AGENT_SQL_MODE = 'STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION';
