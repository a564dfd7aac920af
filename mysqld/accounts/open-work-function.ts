// The stored function that tells a proxy whether a session has open work (base/messages/drain.ts).

import { IS_HELD_FOR_CLIENT, NAMED_LOCK_TYPES } from '../../mysql/lock-waiters.ts';
import { OPEN_WORK_FUNCTION } from '../../mysql/stored-locks.ts';

/**
 * It may find too little but never too much, because mysql/mysqld-sessions.ts is asked after a NULL. MySQL shows a
 * prepared XA transaction as active even after its end, and the table locks of a running statement end with it.
 */
export const openWorkFunctionStatements = (version: string): readonly string[] => [
  `DROP FUNCTION IF EXISTS mysql.${OPEN_WORK_FUNCTION}`,
  `CREATE FUNCTION mysql.${OPEN_WORK_FUNCTION} (id BIGINT UNSIGNED) RETURNS BIGINT UNSIGNED READS SQL DATA
     SQL SECURITY DEFINER COMMENT 'The number of the transaction of this session, 0 for only locks, or NULL ${version}'
   BEGIN
     DECLARE thread BIGINT UNSIGNED DEFAULT PS_THREAD_ID(id);
     DECLARE found BIGINT UNSIGNED DEFAULT (SELECT EVENT_ID FROM performance_schema.events_transactions_current
       WHERE THREAD_ID = thread AND STATE = 'ACTIVE' AND AUTOCOMMIT = 'NO' AND NOT XA_STATE <=> 'PREPARED' LIMIT 1);
     IF found IS NOT NULL THEN RETURN found; END IF;
     RETURN (SELECT 0 FROM performance_schema.metadata_locks
       WHERE OWNER_THREAD_ID = thread AND ${IS_HELD_FOR_CLIENT} AND (OBJECT_TYPE IN (${NAMED_LOCK_TYPES})
         OR (SELECT PROCESSLIST_COMMAND FROM performance_schema.threads WHERE THREAD_ID = thread) = 'Sleep') LIMIT 1);
   END`,
];
