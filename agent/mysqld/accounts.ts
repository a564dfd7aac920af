import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import type { Logger } from '../../base/ports.ts';
import type { Security } from '../../base/topology.ts';
import { KILL_PROCEDURE_STATEMENTS, KILL_PROCEDURES, KILL_VERSION } from './kill-procedures.ts';
import type { MysqldServer } from './mysqld-server.ts';
import { sqlText } from './sql-text.ts';

/** Each statement waits for its ack. */
const STATEMENT_MS_MAX = 10_000;

const ROOT = `'root'@'%'`;
/** Accounts of the cluster that are known to every MySQL, what each may do beside logging in, and where it may not. */
const REMOTE = [
  { account: 'clone', privileges: 'BACKUP_ADMIN', notIn: [] },
  // Tables of users, whatever they are called: not passwords' hashes, nor the statements of others.
  { account: 'verify', privileges: 'SELECT', notIn: ['mysql', 'performance_schema', 'sys'] },
  { account: 'proxy', privileges: 'USAGE', notIn: [] },
] as const;

/**
 * What the clients' root may do: everything an administrator of data needs, and nothing that goes around the log
 * (docs/SCHEDULES.md 4, 9.15). Named one by one, so that a privilege a later MySQL invents is not given unseen.
 * Not among them, on purpose: SUPER, SHUTDOWN, RELOAD, FILE, REPLICATION SLAVE, SYSTEM_USER (with it root could change
 * the agent's account), SYSTEM_VARIABLES_ADMIN, SESSION_VARIABLES_ADMIN, PERSIST_RO_VARIABLES_ADMIN, BINLOG_ADMIN,
 * REPLICATION_APPLIER, REPLICATION_SLAVE_ADMIN, CONNECTION_ADMIN, SERVICE_CONNECTION_ADMIN, CLONE_ADMIN, BACKUP_ADMIN,
 * OPTIMIZE_LOCAL_TABLE, TRANSACTION_GTID_TAG, GROUP_REPLICATION_*, *_ENCRYPTION_*, INNODB_REDO_LOG_*.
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

/** Given where this server knows them. */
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

/** Writes on schema `mysql` would go around GRANT: taken back by a partial revoke (partial_revokes=ON). */
export const WRITES_ON_MYSQL: readonly string[] = [
  ...['INSERT', 'UPDATE', 'DELETE', 'CREATE', 'DROP', 'ALTER', 'INDEX', 'TRIGGER'],
  ...['CREATE ROUTINE', 'ALTER ROUTINE', 'EVENT', 'CREATE VIEW'],
];

/** Root may write these tables of schema mysql all the same: mysql_tzinfo_to_sql fills them. */
export const TIME_ZONE_TABLES: readonly string[] = ['', '_name', '_transition', '_transition_type', '_leap_second'].map(
  (name) => `time_zone${name}`,
);
/** Beside accounts in what is missing: root may not write them yet, as in a cluster from before it could. */
const TIME_ZONES = 'time zones';
const TIME_ZONE_GRANTS = TIME_ZONE_TABLES.map((table) => `GRANT INSERT, DROP ON mysql.${table} TO ${ROOT}`);

/** Beside accounts in what is missing, too. */
const KILLS = 'kill procedures';

const EVERYWHERE = ['root', ...REMOTE.map(({ account }) => INTERNAL_ACCOUNTS[account])];

/** Of the accounts every node has to have, those that are not there, or not usable yet; and TIME_ZONES, KILLS. */
export async function missingAccounts({ admin }: Pick<MysqldServer, 'admin'>): Promise<readonly string[]> {
  const [found = []] = await admin.work(
    [
      `SELECT user, account_locked AS locked,
          (SELECT COUNT(*) FROM mysql.tables_priv AS t WHERE t.user = u.user AND t.host = u.host
            AND t.db = 'mysql' AND t.table_name LIKE 'time_zone%' AND FIND_IN_SET('Insert', t.table_priv)) AS zones,
          (SELECT COUNT(*) FROM information_schema.ROUTINES
            WHERE ROUTINE_SCHEMA = 'mysql' AND ROUTINE_NAME IN (${KILL_PROCEDURES.map(sqlText).join(', ')})
              AND ROUTINE_COMMENT LIKE ${sqlText(`%${KILL_VERSION}`)}) AS kills
        FROM mysql.user AS u WHERE host = '%' AND user IN (${EVERYWHERE.map(sqlText).join(', ')})`,
    ],
    STATEMENT_MS_MAX,
  );
  const usable = (user: string): boolean => found.some((row) => row['user'] === user && row['locked'] !== 'Y');
  const withoutZones = found.some((row) => row['user'] === 'root' && Number(row['zones']) < TIME_ZONE_TABLES.length);
  const withoutKills = Number(found[0]?.['kills'] ?? 0) < KILL_PROCEDURES.length;
  return [
    ...EVERYWHERE.filter((user) => !usable(user)),
    ...(withoutZones ? [TIME_ZONES] : []),
    ...(withoutKills ? [KILLS] : []),
  ];
}

