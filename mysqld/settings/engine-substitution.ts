/**
 * Takes NO_ENGINE_SUBSTITUTION out of the default sql_mode of a new cluster, so that MySQL creates an InnoDB table in the
 * place of a MyISAM or MEMORY table. A marker in the data says that the cluster began so. It travels with the log,
 * clones and backups, and the data of older or adopted servers does not have it.
 */
import type { UserSettings } from './my-cnf.ts';
import { normaliseSettingName } from './mysql-settings.ts';

const MARKER = 'phxsql_engine_substitution';

const hasRoutine = (name: string): string =>
  `EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = 'mysql' AND ROUTINE_NAME = '${name}')`;

export const MARK_FOR_SUBSTITUTION: readonly string[] = [
  `DROP PROCEDURE IF EXISTS mysql.${MARKER}`,
  `CREATE PROCEDURE mysql.${MARKER} () SQL SECURITY INVOKER
     COMMENT 'While this procedure exists, the default sql_mode lacks NO_ENGINE_SUBSTITUTION.' DO 0`,
];

/** The first master creates the kill procedures after the marker. Until it has, this finds no row. */
export const IS_DECIDED_SQL = `SELECT 1 FROM DUAL WHERE ${hasRoutine('phxsql_kill')}`;

/** Returns no statement if the user has chosen a sql_mode. */
export function defaultSqlMode(settings: UserSettings): readonly string[] {
  if (Object.keys(settings).some((name) => ['sql_mode', 'ansi'].includes(normaliseSettingName(name)))) return [];
  const without = "REPLACE(@@GLOBAL.sql_mode, ',NO_ENGINE_SUBSTITUTION', '')";
  return [`SET GLOBAL sql_mode = IF(${hasRoutine(MARKER)}, ${without}, @@GLOBAL.sql_mode)`];
}
