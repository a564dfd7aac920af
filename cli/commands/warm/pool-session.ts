// A read-only session on a node's mysqld, from any host that has the cluster's secret.

import type { NodeAddress, Security } from '../../../base/topology.ts';
import { logIn } from '../../../compare/node-reader.ts';
import { sessionSql } from '../../../compare/session.ts';
import type { Query, Row } from '../../../mysqld/mysqld-admin.ts';

export type PoolSession = Disposable & Readonly<{ query: Query }>;

/** `query` returns the first result, and gives up after `timeoutMs`. */
export async function openPoolSession(node: NodeAddress, security: Security, timeoutMs: number): Promise<PoolSession> {
  using unlessReturned = new DisposableStack();
  const connection = unlessReturned.adopt(await logIn(node, { security, triesAdminPort: true }), (each) =>
    each.destroy(),
  );
  connection.on('error', () => {}); // The next query reports it.
  const query: Query = async (sql) => {
    const [result] = await connection.query({ sql, timeout: timeoutMs });
    if (!Array.isArray(result)) return [];
    return (Array.isArray(result[0]) ? result[0] : result) as Row[];
  };
  // Without a snapshot, a long scan does not hold up the purge.
  for (const sql of [...sessionSql(timeoutMs), "SET SESSION transaction_isolation = 'READ-UNCOMMITTED'"])
    await query(sql);
  return Object.assign(unlessReturned.move(), { query });
}
