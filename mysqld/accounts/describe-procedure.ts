/**
 * The procedure with which a comparison of the nodes reads accounts, stored code and other objects that are not tables.
 * It runs as the agent's account, because the privileges that show them would also let `phxsql_verify` create triggers
 * and events, and read password hashes.
 *
 *   CALL mysql.phxsql_describe('triggers')      rows of `name` and `facts`; an object may have several
 *
 * The facts leave out whatever may differ between healthy nodes.
 */
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { sqlText } from '../sql-text.ts';
import { CLUSTER_ACCOUNTS, MYSQL_ACCOUNTS, PRIVILEGE_COLUMNS } from './service-accounts.ts';

export const DESCRIBE_PROCEDURE = 'phxsql_describe';

const text = (expression: string): string => `CONVERT(${expression} USING utf8mb4) COLLATE utf8mb4_bin`;
const select = (name: string, facts: string, from: string): string =>
  `SELECT ${text(name)} AS name, ${text(facts)} AS facts FROM ${from}`;
const digest = (facts: string): string => `SHA2(JSON_ARRAY(${facts}), 256)`;

/** The text of a body may end with the semicolon and the blanks that followed it, which a replica is not sent. */
const body = (column: string): string =>
  [32, 9, 10, 13, 59].reduce((inner, code) => `REPLACE(${inner}, CHAR(${code} USING utf8mb4), '')`, text(column));

/** Schema sys belongs to the MySQL version. */
const stored = (table: string, schema: string, name: string, facts: string, more = ''): string =>
  select(`CONCAT(${schema}, '.', ${name})`, facts, `information_schema.${table} WHERE ${schema} <> 'sys' ${more}`);

/** Some of these are created by each node itself. The account guard watches all of them. */
const SERVICE_USERS = [...CLUSTER_ACCOUNTS, ...MYSQL_ACCOUNTS].map(({ user }) => sqlText(user)).join(', ');

const grants = (table: string, facts: string, [user, host] = ['User', 'Host'], more = ''): string =>
  select(
    `CONCAT(QUOTE(${user}), '@', QUOTE(${host}))`,
    digest(facts),
    `mysql.${table} WHERE ${user} NOT IN (${SERVICE_USERS}) ${more}`,
  );

const GLOBAL_ONLY = /^(Reload|Shutdown|Process|File|Show_db|Super|Repl_|Create_(user|tablespace|role)|Drop_role)/;
const PRIVILEGES = Object.values(PRIVILEGE_COLUMNS);

/**
 * The dynamic privileges that every supported MySQL has. GRANT ALL and an upgrade of MySQL hand out the others by the
 * version and the plugins that a node has at that moment.
 */
export const DYNAMIC_PRIVILEGES: readonly string[] =
  `APPLICATION_PASSWORD_ADMIN AUDIT_ADMIN BACKUP_ADMIN BINLOG_ADMIN BINLOG_ENCRYPTION_ADMIN
  CLONE_ADMIN CONNECTION_ADMIN ENCRYPTION_KEY_ADMIN FLUSH_OPTIMIZER_COSTS FLUSH_STATUS FLUSH_TABLES FLUSH_USER_RESOURCES
  GROUP_REPLICATION_ADMIN INNODB_REDO_LOG_ARCHIVE INNODB_REDO_LOG_ENABLE PERSIST_RO_VARIABLES_ADMIN REPLICATION_APPLIER
  REPLICATION_SLAVE_ADMIN RESOURCE_GROUP_ADMIN RESOURCE_GROUP_USER ROLE_ADMIN SERVICE_CONNECTION_ADMIN
  SESSION_VARIABLES_ADMIN SHOW_ROUTINE SYSTEM_USER SYSTEM_VARIABLES_ADMIN TABLE_ENCRYPTION_ADMIN XA_RECOVER_ADMIN`.split(
    /\s+/,
  );

const OF_USER_TABLE: readonly string[] = [
  grants(
    'user',
    `${PRIVILEGES.join(', ')}, ssl_type, ssl_cipher, x509_issuer, x509_subject, max_questions, max_updates,
       max_connections, max_user_connections, plugin, authentication_string, password_expired, password_lifetime,
       account_locked, Password_reuse_history, Password_reuse_time, Password_require_current,
       JSON_REMOVE(COALESCE(User_attributes, '{}'), '$.Restrictions')`,
  ),
  // MySQL writes an account's partial revokes in the order of a hash table.
  grants(`user, JSON_TABLE(User_attributes, '$.Restrictions[*]' COLUMNS (revoked JSON PATH '$')) AS r`, 'revoked'),
];

