/**
 * Finds the stored generated columns, checks and indexes whose expressions depend on a session's settings. A replica
 * computes them again for each row, and the binlog does not tell it what the master's session had.
 */
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Query, Row } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

const NAMED_MAX = 5;

/** `expression` is as information_schema prints it, or '' for an ordinary column. */
export type TablePart = Readonly<{
  kind: 'column' | 'virtual' | 'index' | 'check';
  name: string;
  expression: string;
  isTimestamp?: boolean;
}>;
export type Dependent = Readonly<{ table: string; part: TablePart; setting: string }>;

/** In an expression without its strings and names. MySQL stores WEEK() with its mode. */
const USES: Readonly<Record<string, RegExp>> = {
  time_zone: /\bfrom_unixtime\(/,
  div_precision_increment: / \/ /,
  default_week_format: /\bextract\(week from /,
  block_encryption_mode: /\baes_(en|de)crypt\(/,
};
/** information_schema escapes the text a second time. */
const NAME_OR_STRING = /`((?:[^`]|``)*)`|\\'(?:\\\\(?:\\.|[^\\])|\\[^'\\]|[^\\])*\\'|\b([a-z_$][\w$]*)\b(?!\(|\\')/gi;
/** `§` stands for a TIMESTAMP column. These uses of it give the same in every time zone. */
const ANY_ZONE = /§ is (not )?null|§ AT TIME ZONE|\(§ (<=>|<>|[<>]?=|[<>]) §\)/g;

/** Returns the parts that are stored or enforced, with each setting that they depend on. */
export function dependentParts(parts: readonly TablePart[]): readonly Omit<Dependent, 'table'>[] {
  const columns = new Map(
    parts.filter(({ kind }) => kind === 'column' || kind === 'virtual').map((part) => [part.name.toLowerCase(), part]),
  );
  const settingsOf = (
    { kind, expression, isTimestamp }: TablePart,
    within: readonly TablePart[],
  ): readonly string[] => {
    const inherited: string[] = [];
    // Only a session with sql_quote_show_create OFF stores bare names. Otherwise a word such as `date` is a keyword.
    const hasQuotes = expression.includes('`');
    const shape = expression.replaceAll(NAME_OR_STRING, (_, quoted?: string, bare?: string) => {
      const column = columns.get((quoted?.replaceAll('``', '`') ?? (hasQuotes ? '' : bare) ?? '').toLowerCase());
      if (column?.kind === 'virtual' && !within.includes(column))
        inherited.push(...settingsOf(column, [...within, column]));
      return column?.isTimestamp ? '§' : (bare ?? '?');
    });
    const isCopy = shape === '§' && (isTimestamp || kind === 'index');
    const convertsZone = shape !== '' && !isCopy && (isTimestamp || shape.replaceAll(ANY_ZONE, '').includes('§'));
    const used = Object.keys(USES).filter((setting) => USES[setting]?.test(shape));
    return [...new Set([...inherited, ...used, ...(convertsZone ? ['time_zone'] : [])])];
  };
  return parts
    .filter(({ kind }) => kind !== 'virtual')
    .flatMap((part) => settingsOf(part, []).map((setting) => ({ part, setting })));
}

const ofUsers = (column: string): string =>
  `${column} NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')`;

const COLUMNS_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, IF(EXTRA LIKE 'VIRTUAL%', 'virtual', 'column') AS kind,
    COLUMN_NAME AS name, GENERATION_EXPRESSION AS expression, DATA_TYPE AS type
  FROM information_schema.COLUMNS WHERE ${ofUsers('TABLE_SCHEMA')}`;
const INDEXES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, 'index' AS kind, INDEX_NAME AS name,
    EXPRESSION AS expression, COLUMN_NAME AS col
  FROM information_schema.STATISTICS WHERE ${ofUsers('TABLE_SCHEMA')}`;
