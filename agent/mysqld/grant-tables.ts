/**
 * Checks the service accounts in MySQL's grant tables, and writes the statements that repair them.
 *
 * With partial_revokes OFF root can write those tables, and a restored dump of schema mysql replaces them. The repair
 * writes rows and does not use CREATE USER, because the agent's session may have lost its dynamic privileges by then.
 * A session keeps its static privileges until it ends.
 */
import { internalPassword, otherPasswords } from '../../base/accounts.ts';
import type { Security } from '../../base/topology.ts';
import { NO_PASSWORD } from '../../mysqld/accounts/lost-passwords.ts';
import { WILDCARD_MARKER } from '../../mysqld/accounts/partial-revokes.ts';
import { hashMatches, hashMatchesInSteps } from '../../mysqld/accounts/password-hash.ts';
import {
  AGENT_ACCOUNT,
  accountName,
  CLUSTER_ACCOUNTS,
  hashOf,
  LATER_PRIVILEGES,
  MYSQL_ACCOUNTS,
  PRIVILEGE_COLUMNS,
  type ServiceAccount,
} from '../../mysqld/accounts/service-accounts.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../mysqld/sql-text.ts';

/** mysqld does not start without these tables of schema mysql. */
export const GRANT_TABLES: readonly string[] = [
  ...['user', 'global_grants', 'db', 'tables_priv', 'columns_priv', 'procs_priv', 'proxies_priv'],
  ...['role_edges', 'default_roles', 'password_history'],
];
/** Those of them in which the service accounts have rows. */
const WRITTEN_TABLES = GRANT_TABLES.slice(0, 4);

export const SERVICE_ACCOUNTS: readonly ServiceAccount[] = [...CLUSTER_ACCOUNTS, ...MYSQL_ACCOUNTS];
const IS_SERVICE_ACCOUNT = `User IN (${SERVICE_ACCOUNTS.map(({ user }) => sqlText(user)).join(', ')})`;
/** The keys of most grant tables begin with the host, so this condition saves a scan of all accounts. */
const IS_SERVICE_HOST = `Host IN (${[...new Set(SERVICE_ACCOUNTS.map(({ host }) => sqlText(host)))].join(', ')})`;

/**
 * A privilege that the agent never uses. A repair takes it away first and grants it last, so that the next master
 * finishes a repair that was interrupted.
 */
const REPAIR_DONE = 'BINLOG_ENCRYPTION_ADMIN';
export const FINISH_REPAIR = `GRANT ALL PRIVILEGES ON *.* TO ${accountName(AGENT_ACCOUNT)} WITH GRANT OPTION`;

/** They fail with error 1146 if a grant table is missing, and with error 1205 while a restore keeps one locked. */
export const GRANT_ROWS_SQL: readonly string[] = [
  ...WRITTEN_TABLES.map((table) => `* FROM mysql.${table} WHERE ${IS_SERVICE_ACCOUNT}`),
  `1 FROM ${GRANT_TABLES.map((table) => `mysql.${table}`).join(', ')} LIMIT 0`,
].map((query) => `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ ${query}`);

const columnOf = (privilege: string): string => PRIVILEGE_COLUMNS[privilege] ?? privilege;

/** The columns that GrantTableCheck.damaged reads, besides User and Host. */
const CHECKED_COLUMNS: Readonly<Record<string, readonly string[]>> = {
  user: [
    ...['account_locked', 'password_expired', 'ssl_type', 'plugin', 'HEX(authentication_string)'],
    ...SERVICE_ACCOUNTS.flatMap(({ global }) => global.map(columnOf)),
  ],
  global_grants: ['PRIV'],
  db: ['Db', ...SERVICE_ACCOUNTS.flatMap(({ schemas = [] }) => schemas.map(([, privilege]) => columnOf(privilege)))],
  tables_priv: ['Db', 'Table_name'],
};

