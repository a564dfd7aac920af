/**
 * `phxsql account wildcards enable` turns partial_revokes off in a running cluster. mysqld/accounts/partial-revokes.ts
 * explains how the nodes follow.
 */

import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { quotedName } from '../../../mysql/sql/quoted-name.ts';
import { WRITES_ON_MYSQL } from '../../../mysqld/accounts/accounts.ts';
import {
  CREATE_WILDCARD_MARKER,
  GRANT_MODE_SQL,
  grantModeIn,
  SET_PARTIAL_REVOKES,
} from '../../../mysqld/accounts/partial-revokes.ts';
import { accountName, grantStatements, VERIFY_ACCOUNT } from '../../../mysqld/accounts/service-accounts.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { report } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { grantText, patternGrants } from '../doctor/wildcard-grants.ts';
import { openMasterSession } from './master-session.ts';

export type WildcardsOptions = Where & Readonly<{ yes?: true; json?: true }>;

const ACTION = 'enable wildcard grants';

const PARTIAL_REVOKES_SQL = `SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS account, r.db, r.privilege FROM mysql.user,
  JSON_TABLE(User_attributes, '$.Restrictions[*]' COLUMNS (db VARCHAR(64) CHARACTER SET utf8mb4 PATH '$.Database',
    NESTED PATH '$.Privileges[*]' COLUMNS (privilege VARCHAR(64) PATH '$'))) AS r
  WHERE User <> '${VERIFY_ACCOUNT.user}' ORDER BY 1, 2`;

type Revoke = Readonly<{ account: string; schema: string; privileges: readonly string[] }>;

async function partialRevokes(query: Query): Promise<readonly Revoke[]> {
  const groups = Map.groupBy(await query(PARTIAL_REVOKES_SQL), (row) => JSON.stringify([row['account'], row['db']]));
  return [...groups.values()].map((rows) => ({
    account: String(rows[0]?.['account']),
    schema: String(rows[0]?.['db']),
    privileges: rows.map((row) => String(row['privilege'])),
  }));
}

/** The cluster made these, for root or an adopted account, and an account inherits them with a global grant. */
const isOurs = ({ schema, privileges }: Revoke): boolean =>
  schema === 'mysql' && privileges.every((privilege) => WRITES_ON_MYSQL.includes(privilege));

/** A grant on the schema removes a partial revoke. */
const liftStatement = ({ account, schema, privileges }: Revoke): string =>
  `GRANT ${privileges.join(', ')} ON ${quotedName(schema)}.* TO ${account}`;

export async function enableWildcards(cluster: ClusterClient, flags: WildcardsOptions): Promise<number> {
  using master = await openMasterSession(cluster, ACTION);
  const { query } = master;
  const { enabled, marked } = grantModeIn(await query(GRANT_MODE_SQL));
  if (marked && !enabled) {
    await report(flags.json, { enabled: true, grants: [], writers: [] }, 'Wildcard grants already work.');
    return 0;
  }
  const revokes = await partialRevokes(query);
  refuseOwnRevokes(revokes.filter((revoke) => !isOurs(revoke)));
  const grants = await patternGrants(query);
  const writers = revokes.map(({ account }) => account);
  if (flags.yes) await switchOver(query, revokes, marked);
  const lines = [
    ...grants.map(
      (grant) => `The grant to ${grantText(grant)} gains: ${grant.gains.join(', ') || 'no existing schema'}`,
    ),
    ...writers.map((account) => `${account} gains writes to schema mysql, as on stock MySQL`),
    flags.yes
      ? 'partial_revokes is OFF on the master. Each replica follows within seconds of applying this change.'
      : 'Nothing was changed. The switch cannot be undone; add --yes to make it.',
  ];
  await report(flags.json, { enabled: flags.yes === true, grants, writers }, lines.map(oneLine).join('\n'));
  return 0;
}

/** Removing a revoke that the administrator made would open a schema to the account. */
function refuseOwnRevokes(revokes: readonly Revoke[]): void {
  const [first] = revokes;
  if (first === undefined) return;
  const named = revokes.map(({ account, schema, privileges }) => `${account} on ${schema} (${privileges.join(', ')})`);
  throw new PhxError(
    'MYSQL_UNSUITABLE',
    `${ACTION}: these partial revokes need partial_revokes ON: ${named.join('; ')}`,
    {
      hint: `revoke each of those privileges on *.* and grant it by schema, or lift the revoke: ${liftStatement(first)}`,
    },
  );
}

/** The marker comes last, so a run that is interrupted can be repeated. */
async function switchOver(query: Query, revokes: readonly Revoke[], marked: boolean): Promise<void> {
  const statements = [
    ...revokes.map(liftStatement),
    `REVOKE SELECT ON *.* FROM ${accountName(VERIFY_ACCOUNT)}`,
    ...grantStatements(VERIFY_ACCOUNT),
    ...(marked ? [] : [CREATE_WILDCARD_MARKER]),
    SET_PARTIAL_REVOKES,
    'FLUSH LOCAL PRIVILEGES',
  ];
  for (const statement of statements) await query(statement);
}
