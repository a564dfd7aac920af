import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, type TestCluster } from '../cluster.ts';
import { eventually } from '../wait.ts';

/** Lets waiting commits through: at once if mysqld has standing acks, or else at its shutdown (SCHEDULES.md 9.6). */
export const WAIT_FOR_ONE_ACK = 'SET GLOBAL rpl_semi_sync_source_wait_for_replica_count = 1';

/**
 * Makes the MySQL of `node` commit a row to data.t that is not in the log. The row is written with super_read_only off,
 * and a clean SHUTDOWN commits it. `unseen` runs before the agent can notice.
 */
export async function diverge(
  cluster: TestCluster,
  node: NodeState,
  row: number,
  unseen = (): void => {},
): Promise<void> {
  const [writer, stopper] = [await cluster.admin(node.id), await cluster.admin(node.id)];
  for (const each of [writer, stopper]) each.on('error', () => {});
  // Pause the agent, which would otherwise intervene first.
  kill(node.pids.agent, 'SIGSTOP');
  try {
    await writer.query('SET GLOBAL super_read_only = OFF');
    writer.query("INSERT INTO data.t VALUES (?, 'nobody agreed')", [row]).catch(() => {});
    await eventually('it waits for its ack', async () => {
      const [rows] = await stopper.query(
        "SELECT 1 FROM performance_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%' AND info LIKE 'INSERT%'",
      );
      return (rows as unknown[]).length > 0;
    });
    await stopper.query(WAIT_FOR_ONE_ACK);
    stopper.query('SHUTDOWN').catch(() => {});
    await eventually('mysqld ended', () => !existsSync(`/proc/${node.pids.mysqld}/cmdline`));
    unseen();
  } finally {
    kill(node.pids.agent, 'SIGCONT');
    writer.destroy();
    stopper.destroy();
  }
}

/**
 * Returns the donor of each clone that the node has begun. The status shows a small clone too briefly to be polled for,
 * so this reads the agent's log.
 */
export function donorsOf(cluster: TestCluster, id: number): readonly number[] {
  const log = readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8');
  return [...log.matchAll(/"donor":(\d+),.*"msg":"cloning"/g)].map(([, donor]) => Number(donor));
}