const CLAUSES_SQL = `SELECT CONSTRAINT_SCHEMA AS s, CONSTRAINT_NAME AS name, CHECK_CLAUSE AS expression
  FROM information_schema.CHECK_CONSTRAINTS WHERE ${ofUsers('CONSTRAINT_SCHEMA')}`;
const CHECKS_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, 'check' AS kind, CONSTRAINT_NAME AS name
  FROM information_schema.TABLE_CONSTRAINTS WHERE CONSTRAINT_TYPE = 'CHECK' AND ENFORCED = 'YES'`;

/** It reads the whole data dictionary a few times, and the details only of tables that have an expression. */
export async function findDependent(query: Query): Promise<readonly Dependent[]> {
  const clauses = new Map((await query(CLAUSES_SQL)).map(({ s, name, expression }) => [`${s}\0${name}`, expression]));
  const checks = (clauses.size === 0 ? [] : await query(CHECKS_SQL)).map(
    (row): Row => ({ ...row, expression: clauses.get(`${row['s']}\0${row['name']}`) }),
  );
  const generated = await query(`${COLUMNS_SQL} AND GENERATION_EXPRESSION <> ''`);
  const functional = await query(`${INDEXES_SQL} AND EXPRESSION IS NOT NULL`);
  const found: Dependent[] = [];
  for (const [schema, own] of Map.groupBy([...checks, ...generated, ...functional], ({ s }) => String(s))) {
    const names = [...new Set(own.map(({ t }) => sqlText(String(t))))];
    const among = `AND TABLE_SCHEMA = ${sqlText(schema)} AND TABLE_NAME IN (${names.join(', ')})`;
    const rows = [
      ...(await query(`${COLUMNS_SQL} ${among}`)),
      ...(await query(`${INDEXES_SQL} ${among}`)),
      ...own.filter(({ kind }) => kind === 'check'),
    ];
    for (const [name, parts] of Map.groupBy(rows, ({ t }) => String(t)))
      found.push(...dependentParts(parts.map(partOf)).map((each) => ({ table: `${schema}.${name}`, ...each })));
  }
  return found;
}

const partOf = ({ kind, name, expression, col, type }: Row): TablePart => ({
  kind: String(kind) as TablePart['kind'],
  name: String(name),
  expression: col == null ? String(expression ?? '') : quotedName(String(col)),
  isTimestamp: String(type) === 'timestamp',
});

export function namesOf(found: readonly Dependent[]): string {
  const tables = [...Map.groupBy(found, ({ table }) => table)].sort(([a], [b]) => (a < b ? -1 : 1));
  const named = tables.slice(0, NAMED_MAX).map(([table, own]) => {
    const parts = new Set(own.map(({ part }) => `${part.kind} ${part.name}`));
    return `${table} (${[...parts].join(', ')})`;
  });
  return `${named.join(', ')}${tables.length > NAMED_MAX ? ` and ${tables.length - NAMED_MAX} more` : ''}`;
}

const OF_TIME_ZONE = "values that depend on the session's time_zone are stored or checked in";

/** Returns the warning, or ''. Drivers set the time zone by themselves, whereas the other settings are seldom touched. */
export function timeZoneWarning(found: readonly Dependent[]): string {
  const own = found.filter(({ setting }) => setting === 'time_zone');
  if (own.length === 0) return '';
  return `${OF_TIME_ZONE} ${namesOf(own)}; if a session has another time zone than the server, the replicas can get other values; phxsql doctor shows a way around it`;
}

const REMEDY =
  "Use a DATETIME column in the place of a TIMESTAMP, or on MySQL 9.7 write CAST(ts AT TIME ZONE '+00:00' AS DATETIME) for the column ts. " +
  "Write TIMESTAMP '1970-01-01 00:00:00' + INTERVAL n SECOND for FROM_UNIXTIME(n). These expressions change the stored values to those of UTC";

/** Returns the remedy for this warning, or null if the warning is about something else. */
export const timeZoneRemedy = (warning: string): string | null => (warning.startsWith(OF_TIME_ZONE) ? REMEDY : null);
