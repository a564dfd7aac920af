/** The accounts that the cluster and MySQL itself depend on, and the privileges that each of them needs. */
import { createHmac } from 'node:crypto';
import { INTERNAL_ACCOUNTS, type InternalAccount, internalPassword } from '../../base/accounts.ts';
import { sqlText } from '../sql-text.ts';
import { passwordHash, SALT_BYTES } from './password-hash.ts';

export type ServiceAccount = Readonly<{
  user: string;
  host: string;
  /** Whose password it has. Null for an account of MySQL's, which is locked. */
  login: InternalAccount | null;
  /** Static privileges on *.*. */
  global: readonly string[];
  dynamic: readonly string[];
  /** One privilege each on a schema pattern, and on a table. */
  schemas?: readonly (readonly [schema: string, privilege: string])[];
  tables?: readonly (readonly [schema: string, table: string, privilege: string])[];
}>;

/** The static privileges, with their columns in mysql.user and mysql.db. */
export const PRIVILEGE_COLUMNS: Readonly<Record<string, string>> = {
  SELECT: 'Select_priv',
  INSERT: 'Insert_priv',
  UPDATE: 'Update_priv',
  DELETE: 'Delete_priv',
  CREATE: 'Create_priv',
  DROP: 'Drop_priv',
  RELOAD: 'Reload_priv',
  SHUTDOWN: 'Shutdown_priv',
  PROCESS: 'Process_priv',
  FILE: 'File_priv',
  'GRANT OPTION': 'Grant_priv',
  REFERENCES: 'References_priv',
  INDEX: 'Index_priv',
  ALTER: 'Alter_priv',
  'SHOW DATABASES': 'Show_db_priv',
  SUPER: 'Super_priv',
  'CREATE TEMPORARY TABLES': 'Create_tmp_table_priv',
  'LOCK TABLES': 'Lock_tables_priv',
  EXECUTE: 'Execute_priv',
  'REPLICATION SLAVE': 'Repl_slave_priv',
  'REPLICATION CLIENT': 'Repl_client_priv',
  'CREATE VIEW': 'Create_view_priv',
  'SHOW VIEW': 'Show_view_priv',
  'CREATE ROUTINE': 'Create_routine_priv',
  'ALTER ROUTINE': 'Alter_routine_priv',
  'CREATE USER': 'Create_user_priv',
  EVENT: 'Event_priv',
  TRIGGER: 'Trigger_priv',
  'CREATE TABLESPACE': 'Create_tablespace_priv',
  'CREATE ROLE': 'Create_role_priv',
  'DROP ROLE': 'Drop_role_priv',
};

/** `phxsql verify` reads users' tables only: not password hashes, and not the statements of other sessions. */
export const HIDDEN_FROM_VERIFY: readonly string[] = ['mysql', 'performance_schema', 'sys'];

type Needs = Partial<Pick<ServiceAccount, 'global' | 'dynamic' | 'schemas' | 'tables'>>;

/** SYSTEM_USER allows nothing here. It keeps administrators who lack it from altering or dropping the account. */
function account(user: string, host: string, login: InternalAccount | null, needs: Needs): ServiceAccount {
  return { user, host, login, global: [], ...needs, dynamic: ['SYSTEM_USER', ...(needs.dynamic ?? [])] };
}

const ours = (login: InternalAccount, host: string, needs: Needs): ServiceAccount =>
  account(INTERNAL_ACCOUNTS[login], host, login, needs);

const ADMIN_PORT_PRIVILEGE = 'SERVICE_CONNECTION_ADMIN';
/** Earlier releases created the accounts without these. A new master grants them, so their lack is no damage. */
export const LATER_PRIVILEGES: readonly string[] = [ADMIN_PORT_PRIVILEGE, 'SHOW_ROUTINE'];

/** The agent is granted ALL. The dynamic privileges named here are those that it needs even to repair the others. */
export const AGENT_ACCOUNT = ours('agent', 'localhost', {
  global: Object.keys(PRIVILEGE_COLUMNS),
  dynamic: ['XA_RECOVER_ADMIN', 'CONNECTION_ADMIN', 'SYSTEM_VARIABLES_ADMIN', 'BACKUP_ADMIN', 'CLONE_ADMIN'],
});

