// The privileges with which an account can bypass the log, who holds them, and who may keep them.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import type { Query } from '../mysqld-admin.ts';
import { type Row, sqlErrno } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

const FOR_VARIABLES =
  'Load a dump with `phxsql import` or `myloader --enable-binlog`, change a setting with `phxsql config set`, ' +
  'and set a restricted session variable with CALL mysql.phxsql_set_session';
const FOR_REPLICATION = 'Follow another server with `phxsql init --follow`, and read the binlog from the dump port';
const FOR_BINLOGS = 'Replay binlogs with `phxsql restore`, and limit them with binlog_expire_logs_seconds';

/** Each such privilege, with what to use instead. */
export const INSTEAD_OF: Readonly<Record<string, string>> = {
  // These allow sql_log_bin = 0, or turning semi-sync off.
  SUPER: FOR_VARIABLES,
  SYSTEM_VARIABLES_ADMIN: FOR_VARIABLES,
  SESSION_VARIABLES_ADMIN: FOR_VARIABLES,
  // These allow choosing a GTID, or removing binlogs that sync has yet to read.
  REPLICATION_APPLIER: FOR_BINLOGS,
  BINLOG_ADMIN: FOR_BINLOGS,
  RELOAD: 'Use CALL mysql.phxsql_flush_logs and CALL mysql.phxsql_flush_privileges',
  // These allow sending an ack, or taking data from elsewhere.
  'REPLICATION SLAVE': FOR_REPLICATION,
  REPLICATION_SLAVE_ADMIN: FOR_REPLICATION,
  GROUP_REPLICATION_ADMIN: FOR_REPLICATION,
  CLONE_ADMIN: 'Replace the data of a node with `phxsql repair` or `phxsql restore`',
  // This one lets a session use a mysqld that is offline, and write to a standby.
  CONNECTION_ADMIN: "End another account's session with CALL mysql.phxsql_kill",
  // This one allows acting as the cluster's own accounts.
  SYSTEM_USER: "Give stored programs a definer of your own, and leave the cluster's accounts as they are",
  // Without the redo log, a crash does not leave a prefix of the log.
  INNODB_REDO_LOG_ENABLE: 'Load data with the redo log on, for example with `phxsql import`',
};

const COLUMN_OF = { SUPER: 'Super_priv', RELOAD: 'Reload_priv', 'REPLICATION SLAVE': 'Repl_slave_priv' };

/** MySQL's own accounts and the cluster's keep their privileges. */
export const SERVICE_USERS: readonly string[] = [
  ...['mysql.sys', 'mysql.session', 'mysql.infoschema'],
  // Percona Server grants it REPLICATION SLAVE at each start without logging that, so a REVOKE makes the nodes differ.
  'percona.telemetry',
  ...Object.values(INTERNAL_ACCOUNTS),
];

const STATIC_GRANTS = Object.entries(COLUMN_OF).map(
  ([privilege, column]) => `UNION ALL SELECT User, Host, '${privilege}' FROM mysql.user WHERE ${column} = 'Y'`,
);

/** The hint makes it fail, and not hang, while a restore locks the grant tables. */
export const BYPASS_GRANTS_SQL = `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ user, host, privilege FROM (
    SELECT USER AS user, HOST AS host, UPPER(PRIV) AS privilege FROM mysql.global_grants
      WHERE PRIV IN (${Object.keys(INSTEAD_OF).map(sqlText).join(', ')})
    ${STATIC_GRANTS.join('\n')}) AS held
  WHERE user NOT IN (${SERVICE_USERS.map(sqlText).join(', ')})`;

export type BypassGrant = Readonly<{ user: string; host: string; privilege: string }>;

export const bypassGrantsIn = (rows: readonly Row[]): readonly BypassGrant[] =>
  rows.map((row) => ({ user: String(row['user']), host: String(row['host']), privilege: String(row['privilege']) }));

/**
 * This function returns, as a JSON array of BypassGrant, the grants from before the cluster began to revoke them. It is
 * part of the data, so every master has the same list.
 */
const KEPT = 'mysql.phxsql_kept_privileges';

const ER_SP_DOES_NOT_EXIST = 1305;

/** Returns null if the data has no such list, because only earlier releases have been its master. */
export async function readKeptGrants(query: Query): Promise<readonly BypassGrant[] | null> {
  try {
    const [row] = await query(`SELECT ${KEPT}() AS kept`);
    return bypassGrantsIn(JSON.parse(String(row?.['kept'] ?? '[]')));
  } catch (error) {
    if (sqlErrno(error) === ER_SP_DOES_NOT_EXIST) return null;
    throw error;
  }
}

/** Returns the statements that store that list. A standby that replicates them may have a list already. */
export function keepGrants(grants: readonly BypassGrant[]): readonly string[] {
  const json = Buffer.from(JSON.stringify(grants)).toString('hex');
  return [
    `DROP FUNCTION IF EXISTS ${KEPT}`,
    `CREATE FUNCTION ${KEPT} () RETURNS LONGTEXT CHARSET utf8mb4 DETERMINISTIC NO SQL SQL SECURITY INVOKER
       RETURN CONVERT(X'${json}' USING utf8mb4)`,
  ];
}

/** `names` are those of `privileged_accounts`: `user@host`, or `user` for any host. Quotes around either part are ignored. */
export function isAllowedGrant(grant: BypassGrant, kept: readonly BypassGrant[], names: readonly string[]): boolean {
  const { user, host, privilege } = grant;
  const isNamed = names
    .map((name) => name.replaceAll(/(?<=^|@)['"`]|['"`](?=@|$)/g, ''))
    .some((name) => name === user || name === `${user}@${host}`);
  return isNamed || kept.some((each) => each.user === user && each.host === host && each.privilege === privilege);
}
