// Lets binlogsvr ask the node's own mysqld about its tables and sessions.

import type { QueryResult } from '../../mysql/protocol/result-reader.ts';
import type { ConnectSource } from '../../sync/source-connection.ts';

const LOGIN_MS_MAX = 5_000;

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
