// What root may do in a cluster. The agent grants it, and the statement-aware port explains or replaces the rest.

/**
 * Root has what an administrator of data needs, and nothing that could bypass the log. The privileges are listed one
 * by one, so that one that a later MySQL adds is not granted unseen.
 *
 * These are left out on purpose: SUPER, SHUTDOWN, RELOAD, FILE, REPLICATION SLAVE, SYSTEM_USER (root could alter the
 * agent's account), SYSTEM_VARIABLES_ADMIN, SESSION_VARIABLES_ADMIN, PERSIST_RO_VARIABLES_ADMIN, BINLOG_ADMIN,
 * REPLICATION_APPLIER, REPLICATION_SLAVE_ADMIN, CONNECTION_ADMIN, SERVICE_CONNECTION_ADMIN, CLONE_ADMIN, BACKUP_ADMIN,
 * OPTIMIZE_LOCAL_TABLE, TRANSACTION_GTID_TAG, GROUP_REPLICATION_*, *_ENCRYPTION_* and INNODB_REDO_LOG_*.
 */
export const ROOT_PRIVILEGES: readonly string[] = [
  'SELECT',
  'INSERT',
  'UPDATE',
  'DELETE',
  'CREATE',
  'DROP',
  'PROCESS',
  'REFERENCES',
  'INDEX',
  'ALTER',
  'SHOW DATABASES',
  'CREATE TEMPORARY TABLES',
  'LOCK TABLES',
  'EXECUTE',
  'REPLICATION CLIENT',
  'CREATE VIEW',
  'SHOW VIEW',
  'CREATE ROUTINE',
  'ALTER ROUTINE',
  'CREATE USER',
  'EVENT',
  'TRIGGER',
  'CREATE TABLESPACE',
  'CREATE ROLE',
  'DROP ROLE',
];

/** Root gets those of these that the server knows. */
export const ROOT_DYNAMIC_PRIVILEGES: readonly string[] = [
  'ALLOW_NONEXISTENT_DEFINER',
  'APPLICATION_PASSWORD_ADMIN',
  'CREATE_SPATIAL_REFERENCE_SYSTEM',
  'FLUSH_OPTIMIZER_COSTS',
  'FLUSH_PRIVILEGES',
  'FLUSH_STATUS',
  'FLUSH_TABLES',
  'FLUSH_USER_RESOURCES',
  'RESOURCE_GROUP_ADMIN',
  'RESOURCE_GROUP_USER',
  'ROLE_ADMIN',
  'SENSITIVE_VARIABLES_OBSERVER',
  'SET_ANY_DEFINER',
  'SET_USER_ID',
  'SHOW_ROUTINE',
  'XA_RECOVER_ADMIN',
];

export type Variables = Readonly<Record<string, 'switch' | 'integer' | 'seconds'>>;
/** Root lacks the privilege to set these, so mysql.phxsql_set_session sets them. */
export const SESSION_VARIABLES: Variables = {
  innodb_strict_mode: 'switch',
  sql_require_primary_key: 'switch',
  sql_generate_invisible_primary_key: 'switch',
  histogram_generation_max_mem_size: 'integer',
  max_error_count: 'integer',
  min_examined_row_limit: 'integer',
  bulk_insert_buffer_size: 'integer',
};

/** In the message of a refusal, this stands between MySQL's words and ours. */
export const REMEDY_MARK = ' -- PhxSQL: ';
