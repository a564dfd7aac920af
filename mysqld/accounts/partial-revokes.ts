/**
 * Decides the value of partial_revokes, on which all nodes must agree.
 *
 * With OFF, MySQL's default, `_` and `%` in the schema name of a GRANT are wildcards. With ON they are not, and a
 * global privilege can be revoked for one schema. A cluster has the one or the other:
 *
 *        what keeps root from damaging the cluster's accounts    which clusters
 *   OFF  the master repairs them (guards/account-guard.ts)       new ones; after `phxsql account wildcards enable`
 *   ON   root's writes to schema mysql are revoked               older ones; new ones with [server] partial_revokes
 *
 * The choice is part of the data and not of the configuration, so that it travels with the log and with a clone.
 * It is OFF where the marker procedure exists. The marker is a routine because a dump of schema mysql replaces
 * tables only, and because only an account with SYSTEM_USER can drop it.
 *
 * mysqld starts with OFF, and turns the variable on by itself if it finds a partial revoke. Empty data gets ON before
 * replication starts, because the log may hold partial revokes, which stop an applier that has OFF.
 */
import { sqlText } from '../sql-text.ts';

export const WILDCARD_MARKER = 'phxsql_wildcard_grants';

/** INVOKER keeps it callable while its definer is missing from the grant tables. */
export const CREATE_WILDCARD_MARKER = `CREATE PROCEDURE mysql.${WILDCARD_MARKER} () SQL SECURITY INVOKER
  COMMENT 'While this procedure exists, all nodes run with partial_revokes OFF.' DO 0`;

const HAS_MARKER = `EXISTS (SELECT 1 FROM information_schema.ROUTINES
  WHERE ROUTINE_SCHEMA = 'mysql' AND ROUTINE_NAME = ${sqlText(WILDCARD_MARKER)})`;
export const HAS_PARTIAL_REVOKES = `EXISTS (SELECT 1 FROM mysql.user
  WHERE JSON_LENGTH(User_attributes, '$.Restrictions') > 0)`;

/** MySQL refuses OFF while a partial revoke exists. */
export const SET_PARTIAL_REVOKES = `SET GLOBAL partial_revokes = IF(${HAS_MARKER} AND NOT ${HAS_PARTIAL_REVOKES}, 'OFF', 'ON')`;

export const GRANT_MODE_SQL = `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ @@GLOBAL.partial_revokes AS enabled,
  ${HAS_MARKER} AS marked, ${HAS_PARTIAL_REVOKES} AS restricted`;

export type GrantMode = Readonly<{
  /** The present value of partial_revokes. */
  enabled: boolean;
  /** The marker procedure exists. */
  marked: boolean;
  /** Some account has a partial revoke. */
  restricted: boolean;
}>;

/** Reads the answer to GRANT_MODE_SQL. */
export function grantModeIn(rows: readonly Readonly<Record<string, unknown>>[]): GrantMode {
  const flag = (name: string, absent: boolean): boolean => Number(rows[0]?.[name] ?? absent) === 1;
  return { enabled: flag('enabled', true), marked: flag('marked', false), restricted: flag('restricted', true) };
}
