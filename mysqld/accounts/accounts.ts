/** The accounts and procedures that a master creates before it opens: root@'%' once, and the cluster's own always. */

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import type { Logger } from '../../base/ports.ts';
import type { Security } from '../../base/topology.ts';
import { ROOT_DYNAMIC_PRIVILEGES, ROOT_PRIVILEGES } from '../../mysql/restrictions/privileges.ts';
import type { Query } from '../mysqld-admin.ts';
import { type Row, sqlErrno, unlessTableIsMissing } from '../mysqld-admin.ts';
import type { MysqldServer } from '../mysqld-server.ts';
import { sqlText } from '../sql-text.ts';
import { ADMIN_PROCEDURE_STATEMENTS, ADMIN_PROCEDURES, ADMIN_VERSION } from './admin-procedures.ts';
import { keepGrants } from './bypass-privileges.ts';
import { KILL_PROCEDURE_STATEMENTS, KILL_PROCEDURES, KILL_VERSION } from './kill-procedures.ts';
import { CREATE_WILDCARD_MARKER, GRANT_MODE_SQL, grantModeIn, SET_PARTIAL_REVOKES } from './partial-revokes.ts';
import {
  accountName,
  CLUSTER_ACCOUNTS,
  grantStatements,
  HIDDEN_FROM_VERIFY,
  hashOf,
  hashUnder,
  LATER_PRIVILEGES,
  type ServiceAccount,
  VERIFY_ACCOUNT,
} from './service-accounts.ts';

/** Each statement waits for its acknowledgement. */
const STATEMENT_MS_MAX = 10_000;
const ER_NOT_VALID_PASSWORD = 1819;

const ROOT = `'root'@'%'`;
/** The cluster's other accounts are part of every data directory from its creation on. */
const REMOTE = CLUSTER_ACCOUNTS.filter(({ host }) => host === '%');

/** With partial_revokes ON, these are revoked on schema mysql, which protects the cluster's accounts. */
export const WRITES_ON_MYSQL: readonly string[] = [
  ...['INSERT', 'UPDATE', 'DELETE', 'CREATE', 'DROP', 'ALTER', 'INDEX', 'TRIGGER'],
  ...['CREATE ROUTINE', 'ALTER ROUTINE', 'EVENT', 'CREATE VIEW'],
];

/** Root can write these tables of schema mysql in any case, because mysql_tzinfo_to_sql fills them. */
export const TIME_ZONE_TABLES: readonly string[] = ['', '_name', '_transition', '_transition_type', '_leap_second'].map(
  (name) => `time_zone${name}`,
);
const TIME_ZONE_GRANTS = TIME_ZONE_TABLES.map((table) => `GRANT INSERT, DROP ON mysql.${table} TO ${ROOT}`);

const VERIFY_MAY_CALL = `GRANT EXECUTE ON mysql.* TO ${accountName(VERIFY_ACCOUNT)}`;

function unlessRefused(error: unknown): void {
  if (sqlErrno(error) === null) throw error;
}

/** What can be missing besides an account. */
const FIRST_SETUP = 'first setup';
const KILLS = 'kill procedures';
const ADMIN = 'administration procedures';
const LATER = 'privileges that earlier releases did not grant';

const LATER_GRANTS = CLUSTER_ACCOUNTS.flatMap((account) =>
  account.dynamic.filter((name) => LATER_PRIVILEGES.includes(name)).map((privilege) => ({ account, privilege })),
);
const LACKS_LATER_GRANT = LATER_GRANTS.map(
  ({ account, privilege }) => `user = ${sqlText(account.user)}
    AND user NOT IN (SELECT USER FROM mysql.global_grants WHERE PRIV = '${privilege}')`,
).join(' OR ');

/** An attribute of root until it has all its privileges. It tells a half-made root from one that was locked. */
const UNFINISHED = 'phxsql_unfinished';

const countOf = (procedures: readonly string[], version: string): string =>
  `(SELECT COUNT(*) FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = 'mysql'
     AND ROUTINE_NAME IN (${procedures.map(sqlText).join(', ')}) AND ROUTINE_COMMENT LIKE ${sqlText(`%${version}`)})`;

