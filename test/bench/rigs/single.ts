import { PeerMysqld } from './peer-mysqld.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, type Rig, type RunningRig } from './rig.ts';

/** One server, no replica. */
export const single: Rig = {
  name: 'single',
  title: 'single server',
  mayLose: 'nothing while its one disk lives; everything with it',
  up: async ({ env }): Promise<RunningRig> => {
    const server = await PeerMysqld.start(1, [], env);
    await server.query(...ACCOUNT_STATEMENTS);
    return {
      endpoint: { host: '127.0.0.1', port: server.port, ...ACCOUNT },
      processes: async () => [{ role: 'mysqld', pid: server.pid }],
      catchUp: async () => 0,
      down: () => server.remove(),
    };
  },
};
