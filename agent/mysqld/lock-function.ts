/**
 * A stored function that tells the statement-aware port whether any trigger or view can take a named lock, directly
 * or through stored routines. It runs as the agent's account, because only TRIGGER would let the port's own account
 * see the triggers, and that privilege can also create them.
 */
import { STORED_LOCKS_FUNCTION } from '../../mysql/stored-locks.ts';

const lower = (column: string): string => `LOWER(CONVERT(${column} USING utf8mb4)) COLLATE utf8mb4_bin`;
const mentionsLocking = (column: string): string => `JOIN locking ON LOCATE(locking.name, ${lower(column)}) > 0`;

/** It searches for names in the texts, so it may find too much but never too little. */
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
];
