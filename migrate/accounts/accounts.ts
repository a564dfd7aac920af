/** Turns the rows of a dump's grant tables into account statements, which go through the log like any others. */
import * as z from 'zod';
import { PhxError } from '../../base/errors.ts';
import { ROOT_DYNAMIC_PRIVILEGES, ROOT_PRIVILEGES } from '../../mysql/restrictions/privileges.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { WITHOUT_PASSWORD } from '../../mysqld/accounts/lost-passwords.ts';
import { PRIVILEGE_COLUMNS } from '../../mysqld/accounts/service-accounts.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { Report } from '../shared/report.ts';
import type { GrantRow, GrantTable, GrantTables } from './grant-tables.ts';
import { asMysqlTables } from './mariadb-accounts.ts';

/** An account has this attribute, and is locked, until it is complete. The next import replaces such an account. */
export const UNFINISHED = 'phxsql_importing';
export const IS_UNFINISHED = `(JSON_EXTRACT(User_attributes, '$.metadata.${UNFINISHED}') IS NOT NULL)`;
const GRANT_OPTION = 'GRANT OPTION';
const LIMIT_COLUMNS = {
  MAX_QUERIES_PER_HOUR: 'max_questions',
  MAX_UPDATES_PER_HOUR: 'max_updates',
  MAX_CONNECTIONS_PER_HOUR: 'max_connections',
  MAX_USER_CONNECTIONS: 'max_user_connections',
};
const HARMLESS = new Set([...ROOT_PRIVILEGES, ...ROOT_DYNAMIC_PRIVILEGES, GRANT_OPTION]);

/** These plugins are not meant for a login over the network. */
export const LOCAL_PLUGINS: readonly string[] = ['auth_socket', 'mysql_no_login'];

export const isHarmless = (privilege: string): boolean => HARMLESS.has(privilege);

/** Each character of a name or a statement is one byte. */
export type AccountPlan = Readonly<{
  label: string;
  /** The account's name in SQL. */
  name: string;
  /** The condition for its row in mysql.user. */
  where: string;
  create: string;
  /** It is tried if `create` fails, as it does when the cluster lacks the authentication plugin. */
  createWithoutPassword: string;
  /** For an account with two passwords, `create` sets the older one, and this adds the current one. */
  addCurrentPassword: string | null;
  /** The account is usable even if some of these fail. */
  grants: readonly string[];
  /** The account stays locked if one of these fails, because it could do more than before. */
  restrictions: readonly string[];
  locked: boolean;
  hasSecondFactor: boolean;
  /** Its plugin allows no login over the network. */
  isLocal: boolean;
}>;

export const accountLabel = (user: string, host: string): string => utf8Of(`${user}@${host}`);

export const isInternal = (user: string): boolean =>
  /^(mysql\.(sys|session|infoschema)$|mariadb\.sys$|phxsql_)/.test(user);

/** MySQL prefers root@localhost and anonymous accounts to the accounts for `%`, so they would get those logins. */
export const isReservedUser = (user: string): boolean => user === 'root' || user === '' || isInternal(user);

const nameOf = (user = '', host = ''): string => `${sqlText(user)}@${sqlText(host)}`;
const number = (text: string | undefined): number => Number.parseInt(text ?? '0', 10) || 0;

