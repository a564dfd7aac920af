/** A session on the master's MySQL as the agent's account, for account changes that root cannot make. */

import type { RowDataPacket } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { nodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import type { Query } from '../../../mysqld/accounts/accounts.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import type { View } from '../../../proto/binlogsvr-types.ts';
import { requireKnown } from '../../status-source.ts';

const STATUS_MS = 5_000;
const STATEMENT_MS_MAX = 30_000;

export type MasterSession = Disposable & Readonly<{ query: Query; view: View }>;

/**
 * That account can log in through mysqld's socket only, so the master has to run on this machine. `action` is what
 * error messages say was being done.
 * @throws PhxError NO_MASTER, UNAVAILABLE
 */
export async function openMasterSession(source: StatusSource, action: string): Promise<MasterSession> {
  const collector = new StatusCollector(source, systemClock);
  const { nodes, replies } = await collector.ask(STATUS_MS).finally(() => collector.close());
  const view = [...replies.values()]
    .flatMap((reply) => ('status' in reply ? [reply.status.view] : []))
    .sort((a, b) => b.epoch - a.epoch) // A former master that hangs may not know of its successor.
    .find(({ open, master, node, agent }) => open && master === node && agent?.servingWrites === true);
  if (view === undefined) {
    requireKnown(replies);
    throw new PhxError('NO_MASTER', `${action}: the cluster has no master`, { hint: 'phxsql status says why' });
  }
  if (!source.nodeDirs.has(nodeId(view.node))) {
    const host = nodes.find(({ id }) => id === view.node)?.host;
    throw new PhxError('UNAVAILABLE', `${action}: the master is node ${view.node}, on ${host}`, {
      hint: 'run this command there, as the user that the node runs as',
    });
  }
  const failed = (error: unknown): never => {
    // The error itself is left out, because it holds the statement, which may hold a password.
    throw new PhxError('UNAVAILABLE', `${action}: ${reasonOf(error)}`, { hint: 'it is safe to run the command again' });
  };
  const connection = await connectToMysql({
    socketPath: view.agent?.mysqlSocket ?? '',
    user: INTERNAL_ACCOUNTS.agent,
    password: internalPassword(source.security.clusterSecret, 'agent'),
  }).catch(failed);
  return {
    view,
    query: async (sql) => {
      const [rows] = await connection.query<RowDataPacket[]>({ sql, timeout: STATEMENT_MS_MAX }).catch(failed);
      return Array.isArray(rows) ? rows : [];
    },
    [Symbol.dispose]: () => connection.destroy(),
  };
}
