/** Translates MariaDB's accounts and roles into the rows that MySQL's grant tables would have. */
import * as z from 'zod';
import { PhxError } from '../../base/errors.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { PRIVILEGE_COLUMNS } from '../../mysqld/accounts/service-accounts.ts';
import type { GrantRow, GrantTable, GrantTables } from './grant-tables.ts';

/** The privileges in the order of their bits, under MySQL's names where it has them. */
const ACCESS_BITS = `SELECT,INSERT,UPDATE,DELETE,CREATE,DROP,RELOAD,SHUTDOWN,PROCESS,FILE,GRANT OPTION,REFERENCES,INDEX,
  ALTER,SHOW DATABASES,SUPER,CREATE TEMPORARY TABLES,LOCK TABLES,EXECUTE,REPLICATION SLAVE,REPLICATION CLIENT,CREATE VIEW,
  SHOW VIEW,CREATE ROUTINE,ALTER ROUTINE,CREATE USER,EVENT,TRIGGER,CREATE TABLESPACE,DELETE HISTORY,SET USER,
  FEDERATED ADMIN,CONNECTION ADMIN,READ_ONLY ADMIN,REPLICATION SLAVE ADMIN,REPLICATION MASTER ADMIN,BINLOG ADMIN,
  BINLOG REPLAY,SLAVE MONITOR,SHOW CREATE ROUTINE`.split(/,\s*/);
const SSL_TYPES = ['', 'ANY', 'X509', 'SPECIFIED'];

const text = z.string().optional();
const count = z.number().optional();
const privSchema = z.object({
  ...{ plugin: text, authentication_string: text, default_role: text },
  ...{ ssl_type: count, ssl_cipher: text, x509_issuer: text, x509_subject: text },
  ...{ max_questions: count, max_updates: count, max_connections: count, max_user_connections: count },
  ...{ password_lifetime: count, password_last_changed: count },
  is_role: z.boolean().optional(),
  account_locked: z.boolean().optional(),
});

/** A role has no host in MariaDB. */
const hostOf = (host: string | undefined): string => host || '%';

/** Returns MySQL's tables as they are. */
export function asMysqlTables(tables: GrantTables): (table: GrantTable) => readonly GrantRow[] {
  const accounts = tables.rowsOf('global_priv').map(accountIn);
  if (accounts.length === 0) return (table) => tables.rowsOf(table);
  const translated: Partial<Record<GrantTable, readonly GrantRow[]>> = {
    user: accounts.map(({ row }) => row),
    global_grants: accounts.flatMap(({ row, others }) => others.map((priv) => ({ ...row, priv }))),
    default_roles: accounts.flatMap(({ row, defaultRole }) =>
      defaultRole ? { ...row, default_role_user: defaultRole, default_role_host: '%' } : [],
    ),
    role_edges: tables.rowsOf('roles_mapping').map(({ user, host, role, admin_option }) => ({
      ...{ from_user: role, from_host: '%', to_user: user, to_host: hostOf(host) },
      with_admin_option: admin_option,
    })),
  };
  return (table) => translated[table] ?? tables.rowsOf(table).map((row) => ({ ...row, host: hostOf(row['host']) }));
}

/** `others` are the privileges that mysql.user has no column for. */
type Account = Readonly<{ row: GrantRow; others: readonly string[]; defaultRole: string | undefined }>;

function accountIn({ user, host, priv: json = '{}' }: GrantRow): Account {
  let priv: z.infer<typeof privSchema>;
  try {
    priv = privSchema.parse(JSON.parse(json));
  } catch {
    throw new PhxError('CONFIG_INVALID', `The account ${utf8Of(`${user}@${host}`)} in mysql.global_priv is damaged.`);
  }
  // The number has up to 64 bits, which JSON.parse would round.
  const access = BigInt(/"access":\s*(\d+)/.exec(json)?.[1] ?? 0);
  const held = ACCESS_BITS.filter((_, bit) => ((access >> BigInt(bit)) & 1n) === 1n);
  const columns: Readonly<Record<string, string>> = PRIVILEGE_COLUMNS;
  const { is_role: isRole, account_locked: isLocked, password_lifetime: days = -1, ...rest } = priv;
  const row = {
    ...Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, String(value)])),
    ...Object.fromEntries(held.flatMap((name) => (name in columns ? [[columns[name]?.toLowerCase(), 'Y']] : []))),
    ...(isRole ? { plugin: 'caching_sha2_password' } : {}),
    ...(days < 0 ? {} : { password_lifetime: String(days) }),
    user,
    host: hostOf(host),
    ssl_type: SSL_TYPES[priv.ssl_type ?? 0],
    // MariaDB keeps an account out with a limit of -1.
    account_locked: isRole || isLocked || priv.max_user_connections === -1 ? 'Y' : 'N',
    max_user_connections: String(Math.max(0, priv.max_user_connections ?? 0)),
    password_expired: priv.password_last_changed === 0 ? 'Y' : 'N',
  };
  return { row, others: held.filter((name) => !(name in columns)), defaultRole: priv.default_role };
}
