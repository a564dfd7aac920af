/**
 * Procedures that end the sessions and statements of other accounts. KILL needs CONNECTION_ADMIN for that, but a
 * session with that privilege also survives offline_mode on a former master, so no client may have it.
 *
 *   CALL mysql.phxsql_kill(ID)         ends the session with this id in SHOW PROCESSLIST
 *   CALL mysql.phxsql_kill_query(ID)   ends the statement that it runs
 */
const PROCEDURES = { phxsql_kill: 'KILL', phxsql_kill_query: 'KILL QUERY' } as const;

export const KILL_PROCEDURES: readonly string[] = Object.keys(PROCEDURES);

/** Raise it with any change of a body, so that the next master of an existing cluster replaces the procedures. */
export const KILL_VERSION = '(version 2)';

/**
 * SQL that sets the local variables `caller` and `allowed` of procedure `name`. Many applications have EXECUTE on *.*,
 * so that is not enough. The caller needs the privilege in `column` of mysql.user, or EXECUTE on the procedure by name,
 * and either may come from a role. The caller is known by user name only, as it is to KILL.
 */
export const callerMay = (name: string, column: string): string =>
  `SELECT PROCESSLIST_USER INTO caller FROM performance_schema.threads WHERE PROCESSLIST_ID = CONNECTION_ID();
       SELECT COUNT(*) INTO allowed FROM mysql.user AS u
         WHERE (u.User = caller OR u.User IN (SELECT r.FROM_USER FROM mysql.role_edges AS r WHERE r.TO_USER = caller))
           AND (u.${column} = 'Y' OR EXISTS (SELECT 1 FROM mysql.procs_priv AS p
             WHERE p.User = u.User AND p.Host = u.Host AND p.Db = 'mysql' AND p.Routine_name = '${name}'
               AND FIND_IN_SET('Execute', p.Proc_priv)));`;

/** The master runs these, and they replicate like any other statement. */
export const KILL_PROCEDURE_STATEMENTS: readonly string[] = Object.entries(PROCEDURES).flatMap(([name, kill]) => [
  `DROP PROCEDURE IF EXISTS mysql.${name}`,
  // The cluster's own sessions cannot be ended this way.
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
       ${callerMay(name, 'Process_priv')}
       IF NOT (owner <=> caller) AND allowed = 0 THEN
         SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'a session of another account: PROCESS is needed, or EXECUTE on this procedure by name';
       END IF;
       ${kill} session;
     END`,
]);
