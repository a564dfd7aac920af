/**
 * Finds the histograms that the master lacks. MySQL builds none while read_only is on, even for an applier, so each
 * exists only on the node that was master at its ANALYZE TABLE.
 */
import { withDeadline } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import type { NodeAddress, Security } from '../../base/topology.ts';
import type { Row } from '../../compare/dictionary.ts';
import { logIn } from '../../compare/node-reader.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';

const ASK_MS_MAX = 2_000;

/** It has no ORDER BY, because one large histogram would not fit into MySQL's sort buffer. */
const HISTOGRAMS_SQL = `SELECT SCHEMA_NAME AS s, TABLE_NAME AS t, COLUMN_NAME AS c, HISTOGRAM->>'$."last-updated"' AS at,
    HISTOGRAM->>'$."number-of-buckets-specified"' AS buckets, HISTOGRAM->>'$."auto-update"' AS automatic
  FROM information_schema.COLUMN_STATISTICS`;

export type Histograms = readonly Row[];

/** Returns null if the node does not answer soon. */
export function readHistograms(node: NodeAddress, security: Security, clock: Clock): Promise<Histograms | null> {
  const read = async (): Promise<Histograms> => {
    const connection = await logIn(node, { security });
    const [rows] = await connection.query({ sql: HISTOGRAMS_SQL, timeout: ASK_MS_MAX }).finally(() => connection.end());
    return rows as Row[];
  };
  return withDeadline(clock, ASK_MS_MAX, 'read the histograms', read()).catch(() => null);
}

/** Returns the statements that build what the master lacks, or has in an older form than another node. */
export function histogramsToRebuild(own: Histograms, others: Histograms): readonly string[] {
  const oldestFirst = [...others, ...own].sort((a, b) => String(a['at']).localeCompare(String(b['at'])));
  const newest = new Map(oldestFirst.map((row) => [columnOf(row), row]));
  for (const row of own) if (newest.get(columnOf(row))?.['at'] === row['at']) newest.delete(columnOf(row));
  return [...newest]
    .map(
      ([column, { buckets, automatic }]) =>
        `ANALYZE TABLE ${column} WITH ${buckets} BUCKETS${automatic === 'true' ? ' AUTO UPDATE' : ''};`,
    )
    .sort();
}

const columnOf = ({ s, t, c }: Row): string =>
  `${quotedName(String(s))}.${quotedName(String(t))} UPDATE HISTOGRAM ON ${quotedName(String(c))}`;

export function histogramLines(statements: readonly string[]): readonly string[] {
  const why =
    'warning: MySQL does not replicate histograms, and the master lacks these. Run this on the read-write port, unless you have dropped them:';
  return [why, ...statements.map((sql) => `  ${sql}`)];
}
