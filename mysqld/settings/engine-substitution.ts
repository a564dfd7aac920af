/**
 * Takes NO_ENGINE_SUBSTITUTION out of the default sql_mode of a new cluster, so that MySQL creates an InnoDB table in the
 * place of a MyISAM or MEMORY table. A marker in the data says that the cluster began so. It travels with the log,
 * clones and backups, and the data of older or adopted servers does not have it.
 */

import { normaliseSettingName } from '../../mysql/restrictions/mysql-settings.ts';
import { MARKER } from '../accounts/substitution-marker.ts';
import type { UserSettings } from './my-cnf.ts';

const hasRoutine = (name: string): string =>
  `EXISTS (SELECT 1 FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = 'mysql' AND ROUTINE_NAME = '${name}')`;

/** The first master creates the kill procedures after the marker. Until it has, this finds no row. */
export const IS_DECIDED_SQL = `SELECT 1 FROM DUAL WHERE ${hasRoutine('phxsql_kill')}`;

/** Returns no statement if the user has chosen a sql_mode. */
export function defaultSqlMode(settings: UserSettings): readonly string[] {
  if (Object.keys(settings).some((name) => ['sql_mode', 'ansi'].includes(normaliseSettingName(name)))) return [];
  const without = "REPLACE(@@GLOBAL.sql_mode, ',NO_ENGINE_SUBSTITUTION', '')";
  return [`SET GLOBAL sql_mode = IF(${hasRoutine(MARKER)}, ${without}, @@GLOBAL.sql_mode)`];
}
