// Lists the largest tables, and drops or truncates some while the master refuses the writes of clients.

import { PhxError, reasonOf } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { tableIn } from '../../mysqld/objects/tablespace-name.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { DropTablesRequest, TableSize, View } from '../../proto/binlogsvr-types.ts';

type Table = DropTablesRequest['tables'][number];

const SYSTEM_SCHEMAS = ['mysql', 'sys', 'performance_schema', 'information_schema'];
/** New readers of the table wait while its DROP waits for a lock. */
const LOCK_WAIT_S = 5;
const ER_LOCK_WAIT_TIMEOUT = 1205;

/** The sizes in information_schema.TABLES can be a day old. Partitions count for their table. */
const LARGEST_SQL = `SELECT MIN(NAME) AS tablespace, SUM(FILE_SIZE) AS bytes
  FROM information_schema.INNODB_TABLESPACES
  WHERE SPACE_TYPE = 'Single' AND NAME NOT RLIKE '^(mysql|sys)/|/fts_0{4}|/#sql'
  GROUP BY SUBSTRING_INDEX(NAME, '#p#', 1) ORDER BY bytes DESC LIMIT 5`;

export async function largestTables(query: Query): Promise<readonly TableSize[]> {
  const shown = (name: string): string => (/^[\p{L}\d_$-]+$/u.test(name) ? name : quotedName(name));
  const tables: TableSize[] = [];
  for (const { tablespace, bytes } of await query(LARGEST_SQL)) {
    const table = await tableIn(String(tablespace), query);
    if (table !== null) tables.push({ name: `${shown(table.schema)}.${shown(table.name)}`, bytes: Number(bytes) });
  }
  return tables;
}

const refusal = (why: string): PhxError => new PhxError('MEMBER_REFUSED', why);
const quoted = ({ schema, table }: Table): string => `${quotedName(schema)}.${quotedName(table)}`;

/** The statements are logged and replicated like any others. @throws PhxError MEMBER_REFUSED if nothing was changed */
export async function dropTables(query: Query, { tables, truncate }: DropTablesRequest, view: View): Promise<void> {
  const own = tables.find(({ schema }) => SYSTEM_SCHEMAS.includes(schema.toLowerCase()));
  if (own !== undefined) throw refusal(`${quoted(own)} belongs to MySQL itself.`);
  if (view.source) throw refusal('This cluster is a standby, so change the table on its source.');
  if (!view.agent?.servingWrites) throw refusal(`Node ${view.node} is no longer the master. Try again.`);
  await query(`SET SESSION lock_wait_timeout = ${LOCK_WAIT_S}`);
  const names = tables.map(quoted);
  // One DROP drops all tables or none. A TRUNCATE takes only one, so whatever could stop a later one is checked first.
  await query(truncate ? `LOCK TABLES ${names.join(' WRITE, ')} WRITE` : `DROP TABLE ${names.join(', ')}`).catch(
    refuse,
  );
  if (!truncate) return;
  await requireTruncatable(query, tables).catch(refuse);
  await query('SET SESSION foreign_key_checks = 0');
  for (const name of names) await query(`TRUNCATE TABLE ${name}`);
}

async function requireTruncatable(query: Query, tables: readonly Table[]): Promise<void> {
  const list = tables.map(({ schema, table }) => `(${sqlText(schema)}, ${sqlText(table)})`).join(', ');
  const [view] = await query(
    `SELECT TABLE_NAME AS name FROM information_schema.VIEWS WHERE (TABLE_SCHEMA, TABLE_NAME) IN (${list})`,
  );
  if (view !== undefined) throw refusal(`${view['name']} is a view.`);
  const children = await query(`SELECT DISTINCT CONCAT(CONSTRAINT_SCHEMA, '.', TABLE_NAME) AS name
    FROM information_schema.REFERENTIAL_CONSTRAINTS
    WHERE (UNIQUE_CONSTRAINT_SCHEMA, REFERENCED_TABLE_NAME) IN (${list}) AND (CONSTRAINT_SCHEMA, TABLE_NAME) NOT IN (${list})`);
  if (children.length === 0) return;
  const names = children.map(({ name }) => name).join(', ');
  throw refusal(
    `These tables refer to those rows by a foreign key: ${names}. If you can give up their rows too, name them in the same command.`,
  );
}

function refuse(error: unknown): never {
  if (sqlErrno(error) === null) throw error;
  if (sqlErrno(error) !== ER_LOCK_WAIT_TIMEOUT) throw refusal(`MySQL says: ${reasonOf(error)}`);
  throw refusal(
    'An open transaction uses a table. Find that with `phxsql sessions`, end it with CALL mysql.phxsql_kill(ID), and try again.',
  );
}
