// Reads the clients' sessions from the node's own mysqld, for `phxsql sessions`.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { RESULT_ROWS_MAX } from '../../mysql/protocol/result-reader.ts';
import { withoutStrings } from '../../mysql/sql/without-strings.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { MysqlSession } from '../../proto/binlogsvr-types.ts';
import type { AskMysqld } from './own-mysqld.ts';

const OURS = Object.values(INTERNAL_ACCOUNTS).map(sqlText).join(', ');

/** This overrides a global sql_select_limit. */
const ALL_ROWS = `LIMIT ${RESULT_ROWS_MAX}`;

/** It takes no lock that a client could hold. MySQL's own threads have no connection type. */
const SESSIONS_SQL = `SELECT THREAD_ID, PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_DB,
    PROCESSLIST_COMMAND, PROCESSLIST_STATE, PROCESSLIST_TIME, PROCESSLIST_INFO
  FROM performance_schema.threads WHERE CONNECTION_TYPE IS NOT NULL AND PROCESSLIST_USER NOT IN (${OURS}) ${ALL_ROWS}`;

/**
 * Unlike INNODB_TRX, this also shows a transaction that has only begun. It is not joined in SQL, because
 * performance_schema scans all threads for each lookup.
 */
const TRANSACTIONS_SQL = `SELECT THREAD_ID, TIMER_WAIT DIV 1000000000
  FROM performance_schema.events_transactions_current WHERE STATE = 'ACTIVE' ${ALL_ROWS}`;

/** No string of a statement leaves the node. */
export async function readProcessList(ask: AskMysqld): Promise<readonly MysqlSession[]> {
  const [rows, transactions] = await Promise.all([ask(SESSIONS_SQL), ask(TRANSACTIONS_SQL)]);
  const ages = new Map(transactions.map(([thread, ms]) => [thread, Number(ms)]));
  return rows.map(([thread, id, user, host, database, command, state, seconds, statement]) => ({
    connectionId: Number(id),
    user: user ?? '',
    host: host ?? '',
    database: database ?? '',
    command: command ?? '',
    state: state ?? '',
    seconds: Number(seconds),
    statement: command === 'Sleep' ? '' : withoutStrings(statement ?? ''),
    transactionMs: ages.get(thread) ?? -1,
  }));
}
