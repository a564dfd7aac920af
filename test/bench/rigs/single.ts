import { PeerMysqld, type RunningPeers } from './peer-mysqld.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, type Rig, type UpOptions } from './rig.ts';

/** One server, no replica. */
export const single: Rig = {
  name: 'single',
  title: 'single server',
  mayLose: 'nothing while its one disk lives; everything with it',
  up: startSingle,
};

export async function startSingle({ env, hosts }: UpOptions): Promise<RunningPeers> {
  const server = await PeerMysqld.start(1, [], env, hosts[0]);
  await server.query(...ACCOUNT_STATEMENTS);
  return {
    servers: [server],
    endpoint: { host: server.host, port: server.port, ...ACCOUNT },
    processes: async () => [{ role: 'mysqld', pid: server.pid }],
    catchUp: async () => 0,
    down: () => server.remove(),
  };
}
