/** The marker that the first master of a new cluster creates for mysqld/settings/engine-substitution.ts. */

export const MARKER = 'phxsql_engine_substitution';

export const MARK_FOR_SUBSTITUTION: readonly string[] = [
  `DROP PROCEDURE IF EXISTS mysql.${MARKER}`,
  `CREATE PROCEDURE mysql.${MARKER} () SQL SECURITY INVOKER
     COMMENT 'While this procedure exists, the default sql_mode lacks NO_ENGINE_SUBSTITUTION.' DO 0`,
];
