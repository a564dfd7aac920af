/**
 * Stored functions that tell the statement-aware port whether any trigger or view can take a named lock, directly or
 * through stored routines, and whether a session may hold one. They run as the agent's account, because only TRIGGER
 * would let the port's own account see the triggers, and that privilege can also create them.
 */
import { SESSION_LOCKS_FUNCTION, STORED_LOCKS_FUNCTION } from '../../mysql/stored-locks.ts';

const lower = (column: string): string => `LOWER(CONVERT(${column} USING utf8mb4)) COLLATE utf8mb4_bin`;
const mentionsLocking = (column: string): string => `JOIN locking ON LOCATE(locking.name, ${lower(column)}) > 0`;

/**
 * Both may find too much but never too little. The first searches for names in the texts. The second trusts the list of
 * locks only if that shows its own lock on the list, and cannot have overflowed.
 */
export const lockFunctionStatements = (version: string): readonly string[] => [
  `DROP FUNCTION IF EXISTS mysql.${STORED_LOCKS_FUNCTION}`,
  `CREATE FUNCTION mysql.${STORED_LOCKS_FUNCTION} () RETURNS BOOLEAN READS SQL DATA SQL SECURITY DEFINER
     COMMENT 'Whether a trigger or view can take a named lock ${version}'
   RETURN (
     WITH RECURSIVE locking (name) AS (
       SELECT ${lower("CAST('GET_LOCK' AS CHAR(64))")}
       UNION SELECT ${lower("'service_get_'")}
       UNION SELECT ${lower('ROUTINE_NAME')} FROM information_schema.ROUTINES ${mentionsLocking('ROUTINE_DEFINITION')})
     SELECT EXISTS (SELECT 1 FROM information_schema.TRIGGERS ${mentionsLocking('ACTION_STATEMENT')})
       OR EXISTS (SELECT 1 FROM information_schema.VIEWS ${mentionsLocking('VIEW_DEFINITION')}))`,
  `DROP FUNCTION IF EXISTS mysql.${SESSION_LOCKS_FUNCTION}`,
  `CREATE FUNCTION mysql.${SESSION_LOCKS_FUNCTION} (id BIGINT UNSIGNED) RETURNS BOOLEAN READS SQL DATA SQL SECURITY DEFINER
     COMMENT 'Whether the session with this id may hold a named lock ${version}'
   RETURN (
     SELECT (SUM(OBJECT_TYPE = 'USER LEVEL LOCK' AND OWNER_THREAD_ID = PS_THREAD_ID(id)) = 0
       AND PS_THREAD_ID(id) IS NOT NULL AND SUM(OWNER_THREAD_ID = PS_CURRENT_THREAD_ID()) > 0
       AND @@performance_schema_max_metadata_locks = -1) IS NOT TRUE
     FROM performance_schema.metadata_locks)`,
];