/** There is one row even if none of the accounts exists. */
const PRESENT_SQL = `SELECT user, account_locked AS locked,
    JSON_CONTAINS_PATH(User_attributes, 'one', '$.metadata.${UNFINISHED}') AS unfinished,
    ${countOf(KILL_PROCEDURES, KILL_VERSION)} AS kills, ${countOf(ADMIN_PROCEDURES, ADMIN_VERSION)} AS admin,
    (SELECT COUNT(*) FROM mysql.user WHERE host = '%' AND (${LACKS_LATER_GRANT})) AS lacking
  FROM (SELECT 1) AS always LEFT JOIN mysql.user
    ON host = '%' AND user IN ('root', ${REMOTE.map(({ user }) => sqlText(user)).join(', ')})`;

/**
 * The accounts and procedures that this master has to create.
 *
 * Root belongs to the administrator, who may lock, rename or drop it, so it can be missing only during the first
 * setup. That is over once the procedures or the cluster's remote accounts exist, which are created after root.
 */
export async function missingAccounts({
  admin,
}: Readonly<{ admin: Pick<MysqldServer['admin'], 'work'> }>): Promise<readonly string[]> {
  const [found] = await admin.work([PRESENT_SQL], STATEMENT_MS_MAX).catch(unlessTableIsMissing);
  // Somebody has dropped mysql.user. The account guard restores it once this node is master.
  if (found === undefined) return [];
  const rowOf = (user: string): Row | undefined => found.find((row) => row['user'] === user);
  const count = (column: string): number => Number(found[0]?.[column] ?? 0);
  const isFirst = count('kills') === 0 && REMOTE.every(({ user }) => rowOf(user) === undefined);
  const root = rowOf('root');
  return [
    ...(isFirst ? [FIRST_SETUP] : []),
    ...(isFirst && (root === undefined || Number(root['unfinished']) === 1) ? ['root'] : []),
    ...REMOTE.filter(({ user }) => rowOf(user)?.['locked'] !== 'N').map(({ user }) => user),
    ...(count('kills') < KILL_PROCEDURES.length ? [KILLS] : []),
    ...(count('admin') < ADMIN_PROCEDURES.length ? [ADMIN] : []),
    ...(count('lacking') > 0 ? [LATER] : []),
  ];
}

/** Creates what is `missing`, through the log. Every step can be repeated by the next master if this one dies. */
export async function makeAccounts(
  server: Pick<MysqldServer, 'admin' | 'rootPassword' | 'startup'>,
  missing: readonly string[],
  security: Security,
  log: Logger,
): Promise<void> {
  const query: Query = async (sql) => (await server.admin.work([sql], STATEMENT_MS_MAX))[0] ?? [];
  const { marked, restricted } = grantModeIn(await query(GRANT_MODE_SQL));
  // An adopted server that uses partial revokes keeps them.
  const marks = missing.includes(FIRST_SETUP) && !marked && !restricted && !server.startup.partialRevokes;
  const wildcards = marked || marks;
  await oneByOne(query, [...(marks ? [CREATE_WILDCARD_MARKER] : []), SET_PARTIAL_REVOKES]);
  if (missing.includes('root')) {
    await makeRoot(query, await server.rootPassword(), security, wildcards);
    log.info(`created ${ROOT}`, { partialRevokes: !wildcards });
  } else if (missing.includes(FIRST_SETUP) && !wildcards) await oneByOne(query, TIME_ZONE_GRANTS);
  if (missing.includes(FIRST_SETUP)) await oneByOne(query, keepGrants([]));
  if (missing.includes(KILLS)) await oneByOne(query, KILL_PROCEDURE_STATEMENTS);
  if (missing.includes(ADMIN)) {
    // An earlier build created the account without this grant. If damaged grant tables refuse it, their repair adds it.
    if (!missing.includes(VERIFY_ACCOUNT.user)) await query(VERIFY_MAY_CALL).catch(unlessRefused);
    await oneByOne(query, ADMIN_PROCEDURE_STATEMENTS);
  }
  for (const { account, privilege } of missing.includes(LATER) ? LATER_GRANTS : []) {
    const has = `SELECT 1 FROM mysql.global_grants WHERE USER = ${sqlText(account.user)} AND PRIV = '${privilege}' LIMIT 1`;
    if (missing.includes(account.user) || (await query(has)).length > 0) continue;
    // The old server of a move lacks the account, and its applier would stop at the grant.
    const grant = `GRANT ${privilege} ON *.* TO ${accountName(account)}`;
    await oneByOne(query, [createLocked(account, security), grant]).catch(unlessRefused);
  }
  // The grant tables may be damaged, which would make CREATE USER fail. tasks/guards/account-guard.ts repairs them.
  if (marked && !missing.includes(FIRST_SETUP)) return;
  for (const account of REMOTE.filter(({ user }) => missing.includes(user))) {
    await oneByOne(query, accountStatements(account, security, wildcards));
    log.info(`created ${accountName(account)}`);
  }
}

