// Changes the data of one node behind the cluster's back.

import { kill, type TestCluster } from '../cluster.ts';

export const UNCOUNTED =
  "UPDATE performance_schema.threads SET INSTRUMENTED = 'NO' WHERE PROCESSLIST_ID = CONNECTION_ID()";

/**
 * Writes past the log without a trace, as a defect of replication would. performance_schema does not count the session's
 * statements. The agent is paused meanwhile, because it would notice that super_read_only is off.
 */
export async function writeUnlogged(cluster: TestCluster, node: number, ...statements: string[]): Promise<void> {
  const { nodes, master } = await cluster.status();
  const agent = nodes.find(({ id }) => id === node)?.pids.agent ?? null;
  const changes = statements.join('; ');
  const connection = await cluster.admin(node);
  try {
    await connection.query(UNCOUNTED);
    await connection.query('SET SESSION sql_log_bin = 0');
    if (master === node) {
      await connection.query(changes);
      return;
    }
    kill(agent, 'SIGSTOP');
    await connection.query(`SET GLOBAL super_read_only = 0; ${changes}; SET GLOBAL super_read_only = 1`);
  } finally {
    kill(agent, 'SIGCONT');
    connection.destroy();
  }
}
