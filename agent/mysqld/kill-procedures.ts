/**
 * Ending other accounts' sessions takes CONNECTION_ADMIN, with which a session also outlives the closing of a former master: nobody but the agent
 * may have it. What an administrator needs of it are these two, made with the agent's account as their definer:
 *
 *   CALL mysql.phxsql_kill(ID)         the session (ids as SHOW PROCESSLIST tells them)
 *   CALL mysql.phxsql_kill_query(ID)   the statement it runs
 *
 * EXECUTE on everything is what many applications have, so it is not enough: sessions of others take PROCESS, with which one sees them, or
 * EXECUTE on the procedure by name; either may come from a role. Who calls is known by name alone, which is how KILL itself knows its own.
 */
const PROCEDURES = { phxsql_kill: 'KILL', phxsql_kill_query: 'KILL QUERY' } as const;

export const KILL_PROCEDURES: readonly string[] = Object.keys(PROCEDURES);

/** Ends the comment of each: with another body goes another number, so that clusters that exist get it with their next master. */
export const KILL_VERSION = '(version 2)';

/** Root may call them, and let others. They replicate through the log like anything else. */
export const KILL_PROCEDURE_STATEMENTS: readonly string[] = Object.entries(PROCEDURES).flatMap(([name, kill]) => [
  `DROP PROCEDURE IF EXISTS mysql.${name}`,
  // A session of the cluster's own is no application's.
  `CREATE PROCEDURE mysql.${name} (IN session BIGINT UNSIGNED) SQL SECURITY DEFINER
       COMMENT 'ends what an application does: ${kill} of any account but those of the cluster ${KILL_VERSION}'
     BEGIN
       DECLARE owner, caller VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
       DECLARE allowed INT DEFAULT 0;
       SELECT PROCESSLIST_USER INTO owner FROM performance_schema.threads
         WHERE PROCESSLIST_ID = session AND TYPE = 'FOREGROUND';
       IF owner IS NULL OR LEFT(owner, 7) = 'phxsql_' THEN
         SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'no application has a session of this id here';
       END IF;
       SELECT PROCESSLIST_USER INTO caller FROM performance_schema.threads WHERE PROCESSLIST_ID = CONNECTION_ID();
       SELECT COUNT(*) INTO allowed FROM mysql.user AS u
         WHERE (u.User = caller OR u.User IN (SELECT r.FROM_USER FROM mysql.role_edges AS r WHERE r.TO_USER = caller))
           AND (u.Process_priv = 'Y' OR EXISTS (SELECT 1 FROM mysql.procs_priv AS p
             WHERE p.User = u.User AND p.Host = u.Host AND p.Db = 'mysql' AND p.Routine_name = '${name}'
               AND FIND_IN_SET('Execute', p.Proc_priv)));
       IF NOT (owner <=> caller) AND allowed = 0 THEN
         SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'a session of another account: PROCESS is needed, or EXECUTE on this procedure by name';
       END IF;
       ${kill} session;
     END`,
]);
