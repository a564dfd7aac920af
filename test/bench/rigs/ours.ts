import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { parse, stringify, type TomlTable } from 'smol-toml';
import { existingCluster, passwordFileOf } from '../../../cli/local/cluster-dir.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { MachineTarget } from '../../chaos/machine-target.ts';
import { BIN, kill, type TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { startCluster } from '../start-cluster.ts';
import { startOnHosts } from './cluster-on-hosts.ts';
import {
  ACCOUNT,
  ACCOUNT_STATEMENTS,
  CATCH_UP_MS_MAX,
  type Rig,
  type RigProcess,
  type RunningRig,
  type UpOptions,
} from './rig.ts';

const CATCH_UP_POLL_MS = 10;
const EXECUTED = 'SELECT @@GLOBAL.gtid_executed AS gtids';

/** PhxSQL as this checkout has it. Clients use the read-write port of the master's node. */
export const ours: Rig = {
  name: 'phxsql',
  title: 'PhxSQL',
  mayLose: 'nothing while a majority of the disks lives',
  up: (options) => startBuild(BIN, options),
};

/** Starts the build whose bin/phxsql.js is `program`. */
export async function startBuild(program: string, options: UpOptions): Promise<RunningRig> {
  const { hosts, env, settings } = options;
  if (hosts[0].namespace === null) {
    return startOurs({ program, startEnv: env, ...(settings === '' ? {} : { config: settings }) });
  }
  const { cluster, down } = await startOnHosts(program, options);
  return { ...(await rigOf(cluster)), down };
}

/** Returns the TOML text `settings` with the values of `more` added to its tables. */
export function withSettings(settings: string, more: Readonly<Record<string, TomlTable>>): string {
  const config = parse(settings);
  for (const [name, values] of Object.entries(more)) {
    config[name] = { ...(config[name] as TomlTable | undefined), ...values };
  }
  return stringify(config);
}

/** Starts a cluster on loopback, as `npx phxsql cluster start` makes it. */
export async function startOurs(
  options?: Parameters<typeof TestCluster.start>[0],
): Promise<RunningRig & Readonly<{ cluster: TestCluster }>> {
  const cluster = await startCluster(options);
  return { ...(await rigOf(cluster)), cluster };
}

export async function rigOf(cluster: TestCluster): Promise<RunningRig> {
  const { rw } = await cluster.master();
  const password = readFileSync(passwordFileOf(cluster.dir), 'utf8').trim();
  const root = await cluster.connect(rw, undefined, { user: 'root', password });
  await root.query(ACCOUNT_STATEMENTS.join('; ')).finally(() => root.destroy());
  return {
    ...(await masterPorts(cluster)),
    masterPorts: () => masterPorts(cluster),
    processes: async () => processesOf(await cluster.status()),
    catchUp: () => caughtUp(cluster),
    withReplicaStopped: (write) => withReplicaStopped(cluster, write),
    failing: { start: async () => new BorrowedTarget(cluster), port: 'rw' },
    down: () => cluster.destroy(),
  };
}

async function masterPorts(cluster: TestCluster): Promise<Pick<RunningRig, 'endpoint' | 'split'>> {
  const { nodes, master } = await cluster.healthy();
  const { rw, split } = nodes.find(({ id }) => id === master)!;
  return { endpoint: { ...rw, ...ACCOUNT }, ...(split === null ? {} : { split: { ...split, ...ACCOUNT } }) };
}

/** Does faults to a cluster that its rig takes down. */
class BorrowedTarget extends MachineTarget {
  protected override async destroyCluster(): Promise<void> {}
}

export function processesOf({ nodes, master }: ClusterStatus): readonly RigProcess[] {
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

/** How often a stopped replica is asked whether it runs again, which is how exactly its start is known. */
const START_POLL_MS = 2;

/** It asks only the mysqlds, because a status would count as processor time of our processes. */
async function caughtUp(cluster: TestCluster): Promise<number> {
  const servers = await Promise.all(existingCluster(cluster.dir).nodes.map(({ id }) => cluster.admin(id)));
  try {
    const answers = await Promise.all(servers.map((server) => server.query<RowDataPacket[]>(EXECUTED)));
    return await timeToExecute(servers, answers.map(([rows]) => rows[0]?.['gtids']).join(','));
  } finally {
    for (const server of servers) server.destroy();
  }
}

async function executedByMaster(cluster: TestCluster): Promise<string> {
  const { id } = await cluster.master();
  const [row] = await cluster.adminQuery<{ gtids: string }>(id, EXECUTED);
  return row?.gtids ?? '';
}

/** It polls, because a session that waits for a GTID would pause the batches of the next run. */
async function timeToExecute(replicas: readonly Connection[], gtids: string): Promise<number> {
  const began = performance.now();
  const hasAll = async (replica: Connection): Promise<boolean> => {
    const sql = `SELECT GTID_SUBSET('${gtids}', @@GLOBAL.gtid_executed) AS done`;
    return (await replica.query<(RowDataPacket & { done: number })[]>(sql))[0][0]?.done === 1;
  };
  await Promise.all(
    replicas.map((replica) =>
      eventually('a replica catches up', () => hasAll(replica), {
        limitMs: CATCH_UP_MS_MAX,
        everyMs: CATCH_UP_POLL_MS,
      }),
    ),
  );
  return Math.round(performance.now() - began);
}

/**
 * An agent starts a stopped replica again at once, so the replica is sent to a port that serves nothing instead. It is
 * stopped when the backlog is written, and its agent then attaches it to the log in the usual way.
 */
async function withReplicaStopped(cluster: TestCluster, write: () => Promise<void>): Promise<number> {
  const [first, second] = await cluster.replicas();
  if (first === undefined || second === undefined) throw new Error('The cluster has fewer than two replicas.');
  const [stopped, other] = await Promise.all([cluster.admin(first.id), cluster.admin(second.id)]);
  const nowhere = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  try {
    await once(nowhere, 'listening');
    const { port } = nowhere.address() as AddressInfo;
    // The agent must not see the moment in between. The applier keeps running, because MySQL would otherwise delete the
    // relay log, and the agent would attach the replica again.
    kill(first.pids.agent, 'SIGSTOP');
    await stopped
      .query(
        `STOP REPLICA IO_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_PORT = ${port};
         START REPLICA IO_THREAD USER = 'nobody' PASSWORD = ''`,
      )
      .finally(() => kill(first.pids.agent, 'SIGCONT'));
    await write();
    const gtids = await executedByMaster(cluster);
    await timeToExecute([other], gtids);
    if ((await sourcePortOf(stopped)) !== port) throw new Error('The replica did not stay away from the log.');
    await stopped.query('STOP REPLICA');
    const attached = async (): Promise<boolean> => ![port, null].includes(await sourcePortOf(stopped));
    await eventually('the replica runs again', attached, { limitMs: CATCH_UP_MS_MAX, everyMs: START_POLL_MS });
    return await timeToExecute([stopped], gtids);
  } finally {
    nowhere.close();
    for (const connection of [stopped, other]) connection.destroy();
  }
}

/** The port that a replica replicates from, or null while its applier is stopped. */
async function sourcePortOf(replica: Connection): Promise<number | null> {
  const [rows] = await replica.query<(RowDataPacket & { port: number })[]>(
    `SELECT PORT AS port FROM performance_schema.replication_connection_configuration
       JOIN performance_schema.replication_applier_status USING (CHANNEL_NAME) WHERE SERVICE_STATE = 'ON'`,
  );
  return rows[0]?.port ?? null;
}
