/** The name of the function in schema mysql that the agent creates (lock-function.ts) and the proxy calls. */
export const STORED_LOCKS_FUNCTION = 'phxsql_stored_code_locks';
