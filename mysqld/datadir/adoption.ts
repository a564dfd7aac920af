/** Decides whether an existing server can become a cluster's first node, and which privileges its accounts lose. */

import { ROOT_DYNAMIC_PRIVILEGES, ROOT_PRIVILEGES } from '../../mysql/restrictions/privileges.ts';
import { TIME_ZONE_TABLES, WRITES_ON_MYSQL } from '../accounts/accounts.ts';
import { type BypassGrant, isAllowedGrant, SERVICE_USERS } from '../accounts/bypass-privileges.ts';
import { grantModeIn } from '../accounts/partial-revokes.ts';
import type { Query } from '../mysqld-admin.ts';

/** A reason to refuse the server, with its remedy. All faults are reported together, so they can be fixed at once. */
export type Fault = Readonly<{ what: string; todo: string }>;

export type ServerFacts = Readonly<{
  /** The value of gtid_executed after the server has started. */
  gtidExecuted: string;
  /** Whether gtid_executed contains every transaction of the last binlog. */
  inBinlog: 'all' | 'missing';
  foreignTables: readonly Readonly<{ name: string; engine: string }>[];
  preparedXa: number;
  /** The names of its replication channels. */
  channels: readonly string[];
}>;

/** A message names at most this many tables. */
const NAMED_MAX = 10;

export const GTID_TODO =
  'turn GTIDs on while the server runs: set enforce_gtid_consistency=ON, and then gtid_mode=OFF_PERMISSIVE, ON_PERMISSIVE, ON, one after the other. ' +
  'Then run FLUSH BINARY LOGS, commit one write, and stop the server again';

export const FOREIGN_TABLES_SQL = `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name, ENGINE AS engine,
    TABLE_SCHEMA AS db, TABLE_NAME AS tab
  FROM information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE' AND ENGINE <> 'InnoDB'
   AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') ORDER BY 1`;

export function foreignTableFaults(tables: ServerFacts['foreignTables']): readonly Fault[] {
  if (tables.length === 0) return [];
  const named = tables.slice(0, NAMED_MAX).map(({ name, engine }) => `${name} (${engine})`);
  const more = tables.length > NAMED_MAX ? ` and ${tables.length - NAMED_MAX} more` : '';
  const what = `tables that are not InnoDB: ${named.join(', ')}${more}`;
  return [{ what, todo: 'convert each of them with ALTER TABLE … ENGINE=InnoDB, or drop them' }];
}

export function serverFaults(facts: ServerFacts): readonly Fault[] {
  const faults: Fault[] = [];
  if (facts.gtidExecuted === '') faults.push({ what: 'gtid_mode was OFF: no transaction has a GTID', todo: GTID_TODO });
  if (facts.inBinlog === 'missing') {
    faults.push({
      what: 'its binlog holds transactions that gtid_executed lacks',
      todo: 'start it with its own configuration, shut it down cleanly, and try again',
    });
  }
  faults.push(...foreignTableFaults(facts.foreignTables));
  if (facts.preparedXa > 0) {
    faults.push({
      what: `${facts.preparedXa} prepared XA transactions`,
      todo: 'XA COMMIT or XA ROLLBACK each (XA RECOVER)',
    });
  }
  if (facts.channels.length > 0) {
    const names = facts.channels.map((name) => (name === '' ? 'the default one' : name));
    faults.push({ what: `it replicates from another server (channel ${names.join(', ')})`, todo: 'RESET REPLICA ALL' });
  }
  return faults;
}

/**
 * `running` is the version of our mysqld. It must be of the data's series, or it would upgrade the data for good, and
 * it must not be older than the data.
 */
export function versionFault(data: string, running: string): Fault | null {
  const [theirs = [], ours = []] = [data, running].map((text) =>
    text.split('.').map((part) => Number.parseInt(part, 10)),
  );
  const sameSeries = theirs[0] === ours[0] && theirs[1] === ours[1];
  if (sameSeries && (theirs[2] ?? 0) <= (ours[2] ?? 0)) return null;
  return {
    what: `its data was written by MySQL ${data}, but the mysqld found here is version ${running}`,
    todo: 'set PHXSQL_MYSQLD to a mysqld of the same series, or upgrade the server first',
  };
}

/** A privilege on `*.*`, on `mysql.*` or on a table there. `on` is EXCEPTED for a partial revoke on schema mysql. */
export type Grant = Readonly<{ grantee: string; privilege: string; on: string }>;

const EXCEPTED = 'not mysql.*';

