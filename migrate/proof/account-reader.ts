/** Reads the accounts of one side, without what a cluster changes on purpose. */
import { hash } from 'node:crypto';
import type { Row } from '../../compare/dictionary.ts';
import type { AccountName } from '../../mysql/account-match.ts';
import { SERVICE_USERS } from '../../mysqld/accounts/bypass-privileges.ts';
import { DYNAMIC_PRIVILEGES, GRANTS_ON_MYSQL_SQL, USER_FACTS_SQL } from '../../mysqld/accounts/describe-procedure.ts';
import { NO_PASSWORD } from '../../mysqld/accounts/lost-passwords.ts';
import { PRIVILEGE_COLUMNS } from '../../mysqld/accounts/service-accounts.ts';
import { isHarmless, isInternal } from '../accounts/accounts.ts';
import type { ProofReader } from './proof-reader.ts';
import { readerAt, type Server } from './sides.ts';

/** Hashes and grants are digests here, so that no message can show them. */
export type Account = AccountName &
  Readonly<{
    isLocked: boolean;
    plugin: string;
    /** It is null if no password fits. */
    password: string | null;
    needsTls: boolean;
    /** Its limits, its TLS requirements and its global privileges. */
    options: string;
    grants: readonly string[];
    /** Those of its grants that a cluster revokes in whole or in part. */
    revocable: readonly string[];
  }>;

export type Accounts = Readonly<{
  /** The keys are such as 'app'@'%'. */
  byName: ReadonlyMap<string, Account>;
  plugins: readonly string[];
  hasTls: boolean;
  /** The addresses from which all clients seem to come, or null if MySQL sees their own. */
  proxies: readonly string[] | null;
}>;

const USERS_SQL = `SELECT *, CONCAT(QUOTE(User), '@', QUOTE(Host)) AS name, HEX(authentication_string) AS hex FROM mysql.user`;
const PLUGINS_SQL = `SELECT LOWER(PLUGIN_NAME) AS name FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'`;
const VARIABLES_SQL = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('partial_revokes', 'proxy_protocol_networks')";
const TLS_SQL = "SHOW GLOBAL STATUS LIKE 'Ssl_server_not_after'";

const OPTION_COLUMNS: readonly string[] = [
  ...Object.entries(PRIVILEGE_COLUMNS).flatMap(([privilege, column]) => (isHarmless(privilege) ? column : [])),
  ...['ssl_type', 'ssl_cipher', 'x509_issuer', 'x509_subject', 'password_expired', 'password_lifetime'],
  ...['max_questions', 'max_updates', 'max_connections', 'max_user_connections'],
];

/** What mysql.phxsql_describe gives for the dynamic privileges that a cluster revokes. */
const BYPASS_FACTS: ReadonlySet<string> = new Set(
  DYNAMIC_PRIVILEGES.filter((privilege) => !isHarmless(privilege))
    .flatMap((privilege) => [privilege, privilege.toLowerCase()])
    .flatMap((privilege) => ['Y', 'N'].map((option) => hash('sha256', `["${privilege}", "${option}"]`))),
);

type Attributes = Partial<
  Readonly<{
    additional_password: string;
    multi_factor_authentication: unknown;
    Restrictions: readonly Readonly<{ Database: string; Privileges: readonly string[] }>[];
  }>
>;

/** `reader` must have a snapshot. */
export async function accountsAt(reader: ProofReader, server: Server): Promise<Accounts> {
  const { cluster } = server;
  using second = cluster === undefined ? null : await readerAt(server, reader.side, cluster.findForUsers);
  const users = second ?? reader;
  const factsOf = (rows: readonly Row[]): ((name: string) => readonly string[]) => {
    const byName = Map.groupBy(rows, ({ name }) => String(name));
    return (name) => (byName.get(name) ?? []).map(({ facts }) => String(facts));
  };
  const variables = new Map((await reader.ask(VARIABLES_SQL)).map((row) => [row['Variable_name'], row['Value']]));
  // The procedure's digest of a row of mysql.user covers the revoked privileges, so that row is compared by its columns.
  const [all, ofUser] = [factsOf(await reader.describe('accounts')), factsOf(await users.ask(USER_FACTS_SQL))];
  const revokesOnMysql = cluster === undefined && variables.get('partial_revokes') === 'ON';
  const onMysql = factsOf(revokesOnMysql ? await reader.ask(GRANTS_ON_MYSQL_SQL) : []);
  const byName = new Map<string, Account>();
  for (const row of await users.ask(USERS_SQL)) {
    const [name, user] = [String(row['name']), String(row['User'])];
    if (isInternal(user) || SERVICE_USERS.includes(user)) continue;
    const grants = all(name).filter((facts) => !ofUser(name).includes(facts) && !BYPASS_FACTS.has(facts));
    byName.set(name, { ...accountIn(row), grants: grants.sort(), revocable: onMysql(name) });
  }
  return {
    byName,
    plugins: (await reader.ask(PLUGINS_SQL)).map(({ name }) => String(name)),
    hasTls: Boolean((await reader.ask(TLS_SQL))[0]?.['Value']),
    proxies: cluster === undefined || variables.get('proxy_protocol_networks') ? null : cluster.proxies,
  };
}

function accountIn(row: Row): Omit<Account, 'grants' | 'revocable'> {
  const attributes = (row['User_attributes'] ?? {}) as Attributes;
  const current = Buffer.from(String(row['hex'] ?? ''), 'hex').toString('latin1');
  const retained = attributes.additional_password === NO_PASSWORD ? undefined : attributes.additional_password;
  const secrets = JSON.stringify([current, retained, attributes.multi_factor_authentication]);
  // A cluster with partial_revokes takes the writes on schema mysql from every account.
  const restrictions = (attributes.Restrictions ?? [])
    .filter(({ Database }) => Database !== 'mysql')
    .map(({ Database, Privileges }) => `${Database} ${Privileges.filter(isHarmless).sort()}`);
  return {
    user: String(row['User']),
    host: String(row['Host']),
    isLocked: row['account_locked'] === 'Y',
    plugin: String(row['plugin']).toLowerCase(),
    password: current === NO_PASSWORD ? null : hash('sha256', secrets),
    needsTls: row['ssl_type'] !== '',
    options: JSON.stringify([OPTION_COLUMNS.map((column) => String(row[column])), restrictions.sort()]),
  };
}
