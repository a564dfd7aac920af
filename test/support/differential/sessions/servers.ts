// Starts a cluster and a single server to compare it with, and lets the cluster's replicas lag and its master change.

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { connectionIdInGreeting } from '../../../../mysql/protocol/handshake.ts';
import type { NodeState } from '../../../../observe/status/status.ts';
import { Watermark } from '../../../../proxy/split/consistency/watermark.ts';
import { TestCluster } from '../../cluster.ts';
import { createConnection } from '../../mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../mysqld.ts';
import { eventually } from '../../wait.ts';
import type { Seat } from './seat.ts';

export type Answers = Readonly<{ port: string; stock: string }>;

/** A read waits for its replica even on a busy machine. After a timeout, the master would run all reads for a while. */
const REPLICA_READS = ['split.reads=replicas', 'split.slave_wait_ms=2000'];
/** A step that takes this long is probably waiting for a replica, so the lag ends. */
const LAG_MS = 150;
const DRAIN_SECONDS = 20;
const OFTEN = { everyMs: 5 };

const firstValue = async (connection: Connection, sql: string): Promise<string> =>
  String(Object.values((await connection.query<RowDataPacket[]>(sql))[0][0] ?? {})[0]);

async function sumOf(servers: readonly Connection[], sql: string): Promise<number> {
  const counts = await Promise.all(servers.map((server) => firstValue(server, sql)));
  return counts.reduce((sum, count) => sum + Number(count), 0);
}

async function nextConnectionId(socketPath: string): Promise<number> {
  const socket = connect(socketPath);
  const [greeting] = await once(socket, 'data');
  socket.destroy();
  return connectionIdInGreeting(greeting)!;
}

export class ComparedServers implements AsyncDisposable {
  readonly cluster: TestCluster;
  readonly stock: TestMysqld;
  nodes: readonly NodeState[] = [];
  master!: NodeState;
  /** Root's session on the read-write port. */
  root!: Connection;
  stockRoot!: Connection;
  /** A reader has damaged a replica, so later scenarios would get the blame, or wait for it for ever. */
  isDamaged = false;
  readonly #agents = new Map<number, Connection>();
  #lags = false;

  private constructor(cluster: TestCluster, stock: TestMysqld) {
    this.cluster = cluster;
    this.stock = stock;
  }

  static async start(): Promise<ComparedServers> {
    const [cluster, stock] = await Promise.all([
      TestCluster.start({ longLease: true, defaultCheck: true }),
      startTestMysqld({
        name: 'stock',
        cnfOverrides: ['disabled_storage_engines=""', 'enforce_gtid_consistency=OFF', 'gtid_mode=OFF', 'sync_binlog=0'],
      }),
    ]);
    const servers = new ComparedServers(cluster, stock);
    await servers.#findMaster();

    servers.stockRoot = await createConnection(stock.connectionOptions());
    await servers.stockRoot.query(
      `SET GLOBAL rpl_semi_sync_source_enabled = OFF, super_read_only = OFF, read_only = OFF, offline_mode = OFF,
         sql_mode = ?, partial_revokes = ${await firstValue(servers.root, 'SELECT @@partial_revokes')}`,
      [await firstValue(servers.root, 'SELECT @@GLOBAL.sql_mode')],
    );
    await servers.root.query('CREATE DATABASE lagging; CREATE TABLE lagging.gate (id SERIAL)');
    return servers;
  }