/** Root stays locked until it has its privileges, so that nobody can use a half-made one. */
const createRoot = (identified: string): string =>
  `CREATE USER IF NOT EXISTS ${ROOT} ${identified} ACCOUNT LOCK ATTRIBUTE '{"${UNFINISHED}": true}'`;

/** A password policy does not apply to a hash. */
const rootHash = (password: string, { clusterSecret }: Security): string =>
  identifiedAs(hashUnder(clusterSecret, 'root', password));

async function makeRoot(query: Query, password: string, security: Security, wildcards: boolean): Promise<void> {
  // BY follows the server's authentication_policy. A password policy must not keep the cluster from opening, though.
  await query(createRoot(`IDENTIFIED BY ${sqlText(password)}`)).catch((error: unknown) => {
    if (sqlErrno(error) !== ER_NOT_VALID_PASSWORD) throw error;
    return query(createRoot(rootHash(password, security)));
  });
  await finishRoot(query, wildcards);
}

/** Makes root usable with `password`, whether it was dropped, locked or changed. */
export async function restoreRoot(query: Query, password: string, security: Security): Promise<void> {
  const { enabled } = grantModeIn(await query(GRANT_MODE_SQL));
  const identified = rootHash(password, security);
  // Somebody may have changed root's row without a flush. Account statements need the memory and the tables to agree.
  await oneByOne(query, ['FLUSH PRIVILEGES', `ALTER USER IF EXISTS ${ROOT} ${identified}`, createRoot(identified)]);
  await finishRoot(query, !enabled);
}

async function finishRoot(query: Query, wildcards: boolean): Promise<void> {
  const known = await query(`SELECT PRIVILEGE_TYPE AS name FROM information_schema.USER_PRIVILEGES
    WHERE GRANTEE = '''${INTERNAL_ACCOUNTS.agent}''@''localhost'''`);
  const dynamic = ROOT_DYNAMIC_PRIVILEGES.filter((name) => known.some((row) => row['name'] === name));
  await oneByOne(query, [
    `GRANT ${[...ROOT_PRIVILEGES, ...dynamic].join(', ')} ON *.* TO ${ROOT} WITH GRANT OPTION`,
    ...(wildcards ? [] : [`REVOKE ${WRITES_ON_MYSQL.join(', ')} ON mysql.* FROM ${ROOT}`, ...TIME_ZONE_GRANTS]),
    `ALTER USER ${ROOT} ACCOUNT UNLOCK ATTRIBUTE '{"${UNFINISHED}": null}'`,
  ]);
}

const identifiedAs = (hash: string): string => `IDENTIFIED WITH caching_sha2_password AS ${sqlText(hash)}`;

const identified = ({ login }: ServiceAccount, { clusterSecret }: Security): string =>
  login === null ? '' : identifiedAs(hashOf(clusterSecret, login));

function accountStatements(account: ServiceAccount, security: Security, wildcards: boolean): readonly string[] {
  const name = accountName(account);
  const grants =
    account === VERIFY_ACCOUNT && !wildcards
      ? [
          `GRANT SELECT, ${account.dynamic.join(', ')} ON *.* TO ${name}`,
          ...HIDDEN_FROM_VERIFY.map((schema) => `REVOKE SELECT ON ${schema}.* FROM ${name}`),
          VERIFY_MAY_CALL,
        ]
      : grantStatements(account);
  return [createLocked(account, security), ...grants, `ALTER USER ${name} ACCOUNT UNLOCK`];
}

const createLocked = (account: ServiceAccount, security: Security): string =>
  `CREATE USER IF NOT EXISTS ${accountName(account)} ${identified(account, security)} PASSWORD EXPIRE NEVER ACCOUNT LOCK`;

/** The master runs these while the cluster's secret is replaced. An older cluster may lack one of the accounts. */
export function passwordStatements(security: Security): readonly string[] {
  return CLUSTER_ACCOUNTS.map(
    (account) => `ALTER USER IF EXISTS ${accountName(account)} ${identified(account, security)}`,
  );
}

/** Each statement is a round trip of its own, so that a missed deadline leaves no queue of statements behind. */
async function oneByOne(query: Query, statements: readonly string[]): Promise<void> {
  for (const statement of statements) await query(statement);
}