const onTables = (more: string): readonly string[] => [
  grants('db', `Db, ${PRIVILEGES.filter((column) => !GLOBAL_ONLY.test(column)).join(', ')}`, undefined, more),
  grants('tables_priv', 'Db, Table_name, Table_priv', undefined, more),
  grants('columns_priv', 'Db, Table_name, Column_name, Column_priv', undefined, more),
];

const QUERIES = {
  accounts: [
    ...OF_USER_TABLE,
    grants(
      'global_grants',
      'PRIV, WITH_GRANT_OPTION',
      ['USER', 'HOST'],
      `AND PRIV IN (${DYNAMIC_PRIVILEGES.map(sqlText).join(', ')})`,
    ),
    ...onTables(''),
    grants('procs_priv', 'Db, Routine_name, Routine_type, Proc_priv'),
    grants('proxies_priv', 'Proxied_user, Proxied_host, With_grant'),
    grants('role_edges', 'FROM_USER, FROM_HOST, WITH_ADMIN_OPTION', ['TO_USER', 'TO_HOST']),
    grants('default_roles', 'DEFAULT_ROLE_USER, DEFAULT_ROLE_HOST', ['USER', 'HOST']),
  ],
  // Only the master's events are enabled, and their times are shown in each host's time zone. A server that has been
  // master may drop an expired event without logging that.
  events: [
    stored(
      'EVENTS',
      'EVENT_SCHEMA',
      'EVENT_NAME',
      digest(`${body('EVENT_DEFINITION')}, DEFINER, SQL_MODE, INTERVAL_VALUE, INTERVAL_FIELD, ON_COMPLETION`),
      `AND (ON_COMPLETION = 'PRESERVE' OR COALESCE(EXECUTE_AT, ENDS) IS NULL)`,
    ),
  ],
  plugins: [
    select('name', digest('dl'), 'mysql.plugin'),
    select(`CONCAT('server ', Server_name)`, digest('Host, Db, Username, Port, Socket, Wrapper'), 'mysql.servers'),
  ],
  routines: [
    stored(
      'ROUTINES',
      'ROUTINE_SCHEMA',
      'ROUTINE_NAME',
      digest(
        `${body('ROUTINE_DEFINITION')}, ROUTINE_TYPE, IS_DETERMINISTIC, SQL_DATA_ACCESS, SECURITY_TYPE, SQL_MODE, DEFINER`,
      ),
    ),
    stored(
      'PARAMETERS',
      'SPECIFIC_SCHEMA',
      'SPECIFIC_NAME',
      'JSON_ARRAY(ROUTINE_TYPE, ORDINAL_POSITION, PARAMETER_MODE, PARAMETER_NAME, DTD_IDENTIFIER, COLLATION_NAME)',
    ),
  ],
  schemas: [
    select(
      'SCHEMA_NAME',
      'DEFAULT_COLLATION_NAME',
      `information_schema.SCHEMATA WHERE SCHEMA_NAME NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`,
    ),
  ],
  triggers: [
    stored(
      'TRIGGERS',
      'TRIGGER_SCHEMA',
      'TRIGGER_NAME',
      digest(
        `${body('ACTION_STATEMENT')}, EVENT_OBJECT_TABLE, EVENT_MANIPULATION, ACTION_TIMING, ACTION_ORDER, SQL_MODE, DEFINER`,
      ),
    ),
  ],
  // Each server prints a view's query itself, so the caller gets the text and evens out what versions print differently.
  views: [
    stored('VIEWS', 'TABLE_SCHEMA', 'TABLE_NAME', 'JSON_ARRAY(VIEW_DEFINITION, CHECK_OPTION, SECURITY_TYPE, DEFINER)'),
  ],
} as const;

/** The kinds of object that the procedure describes. */
export const OBJECT_KINDS: readonly string[] = Object.keys(QUERIES);