/** `isLeftOut` names the users that are not created. */
export function planAccounts(
  tables: GrantTables,
  exists: (user: string, host: string) => boolean,
  report: Report,
  isLeftOut = isReservedUser,
): readonly AccountPlan[] {
  const rowsIn = asMysqlTables(tables);
  const indexes = new Map<GrantTable, Map<string, GrantRow[]>>();
  const rowsFor = (table: GrantTable, name: string): readonly GrantRow[] => {
    const owner = (row: GrantRow): string => nameOf(row['to_user'] ?? row['user'], row['to_host'] ?? row['host']);
    const index = indexes.get(table) ?? Map.groupBy(rowsIn(table), owner);
    indexes.set(table, index);
    return index.get(name) ?? [];
  };
  return rowsIn('user').flatMap((row) => {
    const { user = '', host = '' } = row;
    const [label, name] = [accountLabel(user, host), nameOf(user, host)];
    if (isInternal(user)) return [];
    if (exists(user, host) || isLeftOut(user)) {
      report.note(exists(user, host) ? 'accountsKept' : 'accountsLeftOut', label);
      return [];
    }
    if (user === 'PUBLIC' && tables.rowsOf('global_priv').length > 0) {
      report.warn("MariaDB's PUBLIC is an ordinary role now. Grant it to the accounts that need its privileges.");
    }
    const rowsOf = (table: GrantTable): readonly GrantRow[] => rowsFor(table, name);
    const attributes = attributesOf(row);
    const { kept, leftOut } = globalGrants(row, rowsOf('global_grants'), name);
    if (leftOut.length > 0) report.note('privilegesLeftOut', `${label}: ${leftOut.join(', ')}`);
    const metadata = JSON.stringify({ ...attributes.metadata, [UNFINISHED]: true });
    const options = `${accountOptions(row, attributes)} ACCOUNT LOCK ATTRIBUTE ${sqlText(metadata)}`;
    const retained = attributes.additional_password;
    const oldest = retained ? { ...row, authentication_string: retained } : row;
    return {
      label,
      name,
      where: `user = ${sqlText(user)} AND host = ${sqlText(host)}`,
      create: `CREATE USER ${name} ${identified(oldest)} ${options}`,
      addCurrentPassword: retained ? `ALTER USER ${name} ${identified(row)} RETAIN CURRENT PASSWORD` : null,
      createWithoutPassword: `CREATE USER ${name} IDENTIFIED WITH ${WITHOUT_PASSWORD} ${options}`,
      grants: [...kept, ...objectGrants(rowsOf, name), ...roleGrants(rowsOf, name)],
      restrictions: [
        ...(attributes.Restrictions ?? []).flatMap(({ Database, Privileges }) => {
          const privileges = Privileges.filter((each) => HARMLESS.has(each)).join(', ');
          return privileges === '' ? [] : `REVOKE ${privileges} ON ${quotedName(Database)}.* FROM ${name}`;
        }),
        ...(row['password_expired'] === 'Y' ? [`ALTER USER ${name} PASSWORD EXPIRE`] : []),
      ],
      locked: row['account_locked'] === 'Y',
      isLocal: LOCAL_PLUGINS.includes(row['plugin'] ?? ''),
      hasSecondFactor: attributes.multi_factor_authentication !== undefined,
    };
  });
}

const attributesSchema = z.object({
  additional_password: z.string().optional(),
  metadata: z.record(z.string(), z.unknown()).optional(),
  Password_locking: z.object({ failed_login_attempts: z.int(), password_lock_time_days: z.int() }).optional(),
  Restrictions: z.array(z.object({ Database: z.string(), Privileges: z.array(z.string()) })).optional(),
  multi_factor_authentication: z.unknown().optional(),
});
type Attributes = z.infer<typeof attributesSchema>;

function attributesOf(row: GrantRow): Attributes {
  try {
    return attributesSchema.parse(JSON.parse(row['user_attributes'] ?? '{}'));
  } catch {
    const label = accountLabel(row['user'] ?? '', row['host'] ?? '');
    throw new PhxError('CONFIG_INVALID', `The attributes of the account ${label} in the dump are damaged.`);
  }
}

function identified({ plugin, authentication_string: text, password }: GrantRow): string {
  // Before MySQL 5.7, the hash had a column of its own and the plugin could be empty.
  const hash = Buffer.from(text || password || '', 'latin1').toString('hex');
  return `IDENTIFIED WITH ${sqlText(plugin || 'mysql_native_password')} AS ${hash === '' ? "''" : `0x${hash}`}`;
}

function accountOptions(row: GrantRow, { Password_locking: locking }: Attributes): string {
  const particulars = Object.entries({ CIPHER: 'ssl_cipher', ISSUER: 'x509_issuer', SUBJECT: 'x509_subject' })
    .flatMap(([word, column]) => (row[column] ? `${word} ${sqlText(row[column])}` : []))
    .join(' AND ');
  const tls = { ANY: 'SSL', X509: 'X509', SPECIFIED: particulars || 'X509' }[row['ssl_type'] ?? ''] ?? 'NONE';
  const limits = Object.entries(LIMIT_COLUMNS).flatMap(([limit, column]) =>
    number(row[column]) === 0 ? [] : `${limit} ${number(row[column])}`,
  );
  const ifSet = (column: string, option: (value: number) => string): string =>
    row[column] === undefined ? '' : option(number(row[column]));
  const requiresCurrent = { Y: 'PASSWORD REQUIRE CURRENT', N: 'PASSWORD REQUIRE CURRENT OPTIONAL' };
  const lockDays = locking?.password_lock_time_days ?? 0;
  return [
    `REQUIRE ${tls}`,
    limits.length === 0 ? '' : `WITH ${limits.join(' ')}`,
    ifSet('password_lifetime', (days) => `PASSWORD EXPIRE ${days === 0 ? 'NEVER' : `INTERVAL ${days} DAY`}`),
    ifSet('password_reuse_history', (count) => `PASSWORD HISTORY ${count}`),
    ifSet('password_reuse_time', (days) => `PASSWORD REUSE INTERVAL ${days} DAY`),
    requiresCurrent[row['password_require_current'] as 'Y' | 'N'] ?? '',
    locking === undefined ? '' : `FAILED_LOGIN_ATTEMPTS ${locking.failed_login_attempts}`,
    locking === undefined ? '' : `PASSWORD_LOCK_TIME ${lockDays < 0 ? 'UNBOUNDED' : lockDays}`,
  ]
    .filter((option) => option !== '')
    .join(' ');
}