/**
 * On a master that opens; they replicate through the log like anything else. root@'%' on the first master; the cluster's own, and
 * root's time zones, also in clusters from before there was one.
 */
export async function makeAccounts(
  server: Pick<MysqldServer, 'admin' | 'rootPassword'>,
  missing: readonly string[],
  security: Security,
  log: Logger,
): Promise<void> {
  if (missing.includes('root')) {
    const [known = []] = await server.admin.work(
      [
        `SELECT PRIVILEGE_TYPE AS name FROM information_schema.USER_PRIVILEGES
          WHERE GRANTEE = '''${INTERNAL_ACCOUNTS.agent}''@''localhost'''`,
      ],
      STATEMENT_MS_MAX,
    );
    await makeRoot(server, new Set(known.map((row) => String(row['name']))), log);
  } else if (missing.includes(TIME_ZONES)) await oneByOne(server, TIME_ZONE_GRANTS);
  if (missing.includes(KILLS)) await oneByOne(server, KILL_PROCEDURE_STATEMENTS);
  for (const remote of REMOTE) {
    if (missing.includes(INTERNAL_ACCOUNTS[remote.account])) await makeAccount(server, remote, security, log);
  }
}

/** Made in steps that can be repeated, the password last, so that a master that dies in between leaves no usable half. */
async function makeRoot(
  server: Pick<MysqldServer, 'admin' | 'rootPassword'>,
  known: ReadonlySet<string>,
  log: Logger,
): Promise<void> {
  const password = await server.rootPassword();
  const dynamic = ROOT_DYNAMIC_PRIVILEGES.filter((name) => known.has(name));
  await oneByOne(server, [
    `CREATE USER IF NOT EXISTS ${ROOT} IDENTIFIED BY ${sqlText(password)} ACCOUNT LOCK`,
    `GRANT ${[...ROOT_PRIVILEGES, ...dynamic].join(', ')} ON *.* TO ${ROOT} WITH GRANT OPTION`,
    `REVOKE ${WRITES_ON_MYSQL.join(', ')} ON mysql.* FROM ${ROOT}`,
    ...TIME_ZONE_GRANTS,
    `ALTER USER ${ROOT} ACCOUNT UNLOCK`,
  ]);
  log.info(`created root@'%'`, { dynamicPrivileges: dynamic });
}

/** SYSTEM_USER gives nothing; it keeps administrators without it from changing or dropping the account. */
async function makeAccount(
  server: Pick<MysqldServer, 'admin'>,
  { account, privileges, notIn }: (typeof REMOTE)[number],
  security: Security,
  log: Logger,
): Promise<void> {
  const user = `'${INTERNAL_ACCOUNTS[account]}'@'%'`;
  const password = internalPassword(security.clusterSecret, account);
  await oneByOne(server, [
    `CREATE USER IF NOT EXISTS ${user} IDENTIFIED BY ${sqlText(password)} PASSWORD EXPIRE NEVER ACCOUNT LOCK`,
    `GRANT ${privileges}, SYSTEM_USER ON *.* TO ${user}`,
    ...notIn.map((schema) => `REVOKE ${privileges} ON ${schema}.* FROM ${user}`),
    ...(account === 'proxy' ? [`GRANT SELECT ON mysql.user TO ${user}`] : []),
    `ALTER USER ${user} ACCOUNT UNLOCK`,
  ]);
  log.info(`created ${user}`);
}

/** The cluster's secret is being replaced: on a master, from where all MySQLs learn it. */
export function passwordStatements({ clusterSecret }: Security): readonly string[] {
  const accounts = [
    ['agent', 'localhost'],
    ['sync', 'localhost'],
    ['clone', '%'],
    ['verify', '%'],
    ['proxy', '%'],
  ] as const;
  return accounts.map(([account, host]) => {
    const password = sqlText(internalPassword(clusterSecret, account));
    // A cluster from before there was one of them gets it with its next master.
    return `ALTER USER IF EXISTS '${INTERNAL_ACCOUNTS[account]}'@'${host}' IDENTIFIED WITH caching_sha2_password BY ${password}`;
  });
}

/** One round trip each: every statement waits for its ack, and a missed deadline must not leave a queue behind it. */
async function oneByOne({ admin }: Pick<MysqldServer, 'admin'>, statements: readonly string[]): Promise<void> {
  for (const statement of statements) await admin.work([statement], STATEMENT_MS_MAX);
}