/** Grants on schema mysql matter only with partial_revokes ON, where a pattern such as `my%` does not match it. */
const GRANTS_SQL = `SELECT GRANTEE AS grantee, PRIVILEGE_TYPE AS privilege, '*.*' AS place FROM information_schema.USER_PRIVILEGES
  UNION SELECT GRANTEE, PRIVILEGE_TYPE, 'mysql.*' FROM information_schema.SCHEMA_PRIVILEGES WHERE TABLE_SCHEMA = 'mysql'
  UNION SELECT GRANTEE, PRIVILEGE_TYPE, CONCAT('mysql.\`', TABLE_NAME, '\`')
    FROM information_schema.TABLE_PRIVILEGES WHERE TABLE_SCHEMA = 'mysql'
  UNION SELECT GRANTEE, PRIVILEGE_TYPE, CONCAT('mysql.\`', TABLE_NAME, '\`')
    FROM information_schema.COLUMN_PRIVILEGES WHERE TABLE_SCHEMA = 'mysql'
  UNION SELECT CONCAT('''', u.user, '''@''', u.host, ''''), r.privilege, '${EXCEPTED}' FROM mysql.user AS u,
    JSON_TABLE(u.User_attributes, '$.Restrictions[*]' COLUMNS (place VARCHAR(64) PATH '$.Database',
      NESTED PATH '$.Privileges[*]' COLUMNS (privilege VARCHAR(64) PATH '$'))) AS r WHERE r.place = 'mysql'`;

/** An account may keep the global privileges that root has. Any other could bypass the log. */
const HARMLESS: ReadonlySet<string> = new Set([
  ...ROOT_PRIVILEGES,
  ...ROOT_DYNAMIC_PRIVILEGES,
  'USAGE',
  'GRANT OPTION',
  // The upgrade to MySQL 9.7 grants it by itself. It needs a component that only the Enterprise Edition has.
  'MANAGE_DATA_MASKING_POLICY',
]);
const HARMLESS_WRITES: ReadonlySet<string> = new Set(
  TIME_ZONE_TABLES.flatMap((table) => ['INSERT', 'DROP'].map((privilege) => `${privilege} mysql.\`${table}\``)),
);

/** The statements that revoke privileges from one account. `taken` names those privileges for messages. */
export type Revocation = Readonly<{ grantee: string; taken: readonly string[]; statements: readonly string[] }>;

/**
 * `query` runs as an account that can see the privileges of all others. The accounts in `names` keep all their
 * privileges, and the grants in `kept` stay too (accounts/bypass-privileges.ts).
 */
export async function findRevocations(
  query: Query,
  names: readonly string[] = [],
  kept: readonly BypassGrant[] = [],
): Promise<readonly Revocation[]> {
  const { enabled } = grantModeIn(await query('SELECT @@GLOBAL.partial_revokes AS enabled'));
  const grants = (await query(GRANTS_SQL)).map((row) => ({
    grantee: String(row['grantee']),
    privilege: String(row['privilege']).toUpperCase(),
    on: String(row['place']),
  }));
  const isAllowed = ({ grantee, privilege }: Grant): boolean => {
    const [, user = '', host = ''] = /^'(.*)'@'(.*)'$/s.exec(grantee) ?? [];
    return isAllowedGrant({ user, host, privilege }, kept, names);
  };
  return revocations(
    grants.filter((grant) => !isAllowed(grant)),
    enabled,
  );
}

/**
 * The privileges that accounts have to lose, so that none can bypass the log. Writes to schema mysql are among them
 * only with `partialRevokes`. Otherwise they cannot be revoked, and the master repairs what they damage.
 */
export function revocations(grants: readonly Grant[], partialRevokes = true): readonly Revocation[] {
  const others = grants.filter(({ grantee }) => !SERVICE_USERS.some((user) => grantee.startsWith(`'${user}'@`)));
  return [...Map.groupBy(others, ({ grantee }) => grantee)].flatMap(([grantee, held]) => {
    const of = (on: string): readonly string[] => held.flatMap((each) => (each.on === on ? [each.privilege] : []));
    const excepted = of(EXCEPTED);
    const taken = of('*.*').filter((privilege) => !HARMLESS.has(privilege));
    const places = new Set(held.map(({ on }) => on).filter((on) => on !== '*.*' && on !== EXCEPTED));
    // A partial revoke works only once nothing is granted on the schema itself, so it comes last.
    const writes = (partialRevokes ? [...places, '*.*'] : []).flatMap((on) => {
      const found = of(on).filter(
        (privilege) =>
          WRITES_ON_MYSQL.includes(privilege) &&
          !(on === '*.*' ? excepted.includes(privilege) : HARMLESS_WRITES.has(`${privilege} ${on}`)),
      );
      return found.length === 0
        ? []
        : [`REVOKE ${found.join(', ')} ON ${on === '*.*' ? 'mysql.*' : on} FROM ${grantee}`];
    });
    const statements = [
      ...(taken.length === 0 ? [] : [`REVOKE ${taken.join(', ')} ON *.* FROM ${grantee}`]),
      ...writes,
    ];
    if (statements.length === 0) return [];
    return [{ grantee, taken: [...taken, ...(writes.length === 0 ? [] : ['writes on schema mysql'])], statements }];
  });
}