/** Gives the procedure's rows on a server that lacks it, to an account that may read everything. */
export const describeSql = (kind: string): string => QUERIES[kind as keyof typeof QUERIES].join(' UNION ALL ');

/** These give those rows of the kind `accounts` that come from mysql.user, and from the grants on schema mysql. */
export const USER_FACTS_SQL = OF_USER_TABLE.join(' UNION ALL ');
export const GRANTS_ON_MYSQL_SQL = onTables("AND Db = 'mysql'").join(' UNION ALL ');

/** This further kind is for `switchover --warm`, and is not compared. */
export const CACHED_INDEXES = 'cached indexes';

/**
 * Lists the cached leaf pages of each B-tree on stored columns, and all leaf pages of each index. INNODB_TABLES encodes
 * special characters in its names, which the name of a table's own tablespace does not. The query is prepared, because
 * MySQL cannot load a procedure that names innodb_index_stats.
 */
const CACHED_INDEX_QUERIES: readonly string[] = [
  select(
    `IF(t.SPACE_TYPE <> 'Single', ${text('t.NAME')}, ${text('s.NAME')})`,
    "JSON_OBJECT('index', i.NAME, 'cached', c.N_CACHED_PAGES)",
    `information_schema.INNODB_CACHED_INDEXES c
     JOIN information_schema.INNODB_INDEXES i ON i.INDEX_ID = c.INDEX_ID AND i.SPACE = c.SPACE_ID
     JOIN information_schema.INNODB_TABLES t ON t.TABLE_ID = i.TABLE_ID
     LEFT JOIN (SELECT DISTINCT CAST(SPACE AS SIGNED) AS id, NAME FROM information_schema.INNODB_TABLESPACES_BRIEF) s
       ON s.id = c.SPACE_ID WHERE i.TYPE <= 3 AND c.N_CACHED_PAGES > 0`,
  ),
  select(
    "CONCAT(database_name, '/', table_name)",
    "JSON_OBJECT('schema', database_name, 'table', table_name, 'index', index_name, 'pages', stat_value)",
    "mysql.innodb_index_stats WHERE stat_name = 'n_leaf_pages' AND database_name NOT IN ('mysql', 'sys')",
  ),
];

/** This kind is not compared either. It lists the stored programs that can switch cascades off within a statement. */
export const CASCADE_SWITCHES = 'cascade switches';

const CASCADE_SWITCH_QUERIES: readonly string[] = [
  stored('TRIGGERS', 'TRIGGER_SCHEMA', 'TRIGGER_NAME', "''", "AND LOWER(ACTION_STATEMENT) LIKE '%foreign_key_checks%'"),
  stored(
    'ROUTINES',
    'ROUTINE_SCHEMA',
    'ROUTINE_NAME',
    "''",
    "AND ROUTINE_SCHEMA <> 'mysql' AND LOWER(ROUTINE_DEFINITION) LIKE '%foreign_key_checks%'",
  ),
];

/** Many applications have EXECUTE on *.*, so the procedure checks its caller. */
export const describeProcedureStatements = (version: string): readonly string[] => [
  `DROP PROCEDURE IF EXISTS mysql.${DESCRIBE_PROCEDURE}`,
  `CREATE PROCEDURE mysql.${DESCRIBE_PROCEDURE} (IN kind VARCHAR(64)) READS SQL DATA SQL SECURITY DEFINER
     COMMENT 'Describes accounts and stored code, so that the nodes can be compared ${version}'
   BEGIN
     IF NOT REGEXP_LIKE(USER(), '^${INTERNAL_ACCOUNTS.verify}@[^@]*$', 'c') THEN
       SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'Only the account ${INTERNAL_ACCOUNTS.verify} may call this procedure.';
     END IF;
     CASE kind ${Object.entries(QUERIES)
       .map(([kind, queries]) => `WHEN '${kind}' THEN ${queries.join(' UNION ALL ')};`)
       .join('\n')}
       WHEN '${CASCADE_SWITCHES}' THEN ${CASCADE_SWITCH_QUERIES.join(' UNION ALL ')};
       WHEN '${CACHED_INDEXES}' THEN
         PREPARE listing FROM ${sqlText(CACHED_INDEX_QUERIES.join(' UNION ALL '))};
         EXECUTE listing;
         DEALLOCATE PREPARE listing;
     END CASE;
   END`,
];