/** The privileges that a row of mysql.user or mysql.db has. */
const flagged = (row: GrantRow): readonly string[] =>
  Object.entries(PRIVILEGE_COLUMNS).flatMap(([name, column]) => (row[column.toLowerCase()] === 'Y' ? name : []));

/** The privileges in a SET column, such as `Select,Grant`. */
const listed = (set = ''): readonly string[] =>
  set
    .toUpperCase()
    .split(',')
    .map((name) => (name === 'GRANT' ? GRANT_OPTION : name))
    .filter((name) => Object.hasOwn(PRIVILEGE_COLUMNS, name));

function grant(privileges: readonly string[], on: string, name: string): readonly string[] {
  if (privileges.length === 0) return [];
  const others = privileges.filter((privilege) => privilege !== GRANT_OPTION);
  const option = others.length < privileges.length ? ' WITH GRANT OPTION' : '';
  return [`GRANT ${others.join(', ') || 'USAGE'} ON ${on} TO ${name}${option}`];
}

/** Each dynamic privilege has a statement of its own, because the cluster's MySQL may not know it. */
function globalGrants(
  row: GrantRow,
  dynamic: readonly GrantRow[],
  name: string,
): Readonly<{ kept: readonly string[]; leftOut: readonly string[] }> {
  const dynamicGrants = dynamic.flatMap(({ priv = '', with_grant_option: option }) =>
    isHarmless(priv) ? grant(option === 'Y' ? [priv, GRANT_OPTION] : [priv], '*.*', name) : [],
  );
  return {
    kept: [...grant(flagged(row).filter(isHarmless), '*.*', name), ...dynamicGrants],
    leftOut: [...flagged(row), ...dynamic.map(({ priv = '' }) => priv)].filter((privilege) => !isHarmless(privilege)),
  };
}

function objectGrants(rowsOf: (table: GrantTable) => readonly GrantRow[], name: string): readonly string[] {
  const table = (row: GrantRow): string => `${quotedName(row['db'] ?? '')}.${quotedName(row['table_name'] ?? '')}`;
  return [
    ...rowsOf('db').flatMap((row) => grant(flagged(row), `${quotedName(row['db'] ?? '')}.*`, name)),
    ...rowsOf('tables_priv').flatMap((row) => grant(listed(row['table_priv']), table(row), name)),
    ...rowsOf('columns_priv').flatMap((row) => {
      const privileges = listed(row['column_priv']).map(
        (privilege) => `${privilege} (${quotedName(row['column_name'] ?? '')})`,
      );
      return grant(privileges, table(row), name);
    }),
    ...rowsOf('procs_priv').flatMap((row) => {
      const kind = row['routine_type'] === 'FUNCTION' ? 'FUNCTION' : 'PROCEDURE';
      return grant(
        listed(row['proc_priv']),
        `${kind} ${quotedName(row['db'] ?? '')}.${quotedName(row['routine_name'] ?? '')}`,
        name,
      );
    }),
    ...rowsOf('proxies_priv').flatMap((row) => {
      const privileges = row['with_grant'] === '1' ? ['PROXY', GRANT_OPTION] : ['PROXY'];
      return grant(privileges, nameOf(row['proxied_user'], row['proxied_host']), name);
    }),
  ];
}

function roleGrants(rowsOf: (table: GrantTable) => readonly GrantRow[], name: string): readonly string[] {
  const defaults = rowsOf('default_roles').map((row) => nameOf(row['default_role_user'], row['default_role_host']));
  return [
    ...rowsOf('role_edges').map((row) => {
      const option = row['with_admin_option'] === 'Y' ? ' WITH ADMIN OPTION' : '';
      return `GRANT ${nameOf(row['from_user'], row['from_host'])} TO ${name}${option}`;
    }),
    ...(defaults.length === 0 ? [] : [`SET DEFAULT ROLE ${defaults.join(', ')} TO ${name}`]),
  ];
}
