/** A session on the master's MySQL as the agent's account, for account changes that root cannot make. */

import type { RowDataPacket } from 'mysql2/promise';
import { agentLogin } from '../../../base/accounts.ts';
import { nodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { requireKnown } from '../../status-source.ts';

const STATUS_MS = 5_000;
const STATEMENT_MS_MAX = 30_000;

export type MasterSession = Disposable & Readonly<{ query: Query; view: View }>;

/**
 * That account can log in through mysqld's socket only, so the master has to run on this machine. `action` is what
 * error messages say was being done.
 * @throws PhxError NO_MASTER, UNAVAILABLE
 */
export async function openMasterSession(cluster: ClusterClient, action: string): Promise<MasterSession> {
  const { source } = cluster;
  const { node, view } = await cluster.master(STATUS_MS, ({ replies }) => {
    requireKnown(replies);
    return new PhxError('NO_MASTER', `${action}: the cluster has no master`, { hint: 'phxsql status says why' });
  });
  if (!source.nodeDirs.has(nodeId(node.id))) {
    throw new PhxError('UNAVAILABLE', `${action}: the master is node ${node.id}, on ${node.rpc.host}`, {
      hint: 'run this command there, as the user that the node runs as',
    });
  }
  const failed = (error: unknown): never => {
    // The error itself is left out, because it holds the statement, which may hold a password.
    throw new PhxError('UNAVAILABLE', `${action}: ${reasonOf(error)}`, { hint: 'it is safe to run the command again' });
  };
  const login = { socketPath: view.agent?.mysqlSocket ?? '', ...agentLogin(source.security) };
  const connection = await cluster.unlessInterrupted(() => connectToMysql(login).catch(failed));
  return {
    view,
    query: async (sql) => {
      const [rows] = await connection.query<RowDataPacket[]>({ sql, timeout: STATEMENT_MS_MAX }).catch(failed);
      return Array.isArray(rows) ? rows : [];
    },
    [Symbol.dispose]: () => connection.destroy(),
  };
}
