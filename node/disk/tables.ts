// Lists the largest tables, and drops or truncates one while the master refuses the writes of clients.

import { PhxError, reasonOf } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Query } from '../../mysqld/accounts/accounts.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import type { DropTableRequest, TableSize, View } from '../../proto/binlogsvr-types.ts';

const SYSTEM_SCHEMAS = ['mysql', 'sys', 'performance_schema', 'information_schema'];
/** New readers of the table wait while its DROP waits for a lock. */
const LOCK_WAIT_S = 5;
const ER_LOCK_WAIT_TIMEOUT = 1205;

/** The sizes in information_schema.TABLES can be a day old. Partitions count for their table. */
const LARGEST_SQL = `SELECT SUBSTRING_INDEX(NAME, '#p#', 1) AS path, SUM(FILE_SIZE) AS bytes
  FROM information_schema.INNODB_TABLESPACES
  WHERE SPACE_TYPE = 'Single' AND NAME NOT RLIKE '^(mysql|sys)/|/fts_0{4}|/#sql'
  GROUP BY path ORDER BY bytes DESC LIMIT 5`;

export async function largestTables(query: Query): Promise<readonly TableSize[]> {
  const shown = (name: string): string => (/^[\p{L}\d_$-]+$/u.test(name) ? name : quotedName(name));
  return (await query(LARGEST_SQL)).map(({ path, bytes }) => {
    const [schema = '', ...table] = String(path).split('/');
    return { name: `${shown(schema)}.${shown(table.join('/'))}`, bytes: Number(bytes) };
  });
}

/** The statement is logged and replicated like any other. @throws PhxError MEMBER_REFUSED if nothing was changed */
export async function dropTable(
  query: Query,
  { schema, table, truncate }: DropTableRequest,
  view: View,
): Promise<void> {
  const refusal = (why: string): PhxError => new PhxError('MEMBER_REFUSED', why);
  if (SYSTEM_SCHEMAS.includes(schema.toLowerCase())) throw refusal('It belongs to MySQL itself.');
  if (view.source) throw refusal('This cluster is a standby, so change the table on its source.');
  if (!view.agent?.servingWrites) throw refusal(`Node ${view.node} is no longer the master. Try again.`);
  await query(`SET SESSION lock_wait_timeout = ${LOCK_WAIT_S}`);
  try {
    await query(`${truncate ? 'TRUNCATE' : 'DROP'} TABLE ${quotedName(schema)}.${quotedName(table)}`);
  } catch (error) {
    if (sqlErrno(error) === null) throw error;
    if (sqlErrno(error) !== ER_LOCK_WAIT_TIMEOUT) throw refusal(`MySQL says: ${reasonOf(error)}`);
    throw refusal(
      'An open transaction uses it. Find that with `phxsql sessions`, end it with CALL mysql.phxsql_kill(ID), and try again.',
    );
  }
}
