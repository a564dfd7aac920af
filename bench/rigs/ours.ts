import type { RowDataPacket } from 'mysql2/promise';
import { type Status, TestCluster } from '../../test/support/cluster.ts';
import { ACCOUNT, ACCOUNT_STATEMENTS, CATCH_UP_MS_MAX, type Rig, type RigProcess, type RunningRig } from './rig.ts';

/** As `npx phxsql cluster start` makes it, with every default; clients use the master's node's read-write port. */
export const ours: Rig = {
  name: 'phxsql',
  title: 'PhxSQL',
  mayLose: 'nothing while a majority of the disks lives',
  up: () => startOurs(),
};

export async function startOurs(
  options?: Parameters<typeof TestCluster.start>[0],
): Promise<RunningRig & Readonly<{ cluster: TestCluster }>> {
  const cluster = await TestCluster.start(options);
  const down = downAtInterrupt(cluster);
  const { rw } = await cluster.master();
  for (const statement of ACCOUNT_STATEMENTS) await cluster.sql(rw, statement);
  await cluster.healthy();
  return {
    cluster,
    endpoint: { ...rw, ...ACCOUNT },
    processes: async () => processesOf(await cluster.status()),
    catchUp: () => caughtUp(cluster),
    down,
  };
}

const started: (() => Promise<void>)[] = [];

/** A cluster runs in the background, where Ctrl-C does not reach it. The result destroys it, once. */
function downAtInterrupt(cluster: TestCluster): () => Promise<void> {
  let destroyed: Promise<void> | undefined;
  const down = (): Promise<void> => {
    destroyed ??= cluster.destroy();
    return destroyed;
  };
  if (started.push(down) === 1) {
    process.once('SIGINT', () => void Promise.allSettled(started.map((each) => each())).then(() => process.exit(130)));
  }
  return down;
}

export function processesOf({ nodes, master }: Status): readonly RigProcess[] {
  return nodes.flatMap(({ id, pids }) => {
    const side = id === master ? 'master' : 'replicas';
    const named: readonly (readonly [string, number | null])[] = [
      ['mysqld', pids.mysqld],
      ['binlogsvr', pids.binlogsvr],
      ['agent', pids.agent],
      ['supervisor', pids.supervisor],
      ['monitor', pids.monitor],
      ...pids.proxy.map((pid) => ['proxy', pid] as const),
    ];
    return named.flatMap(([role, pid]) => (pid === null ? [] : [{ role: `${role} ${side}`, pid }]));
  });
}

async function caughtUp(cluster: TestCluster): Promise<number> {
  const { nodes, master } = await cluster.status();
  if (master === null) throw new Error('there is no master');
  const [row] = await cluster.adminQuery<{ gtids: string }>(master, 'SELECT @@GLOBAL.gtid_executed AS gtids');
  const slaves = await Promise.all(nodes.filter(({ id }) => id !== master).map(({ id }) => cluster.admin(id)));
  const seconds = CATCH_UP_MS_MAX / 1000;
  try {
    const began = performance.now();
    await Promise.all(
      slaves.map(async (slave) => {
        const sql = `SELECT WAIT_FOR_EXECUTED_GTID_SET('${row?.gtids ?? ''}', ${seconds}) AS late`;
        const [rows] = await slave.query<(RowDataPacket & { late: number })[]>(sql);
        if (rows[0]?.late !== 0) throw new Error(`a slave has not caught up within ${seconds} s`);
      }),
    );
    return Math.round(performance.now() - began);
  } finally {
    for (const slave of slaves) slave.destroy();
  }
}
