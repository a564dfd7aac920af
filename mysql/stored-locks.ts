/** The names of the functions in schema mysql that the agent creates (admin-procedures.ts) and the proxy calls. */
export const STORED_LOCKS_FUNCTION = 'phxsql_stored_code_locks';
export const SESSION_LOCKS_FUNCTION = 'phxsql_session_locks';
export const OPEN_WORK_FUNCTION = 'phxsql_open_work';
export const CALLERS_FUNCTION = 'phxsql_callers';
