import { PeerMysqld } from './peer-mysqld.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, type Rig, type RunningRig } from './rig.ts';

/** One server, no replica. */
export const single: Rig = {
  name: 'single',
  title: 'single server',
  mayLose: 'nothing while its one disk lives; everything with it',
  up: ({ env }) => startSingle([], env),
};

/** Our master's mysqld without the cluster: it writes a binlog, syncs no commit, and waits for nobody. */
export const singleUnsynced: Rig = {
  name: 'single-unsynced',
  title: 'unsynced single server',
  mayLose: 'its last commits in a power cut, and everything with its disk',
  up: ({ env }) => startSingle(['sync_binlog=0', 'innodb_flush_log_at_trx_commit=2'], env),
};

async function startSingle(settings: readonly string[], env: NodeJS.ProcessEnv): Promise<RunningRig> {
  const server = await PeerMysqld.start(1, settings, env);
  await server.query(...ACCOUNT_STATEMENTS);
  return {
    endpoint: { host: '127.0.0.1', port: server.port, ...ACCOUNT },
    processes: async () => [{ role: 'mysqld', pid: server.pid }],
    catchUp: async () => 0,
    down: () => server.remove(),
  };
}
