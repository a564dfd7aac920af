/** Finds the grants whose meaning depends on partial_revokes, for `phxsql doctor` and `phxsql account wildcards`. */

import { GRANT_MODE_SQL, grantModeIn } from '../../../mysqld/accounts/partial-revokes.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { type Finding, ok, warning } from './finding.ts';

const NAMED_MAX = 20;

const exact = (column: string): string => `CONVERT(${column} USING utf8mb4) COLLATE utf8mb4_bin`;

const PATTERN_GRANTS_SQL = `SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS account, CONVERT(Db USING utf8mb4) AS pattern,
    CONVERT(SCHEMA_NAME USING utf8mb4) AS matched
  FROM mysql.db LEFT JOIN information_schema.SCHEMATA
    ON ${exact('SCHEMA_NAME')} LIKE ${exact('Db')} OR ${exact('SCHEMA_NAME')} = ${exact('Db')}
  WHERE (LOCATE('%', Db) OR LOCATE('_', Db)) AND LEFT(User, 6) <> 'mysql.' AND LEFT(User, 7) <> 'phxsql_'
  ORDER BY 1, 2, 3`;

/** A grant on a schema name that is a pattern with partial_revokes OFF. */
export type PatternGrant = Readonly<{
  account: string;
  pattern: string;
  /** It has an escape or a `%`, and no schema has exactly this name, so it does nothing with partial_revokes ON. */
  ineffective: boolean;
  /** The existing schemas that it covers only with partial_revokes OFF. */
  gains: readonly string[];
}>;

/** The grants that turning partial_revokes off would change. */
export async function patternGrants(query: Query): Promise<readonly PatternGrant[]> {
  const rows = await query(PATTERN_GRANTS_SQL);
  return [...Map.groupBy(rows, (row) => JSON.stringify([row['account'], row['pattern']])).values()]
    .map((group) => {
      const [account, pattern] = [String(group[0]?.['account']), String(group[0]?.['pattern'])];
      const matched = group.flatMap((row) => (row['matched'] === null ? [] : [String(row['matched'])]));
      const ineffective = /[\\%]/.test(pattern) && !matched.includes(pattern);
      return { account, pattern, ineffective, gains: matched.filter((schema) => schema !== pattern) };
    })
    .filter(({ ineffective, gains }) => ineffective || gains.length > 0);
}

export const grantText = ({ account, pattern }: PatternGrant): string => `${account} on \`${pattern}\`.*`;

export async function judgeWildcardGrants(node: number, query: Query): Promise<Finding> {
  const { enabled } = grantModeIn(await query(GRANT_MODE_SQL));
  if (!enabled) return ok('wildcards', node, 'escaped and wildcard grants work');
  const grants = (await patternGrants(query)).filter(({ ineffective }) => ineffective);
  if (grants.length === 0) return ok('wildcards', node, 'partial_revokes is ON, and no grant needs wildcards');
  const more = grants.length > NAMED_MAX ? `, and ${grants.length - NAMED_MAX} more` : '';
  const named = grants.slice(0, NAMED_MAX).map(grantText).join(', ');
  return warning(
    'wildcards',
    node,
    `has grants without effect, because partial_revokes is ON: ${named}${more}`,
    'run phxsql account wildcards enable, or grant on each schema by its plain name',
  );
}
