// Lets binlogsvr ask the node's own mysqld about its tables and sessions.

import { PhxError } from '../../base/errors.ts';
import type { QueryResult } from '../../mysql/protocol/result-reader.ts';
import type { ConnectSource, SourceConnection } from '../../sync/source-connection.ts';

const LOGIN_MS_MAX = 5_000;
/** A busy mysqld takes over a second to list thousands of sessions. */
const ANSWER_MS_MAX = 3_000;
const KEEP_MS = 5_000;
/** The session must not inherit the application's defaults. */
const OWN_SETTINGS = "SET SESSION autocommit = 1, sql_mode = '', sql_select_limit = 1000000, sql_big_selects = 1";

export type AskMysqld = (sql: string) => Promise<Extract<QueryResult, { kind: 'rows' }>['rows']>;

/** Questions are rare, so each one gets a connection of its own. */
export function askOwnMysqld(connect: ConnectSource, socketPath: string): AskMysqld {
  return async (sql) => {
    const connection = await connect(socketPath, AbortSignal.timeout(LOGIN_MS_MAX));
    try {
      const result = (await connection.query(sql)) as QueryResult;
      return result.kind === 'rows' ? result.rows : [];
    } finally {
      connection.destroy();
    }
  };
}

/** Keeps the connection for a while, for questions that come in bursts. The caller asks only one at a time. */
export function askOwnMysqldOften(connect: ConnectSource, socketPath: string): AskMysqld {
  let connection: SourceConnection | null = null;
  let timer: NodeJS.Timeout | undefined;
  const closeAfter = (ms: number): void => {
    clearTimeout(timer);
    timer = setTimeout(() => connection?.destroy(new PhxError('TIMEOUT', `no answer within ${ms} ms`)), ms).unref();
  };
  return async (sql) => {
    try {
      if (connection?.alive !== true) {
        connection = await connect(socketPath, AbortSignal.timeout(ANSWER_MS_MAX));
        closeAfter(ANSWER_MS_MAX);
        await connection.query(OWN_SETTINGS);
      }
      closeAfter(ANSWER_MS_MAX);
      const result = (await connection.query(sql)) as QueryResult;
      return result.kind === 'rows' ? result.rows : [];
    } finally {
      closeAfter(KEEP_MS);
    }
  };
}
