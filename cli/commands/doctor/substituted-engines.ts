// Finds the tables that were declared with an engine such as MERGE or BLACKHOLE. Only the journal still knows that.

import { escape as literal } from 'mysql2/promise';
import { INCIDENTS } from '../../../base/journal.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { type Finding, ok, warning } from './finding.ts';
import type { Journal } from './journals.ts';

const DAY_MS = 86_400_000;
const NAMED_MAX = 20;

/** A dump may alter a table right after it has created it. After a day, a newer definition counts as the user's answer. */
export async function judgeSubstitutions(journals: readonly Journal[], query: Query, now: number): Promise<Finding> {
  // A node that has joined later lacks such an entry, so all journals are searched.
  const entries = journals.flatMap((journal) => journal.entries.filter(({ what }) => what === INCIDENTS.engine));
  const newest = new Map(
    entries.toSorted((a, b) => a.at - b.at).map((entry) => [`${entry.facts['schema']}.${entry.facts['table']}`, entry]),
  );
  const found: string[] = [];
  for (const [name, { at, facts }] of newest) {
    const [row] = await query(`SELECT UNIX_TIMESTAMP(CREATE_TIME) AS seconds FROM information_schema.TABLES
      WHERE TABLE_SCHEMA = ${literal(String(facts['schema']))} AND TABLE_NAME = ${literal(String(facts['table']))} AND ENGINE = 'InnoDB'`);
    if (row !== undefined && (now - at < DAY_MS || Number(row['seconds']) <= Number(facts['seconds'])))
      found.push(`${name} (${facts['engine']})`);
  }
  if (found.length === 0)
    return ok('substitutes', 0, 'no table has got InnoDB in the place of an engine that it cannot stand for');
  const more = found.length > NAMED_MAX ? `, and ${found.length - NAMED_MAX} more` : '';
  return warning(
    'substitutes',
    0,
    `these are ordinary InnoDB tables, although they were declared with another engine: ${found.slice(0, NAMED_MAX).join(', ')}${more}`,
    'A MERGE or FEDERATED table shows no rows of other tables, and a BLACKHOLE table keeps its rows. Drop such a table, or replace it with a view. ' +
      'If an ordinary table will do, run ALTER TABLE … ENGINE=InnoDB. This warning then ends a day after the table was declared.',
  );
}
