// Tells binlogsvr who the clients of the node's mysqld are, for the drain of a switchover.

import { type NodeAddress, rpcAddress } from '../../base/topology.ts';
import type { Clients } from '../../binlogsvr/drain/drainer.ts';
import type { LiveConfig } from '../../config/live-config.ts';
import { MysqldSessions } from '../../mysql/mysqld-sessions.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { MemberStatus } from '../../proto/binlogsvr-types.ts';
import { nodesOf } from '../../proto/member-nodes.ts';
import type { ConnectSource } from '../../sync/source-connection.ts';
import { askOwnMysqldOften } from './own-mysqld.ts';

/** Writes wait meanwhile. The clients of a node that takes longer are named with the address of its proxy. */
const ADDRESSES_MS_MAX = 1000;

export function mysqldClients(
  live: LiveConfig,
  connect: ConnectSource,
  members: () => readonly MemberStatus[],
): Clients {
  const { node: self, local, security, dataDir } = live.now;
  const sessions = new MysqldSessions(askOwnMysqldOften(connect, nodePaths(dataDir).socket));
  const addressesAt = async ({ id, host, rpc }: NodeAddress): Promise<(readonly [number, string])[]> => {
    await using client = createBinlogsvrClient(rpcAddress({ host: id === self ? local : host, rpc }), security, id);
    const reply = await client.proxySessions({}, ADDRESSES_MS_MAX);
    return reply.sessions.filter(({ server }) => server === self).map((each) => [each.connectionId, each.client]);
  };
  return {
    drainMs: () => live.now.proxy.drainMs,
    sessions: () => sessions.list(),
    count: () => sessions.count(),
    rowsChanged: () => sessions.rowsChanged(),
    statesOf: (ids) => sessions.statesOf(ids),
    addresses: async (nodes) => {
      const asked = nodesOf(members(), live.now.nodes).filter(({ id }) => nodes.includes(id));
      return new Map((await Promise.all(asked.map((node) => addressesAt(node).catch(() => [])))).flat());
    },
  };
}
