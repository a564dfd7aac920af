/**
 * A stored function that tells the read-only port which routines and views lead to a given routine. It runs as the agent's
 * account, because only an account that may read a view's rows can see its definition.
 */
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { CALLERS_FUNCTION } from '../../mysql/stored-locks.ts';

const text = (column: string): string => `CONVERT(${column} USING utf8mb4) COLLATE utf8mb4_general_ci`;
const BACKSLASH = 'CHAR(92 USING utf8mb4)';
const AS_WORD = `CONCAT('(?<![a-z0-9_$])', ${BACKSLASH}, 'Q', found.name, ${BACKSLASH}, 'E(?![a-z0-9_$])')`;

/** It searches for names in the texts, so it may find too much. Other accounts get NULL, because it reveals names. */
export const callersFunctionStatements = (version: string): readonly string[] => [
  `DROP FUNCTION IF EXISTS mysql.${CALLERS_FUNCTION}`,
  `CREATE FUNCTION mysql.${CALLERS_FUNCTION} (called VARCHAR(64) CHARACTER SET utf8mb4) RETURNS JSON
     READS SQL DATA SQL SECURITY DEFINER COMMENT 'The routines and views that can reach this routine ${version}'
   RETURN (
     WITH RECURSIVE code (name, body) AS (
       SELECT ${text('ROUTINE_NAME')}, ${text('ROUTINE_DEFINITION')} FROM information_schema.ROUTINES
       UNION ALL SELECT ${text('TABLE_NAME')}, ${text('VIEW_DEFINITION')} FROM information_schema.VIEWS),
     found (name) AS (
       SELECT ${text('CAST(called AS CHAR(64))')}
       UNION SELECT code.name FROM found JOIN code ON REGEXP_LIKE(code.body, ${AS_WORD}, 'i'))
     SELECT JSON_ARRAYAGG(name) FROM found WHERE SUBSTRING_INDEX(USER(), '@', 1) = '${INTERNAL_ACCOUNTS.proxy}')`,
];