/** MySQL uses only the most specific grant that matches, so a useless grant on a schema hides it from `%`. */
export const VERIFY_ACCOUNT = ours('verify', '%', {
  dynamic: [ADMIN_PORT_PRIVILEGE],
  schemas: [
    ...HIDDEN_FROM_VERIFY.map((schema) => [schema.replaceAll('_', '\\_'), 'LOCK TABLES'] as const),
    ['%', 'SELECT'],
    // It calls the procedure of describe-procedure.ts. The others there check their caller, and refuse it.
    ['mysql', 'EXECUTE'],
  ],
});

/** The cluster's accounts, as they are with partial_revokes OFF. */
export const CLUSTER_ACCOUNTS: readonly ServiceAccount[] = [
  AGENT_ACCOUNT,
  ours('sync', 'localhost', { global: ['REPLICATION SLAVE'], dynamic: ['CONNECTION_ADMIN'] }),
  ours('clone', '%', { dynamic: ['BACKUP_ADMIN', ADMIN_PORT_PRIVILEGE] }),
  VERIFY_ACCOUNT,
  ours('proxy', '%', {
    // The read-only port reads a procedure before it lets a replica run it.
    dynamic: ['SHOW_ROUTINE'],
    // It calls the function of lock-function.ts. The procedures there check their caller, and refuse it.
    schemas: [['mysql', 'EXECUTE']],
    tables: [
      ['mysql', 'user', 'SELECT'],
      ['performance_schema', 'session_connect_attrs', 'SELECT'],
      ['performance_schema', 'threads', 'SELECT'],
    ],
  }),
];

/** information_schema does not work without the first of these, and CLONE does not work without the second. */
export const MYSQL_ACCOUNTS: readonly ServiceAccount[] = [
  account('mysql.infoschema', 'localhost', null, { global: ['SELECT'] }),
  account('mysql.session', 'localhost', null, {
    global: ['SHUTDOWN', 'SUPER'],
    dynamic: [
      ...['BACKUP_ADMIN', 'CLONE_ADMIN', 'CONNECTION_ADMIN', 'PERSIST_RO_VARIABLES_ADMIN'],
      ...['SESSION_VARIABLES_ADMIN', 'SYSTEM_VARIABLES_ADMIN'],
    ],
    schemas: [['performance_schema', 'SELECT']],
    tables: [['mysql', 'user', 'SELECT']],
  }),
  account('mysql.sys', 'localhost', null, { schemas: [['sys', 'TRIGGER']], tables: [['sys', 'sys_config', 'SELECT']] }),
];

export const accountName = ({ user, host }: ServiceAccount): string => `${sqlText(user)}@${sqlText(host)}`;

export function grantStatements(to: ServiceAccount): readonly string[] {
  const { global, dynamic, schemas = [], tables = [] } = to;
  return [
    `${[...global, ...dynamic].join(', ')} ON *.*`,
    ...schemas.map(([schema, privilege]) => `${privilege} ON \`${schema}\`.*`),
    ...tables.map(([schema, table, privilege]) => `${privilege} ON ${schema}.${table}`),
  ].map((grant) => `GRANT ${grant} TO ${accountName(to)}`);
}

/** A hash costs 5,000 rounds, and the same few are needed again and again. */
const hashes = new Map<string, string>();

/** The salt follows from the cluster's secret, because the agent's logic has no source of randomness. */
export function hashUnder(clusterSecret: string, user: string, password: string): string {
  const key = createHmac('sha256', clusterSecret).update(`salt ${user} ${password}`).digest('hex');
  const hash = hashes.get(key) ?? passwordHash(password, key.slice(0, SALT_BYTES));
  hashes.set(key, hash);
  return hash;
}

export const hashOf = (clusterSecret: string, login: InternalAccount): string =>
  hashUnder(clusterSecret, login, internalPassword(clusterSecret, login));