  async #findMaster(): Promise<void> {
    const { nodes, master } = await this.cluster.healthy();
    this.nodes = nodes;
    this.master = nodes.find(({ id }) => id === master)!;
    this.root?.destroy();
    this.root = await this.cluster.connect(this.master.rw);
    this.root.on('error', () => {}); // A switchover closes it.
    await this.root.query('SET lock_wait_timeout = 5');
    for (const { id } of nodes) {
      this.#agents.get(id)?.destroy();
      this.#agents.set(
        id,
        (await this.cluster.admin(id)).on('error', () => {}),
      );
    }
  }

  async turnReplicaReadsOn(): Promise<void> {
    await this.cluster.cli(['config', 'set', ...REPLICA_READS]);
    await this.#findMaster();
  }

  portOf({ node, port }: Seat): number {
    return this.nodes.find(({ id }) => id === node)![port]!.port;
  }

  async onEachNode(sql: string): Promise<void> {
    await Promise.all([...this.#agents.values()].map((agent) => agent.query(sql)));
  }

  get #replicas(): Connection[] {
    return [...this.#agents].flatMap(([id, agent]) => (id === this.master.id ? [] : [agent]));
  }

  /** Stops the replicas at the next transaction. The agent does not kill the sessions of its own account. */
  async lag(): Promise<void> {
    if (this.#lags) return;
    this.#lags = true;
    for (const replica of this.#replicas) await replica.query('LOCK TABLES lagging.gate READ');
    await this.root.query('INSERT INTO lagging.gate VALUES ()');
  }

  async endLag(): Promise<void> {
    if (!this.#lags) return;
    this.#lags = false;
    await Promise.all(this.#replicas.map((replica) => replica.query('UNLOCK TABLES')));
  }

  withBriefLag<T>(step: Promise<T>): Promise<T> {
    const timer = setTimeout(() => void this.endLag(), LAG_MS);
    return step.finally(() => clearTimeout(timer));
  }

  async untilApplied(): Promise<void> {
    await this.endLag();
    // A replica lists the earlier GTIDs of a batch only after a while.
    const last = Watermark.of(await firstValue(this.root, 'SELECT @@GLOBAL.gtid_executed')).beyond(Watermark.NONE);
    for (const replica of this.#replicas) await replica.query('DO WAIT_FOR_EXECUTED_GTID_SET(?)', [last]);
  }

  /** After a lag beyond the limit, the master serves new readers until their node hears that a replica has caught up. */
  async untilReplicasServeReaders(): Promise<void> {
    await this.untilApplied();
    for (const { id, ro } of this.nodes) {
      await eventually(`a replica serves the readers of node ${id}`, async () => {
        const reader = await this.cluster.connect(ro);
        return (await firstValue(reader, 'SELECT @@GLOBAL.super_read_only').finally(() => reader.destroy())) === '1';
      });
    }
  }

  /** Waits until `count` statements with these words wait for a lock, or until there is an answer. */
  async untilWaiting(side: 'cluster' | 'stock', words: string, answer: Promise<unknown>, count = 1): Promise<void> {
    const sql = `SELECT COUNT(*) FROM information_schema.processlist
      WHERE STATE IN ('User lock', 'Waiting for table metadata lock') AND LOCATE('${words}', INFO)`;
    const servers = side === 'stock' ? [this.stockRoot] : [...this.#agents.values()];
    let isAnswered = false;
    void Promise.allSettled([answer]).then(() => (isAnswered = true));
    await eventually('the statements wait', async () => isAnswered || (await sumOf(servers, sql)) >= count, OFTEN);
  }

  /** Makes the replicas give their next connections the same ids, as those of equally busy replicas often are. */
  async levelConnectionIds(): Promise<void> {
    const replicas = this.nodes.filter(({ id }) => id !== this.master.id);
    const sockets = await Promise.all(replicas.map(({ id }) => this.cluster.socketOf(id)));
    const ids = await Promise.all(sockets.map(nextConnectionId));
    while (ids[0] !== ids[1]) {
      const lower = Number(ids[1]! < ids[0]!);
      ids[lower] = await nextConnectionId(sockets[lower]!);
    }
  }

  /** Says how a replica has restarted or differs from the master, in its own state or in the result of `sql`. */
  async damage(sql: string): Promise<string | null> {
    const stateOf = async (server: Connection): Promise<string> =>
      JSON.stringify((await server.query(`${sql}; XA RECOVER; SELECT @@GLOBAL.net_retry_count`))[0]);
    const master = this.#agents.get(this.master.id)!;
    try {
      await this.untilApplied();
      const expected = await stateOf(master);
      for (const replica of this.#replicas) {
        const executed = await firstValue(replica, 'SELECT @@GLOBAL.gtid_executed');
        const own = await firstValue(master, `SELECT GTID_SUBTRACT('${executed}', @@GLOBAL.gtid_executed)`);
        if (own !== '') return `a replica has a transaction of its own, ${own}`;
        const state = await stateOf(replica);
        if (state !== expected) return `a replica has ${state}, and the master ${expected}`;
      }
      return null;
    } catch (error) {
      if ((error as { fatal?: boolean }).fatal) return `a replica has restarted (${error})`;
      throw error;
    }
  }

  /** KILL returns before its victim has released its locks. */
  async untilKilledAreGone(): Promise<void> {
    const sql = "SELECT COUNT(*) FROM information_schema.processlist WHERE COMMAND = 'Killed'";
    for (const server of [this.#agents.get(this.master.id)!, this.stockRoot])
      await eventually('killed sessions end', async () => (await firstValue(server, sql)) === '0', OFTEN);
  }

  /** Counts the plain reads of the scenarios that the present replicas have run. */
  async readsOnReplicas(): Promise<number> {
    const sql = `SELECT COALESCE(SUM(COUNT_STAR), 0) FROM performance_schema.events_statements_summary_by_digest
      WHERE DIGEST_TEXT = 'SELECT * FROM \`t\`'`;
    return await sumOf(this.#replicas, sql);
  }

  /** Runs `inDrain` once the idle sessions of all nodes have left the master. */
  async switchOver(inDrain: () => Promise<unknown>): Promise<void> {
    using stack = new DisposableStack();
    const ids: string[] = [];
    for (const { split } of this.nodes) {
      const idle = stack.adopt(await this.cluster.connect(split!), (each) => each.destroy());
      ids.push(await firstValue(idle, 'SELECT CONNECTION_ID()'));
    }
    const left = `SELECT COUNT(*) FROM information_schema.processlist WHERE ID IN (${ids})`;
    const old = this.#agents.get(this.master.id)!;
    await Promise.all([
      this.cluster.cli(['switchover', '--drain', String(DRAIN_SECONDS), '--timeout', '60', '--yes']),
      eventually('the drain begins', async () => (await firstValue(old, left)) === '0', { everyMs: 20 }).then(inDrain),
    ]);
    await this.#findMaster();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of [this.root, this.stockRoot, ...this.#agents.values()]) connection.destroy();
    await Promise.all([this.cluster.destroy(), this.stock[Symbol.asyncDispose]()]);
  }
}
