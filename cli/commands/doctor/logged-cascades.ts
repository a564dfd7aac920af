// Finds the tables whose cascades can go wrong on replicas, because MySQL runs without innodb_native_foreign_keys.

import { logsCascades, NATIVE_FOREIGN_KEYS } from '../../../mysql/restrictions/mysql-settings.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { type Finding, ok, warning } from './finding.ts';

const NAMED_MAX = 20;

const CASCADED_TABLES_SQL = `SELECT DISTINCT CONCAT(CONSTRAINT_SCHEMA, '.', TABLE_NAME) AS name
  FROM information_schema.REFERENTIAL_CONSTRAINTS
 WHERE UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL') ORDER BY 1`;

export async function judgeCascades(node: number, query: Query): Promise<Finding> {
  const shown = await query(`SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', '${NATIVE_FOREIGN_KEYS}')`);
  const variables = Object.fromEntries(shown.map((row) => [String(row['Variable_name']), String(row['Value'])]));
  if (!logsCascades(variables)) return ok('cascades', node, 'InnoDB runs the cascades of foreign keys');
  const tables = (await query(CASCADED_TABLES_SQL)).map((row) => String(row['name']));
  if (tables.length === 0) return ok('cascades', node, 'no foreign key has a cascade');
  const more = tables.length > NAMED_MAX ? `, and ${tables.length - NAMED_MAX} more` : '';
  const risk = `so a cascade can give the replicas other rows than the master in these tables: ${tables.slice(0, NAMED_MAX).join(', ')}${more}`;
  if (!(NATIVE_FOREIGN_KEYS in variables)) {
    return warning(
      'cascades',
      node,
      `runs a MySQL without ${NATIVE_FOREIGN_KEYS}, ${risk}`,
      'Keep the background check on, which finds such differences.',
    );
  }
  return warning(
    'cascades',
    node,
    `runs with ${NATIVE_FOREIGN_KEYS} = OFF, ${risk}`,
    `Run \`phxsql config set mysqld.${NATIVE_FOREIGN_KEYS}=ON\`, and then \`phxsql config apply\`. CDC tools then no longer see the rows that a cascade changes, and a REPLACE of a parent row cascades to its children, as before MySQL 9.6.`,
  );
}