function checksumOf(table: string): string {
  const columns = CHECKED_COLUMNS[table];
  if (columns === undefined) return `(SELECT 1 FROM mysql.${table} LIMIT 0)`;
  const row = `JSON_ARRAY(User, Host, ${[...new Set(columns)].join(', ')})`;
  return `(SELECT SUM(CRC32(${row})) FROM mysql.${table} WHERE ${IS_SERVICE_HOST} AND ${IS_SERVICE_ACCOUNT})`;
}

/** Selects one value that changes with whatever matters in the results of GRANT_ROWS_SQL, and fails when they would. */
export const GRANT_CHECKSUM_SQL = `SELECT /*+ SET_VAR(lock_wait_timeout = 1) */
  CONCAT_WS(' ', ${GRANT_TABLES.map(checksumOf).join(', ')}) AS checksum`;

export class GrantTableCheck {
  readonly #security: Security;
  /** The verdict on the hash that each account had last. Checking one costs thousands of rounds. */
  readonly #hashes = new Map<string, Readonly<{ hash: string; fits: boolean }>>();

  constructor(security: Security) {
    this.#security = security;
  }

  /**
   * Judges the hashes that damaged() would otherwise judge at once. That takes a fifth of a second of processor time,
   * which on a busy host kept a new master from renewing its lease.
   */
  async judgeHashes([users = []]: readonly (readonly Row[])[], pause: () => Promise<void>): Promise<void> {
    for (const { user, host, login } of SERVICE_ACCOUNTS) {
      const row = users.find((each) => each['User'] === user && each['Host'] === host);
      const hash = String(row?.['authentication_string']);
      if (login === null || row === undefined || this.#hashes.get(login)?.hash === hash) continue;
      let fits = false;
      for (const password of this.#passwordsOf(login)) fits ||= await hashMatchesInSteps(hash, password, pause);
      this.#hashes.set(login, { hash, fits });
    }
  }

  /** Returns those of `accounts` that are missing or unusable, given the answers to GRANT_ROWS_SQL. */
  damaged(
    [users = [], dynamic = [], schemas = [], tables = []]: readonly (readonly Row[])[],
    accounts = SERVICE_ACCOUNTS,
  ): readonly ServiceAccount[] {
    return accounts.filter((account) => {
      const own = (rows: readonly Row[]): readonly Row[] =>
        rows.filter(
          (row) => (row['User'] ?? row['USER']) === account.user && (row['Host'] ?? row['HOST']) === account.host,
        );
      const [user] = own(users);
      const needed =
        account === AGENT_ACCOUNT
          ? [...account.dynamic, REPAIR_DONE]
          : account.dynamic.filter((privilege) => !LATER_PRIVILEGES.includes(privilege));
      return !(
        user !== undefined &&
        this.#canLogIn(account, user) &&
        account.global.every((privilege) => user[columnOf(privilege)] === 'Y') &&
        needed.every((privilege) => own(dynamic).some((row) => row['PRIV'] === privilege)) &&
        (account.schemas ?? []).every(([schema, privilege]) =>
          own(schemas).some((row) => row['Db'] === schema && row[columnOf(privilege)] === 'Y'),
        ) &&
        (account.tables ?? []).every(([schema, table]) =>
          own(tables).some((row) => row['Db'] === schema && row['Table_name'] === table),
        )
      );
    });
  }

  /** While the cluster's secret is being replaced, the password of either secret will do. */
  #passwordsOf(login: NonNullable<ServiceAccount['login']>): readonly string[] {
    return [internalPassword(this.#security.clusterSecret, login), ...otherPasswords(this.#security, login)];
  }

  #canLogIn({ login }: ServiceAccount, user: Row): boolean {
    if (login === null) return true;
    if (user['account_locked'] !== 'N' || user['password_expired'] !== 'N' || user['ssl_type'] !== '') return false;
    const hash = String(user['authentication_string']);
    if (this.#hashes.get(login)?.hash !== hash) {
      const passwords = this.#passwordsOf(login);
      this.#hashes.set(login, { hash, fits: passwords.some((password) => hashMatches(hash, password)) });
    }
    return user['plugin'] === 'caching_sha2_password' && this.#hashes.get(login)?.fits === true;
  }
}

function insert(table: string, row: Readonly<Record<string, string>>): string {
  return `INSERT INTO mysql.${table} (${Object.keys(row).join(', ')}) VALUES (${Object.values(row).map(sqlText).join(', ')})`;
}

/** Replaces every row of the account's user name, also one that an UPDATE has moved to another host. */
function rewrite(account: ServiceAccount, clusterSecret: string): readonly string[] {
  const { user, host, login, global, dynamic, schemas = [], tables = [] } = account;
  const key = { User: user, Host: host };
  return [
    ...WRITTEN_TABLES.map((table) => `DELETE FROM mysql.${table} WHERE User = ${sqlText(user)}`),
    insert('user', {
      ...key,
      ...Object.fromEntries(global.map((privilege) => [columnOf(privilege), 'Y'])),
      ssl_cipher: '',
      x509_issuer: '',
      x509_subject: '',
      plugin: 'caching_sha2_password',
      password_lifetime: '0',
      authentication_string: login === null ? NO_PASSWORD : hashOf(clusterSecret, login),
      account_locked: login === null ? 'Y' : 'N',
    }),
    ...dynamic.map((privilege) => insert('global_grants', { ...key, PRIV: privilege })),
    ...[...Map.groupBy(schemas, ([schema]) => schema)].map(([schema, grants]) =>
      insert('db', {
        ...key,
        Db: schema,
        ...Object.fromEntries(grants.map(([, privilege]) => [columnOf(privilege), 'Y'])),
      }),
    ),
    ...tables.map(([schema, table, privilege]) =>
      insert('tables_priv', { ...key, Db: schema, Table_name: table, Table_priv: privilege }),
    ),
  ];
}

/** The body of the transaction that repairs `damaged` on the master. FLUSH PRIVILEGES and FINISH_REPAIR follow it. */
export function repairStatements(damaged: readonly ServiceAccount[], { clusterSecret }: Security): readonly string[] {
  return [
    ...damaged.flatMap((account) => rewrite(account, clusterSecret)),
    `DELETE FROM mysql.global_grants WHERE USER = ${sqlText(AGENT_ACCOUNT.user)} AND PRIV = '${REPAIR_DONE}'`,
    // A dump of a cluster with partial_revokes ON brings the revokes that protected schema mysql there.
    `UPDATE mysql.user SET User_attributes = JSON_REMOVE(User_attributes, '$.Restrictions')
      WHERE JSON_EXTRACT(User_attributes, '$.Restrictions[*].Database') = JSON_ARRAY('mysql')`,
  ];
}

/**
 * An init file for a mysqld whose grant tables shut the agent out, because it was stopped before the master's repair.
 * It puts the service accounts into the server's memory, and then gives the tables their rows back. So the data stays
 * as the log left it, and the logged repair applies to it as on every other node. mysqld stops reading the file at
 * the first error, so the CALL keeps it from touching data without the marker. A standby cluster needs no marker,
 * because its source can change the accounts whatever partial_revokes is.
 */
export function rescueScript({ clusterSecret }: Security, isStandby = false): string {
  const statements = [
    ...(isStandby ? [] : [`CALL mysql.${WILDCARD_MARKER}()`]),
    'SET SESSION sql_log_bin = OFF, sql_require_primary_key = OFF /*!80030 , sql_generate_invisible_primary_key = OFF */',
    ...WRITTEN_TABLES.map(
      (table) => `CREATE TEMPORARY TABLE mysql.saved_${table} SELECT * FROM mysql.${table} WHERE ${IS_SERVICE_ACCOUNT}`,
    ),
    'START TRANSACTION',
    ...SERVICE_ACCOUNTS.flatMap((account) => rewrite(account, clusterSecret)),
    'COMMIT',
    'FLUSH LOCAL PRIVILEGES',
    'START TRANSACTION',
    ...WRITTEN_TABLES.flatMap((table) => [
      `DELETE FROM mysql.${table} WHERE ${IS_SERVICE_ACCOUNT}`,
      `INSERT INTO mysql.${table} SELECT * FROM mysql.saved_${table}`,
    ]),
    'COMMIT',
  ];
  return statements.map((statement) => `${statement};\n`).join('');
}
