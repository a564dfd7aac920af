// The chaos target for MySQL Group Replication, with which PhxSQL is compared.

import { setTimeout as pause } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { reasonOf } from '../../base/errors.ts';
import {
  type ChaosTarget,
  type ClusterView,
  type Endpoint,
  type Means,
  NotNow,
  type PortKind,
  type ProcessKind,
  type Signal,
} from '../../chaos/run/target.ts';
import { DATABASE } from '../../chaos/workloads/workload.ts';
import type { Trio } from '../bench/hosts/host.ts';
import { startGroup } from '../bench/rigs/group-replication.ts';
import type { PeerMysqld } from '../bench/rigs/peer-mysqld.ts';
import { withTimeout } from '../support/workloads/writers.ts';
import { stepsIn } from './group-operator.ts';

const ACCOUNT = { user: 'chaos', password: 'chaos password' } as const;
/**
 * A member that has left the group admits only administrators, because group_replication_exit_state_action is
 * OFFLINE_MODE by default since 8.4.
 */
const OPERATOR = { user: 'operator', password: 'operator password' } as const;
const ANSWER_MS_MAX = 2_000;
const COMMAND_MS_MAX = 30_000;
const KEEP_MS = 500;

type Seen = Readonly<{
  state: string;
  role: string;
  executed: string;
  /** The number of members that this server sees as ONLINE or RECOVERING. */
  online: number;
  members: number;
  reachable: boolean;
  uuid: string;
  /** True if offline_mode keeps clients out. */
  closed: boolean;
}>;
const UNSEEN: Seen = {
  state: 'DOWN',
  role: '',
  executed: '',
  online: 0,
  members: 0,
  reachable: false,
  uuid: '',
  closed: false,
};

const serves = ({ state, closed }: Seen): boolean => state === 'ONLINE' && !closed;

/** A mysqld of the group, in a container or as a local process. */
export type Member = Pick<PeerMysqld, 'serverId' | 'host' | 'port' | 'query'> &
  Readonly<{
    /** Returns false if the server is not running. */
    signal: (signal: Signal) => Promise<boolean>;
    /** Starts the server if it has exited. */
    keep: () => Promise<void>;
  }>;

/** The three members, and the faults other than signals that can be injected. */
export type Members = Readonly<{ servers: readonly Member[]; means: Means; heal: () => Promise<void> }> &
  Pick<ChaosTarget, 'keepLogs'> &
  AsyncDisposable;

/**
 * Runs three mysqlds with Group Replication in single-primary mode and otherwise default settings. It acts as the init
 * system, which restarts an exited mysqld and its plugin. It also acts as the operator that the plugin needs once a
 * group has lost its majority: the member with the most transactions bootstraps the group again. The verdict reports
 * how often that happened.
 */
export class GroupTarget implements ChaosTarget, AsyncDisposable {
  readonly name: string;
  readonly credentials = ACCOUNT;
  readonly means: Means;
  #helped: readonly string[] = [];
  readonly #group: Members;
  readonly #say: (line: string) => void;
  #seen: readonly Seen[] = [];
  #epoch = 1;
  #primary: number | null = 1;
  #over = false;
  readonly #retention: Promise<unknown>;
  /** The time since which all members have been up without a primary. */
  #stuckSince: number | null = null;
  /** The active stops, such as `2 mysqld`. Two faults may have stopped a node's only process at once. */
  readonly #stopped = new Set<string>();

  private constructor(name: string, group: Members, say: (line: string) => void) {
    this.name = name;
    this.#group = group;
    this.#say = say;
    this.means = {
      // A member has only one process and one disk.
      lacks: ['binlogsvr', 'agent', 'proxy', 'monitor', 'supervisor', 'store'],
      signal: (node, kind, signal) => this.#signal(node, kind, signal),
      freeze: async (node) => {
        if (!(await this.#signal(node, 'node', 'SIGSTOP'))) throw new NotNow(`node ${node} does not run now`);
      },
      thaw: async (node) => void (await this.#signal(node, 'node', 'SIGCONT')),
      restartAll: async () => {
        await Promise.all(this.#group.servers.map(({ serverId }) => this.#signal(serverId, 'node', 'SIGKILL')));
      },
      switchover: () => this.#switchover(),
      ...group.means,
    };
    // These loops are independent, because a member that cannot join takes half a minute to report that.
    this.#retention = Promise.all([
      ...group.servers.map((server) => this.#repeat(`mysqld ${server.serverId}`, () => server.keep())),
      ...group.servers.map((server, i) => this.#repeat(`member ${server.serverId}`, () => this.#rejoin(server, i))),
      this.#repeat('operator', () => this.#operate()),
    ]);
  }

  /** Starts the members as processes on this machine. */
  static async start(say: (line: string) => void, hosts?: Trio): Promise<GroupTarget> {
    const { servers, rig } = await startGroup(hosts);
    const members = servers.map((server): Member => {
      const { serverId, host, port } = server;
      return {
        serverId,
        host,
        port,
        query: (...statements) => server.query(...statements),
        signal: async (signal) => {
          if (server.pid === 0) return false;
          server.kill(signal);
          return true;
        },
        keep: async () => {
          if (server.pid === 0) await server.start();
        },
      };
    });
    const means = {};
    return await GroupTarget.over(
      'group-replication',
      { servers: members, means, heal: async () => {}, [Symbol.asyncDispose]: () => rig.down() },
      say,
    );
  }

  static async over(name: string, group: Members, say: (line: string) => void): Promise<GroupTarget> {
    await group.servers[0]?.query(
      `CREATE USER ${ACCOUNT.user}@'%' IDENTIFIED BY '${ACCOUNT.password}'`,
      `GRANT ALL ON ${DATABASE}.* TO ${ACCOUNT.user}@'%'`,
      `CREATE USER ${OPERATOR.user}@'%' IDENTIFIED BY '${OPERATOR.password}'`,
      `GRANT SELECT ON performance_schema.* TO ${OPERATOR.user}@'%'`,
      `GRANT GROUP_REPLICATION_ADMIN, CONNECTION_ADMIN ON *.* TO ${OPERATOR.user}@'%'`,
    );
    // A restarted member must take no writes until it is the primary of a group.
    for (const server of group.servers) await server.query('SET PERSIST_ONLY super_read_only = ON');
    return new GroupTarget(name, group, say);
  }

  endpoints(kind: PortKind): readonly Endpoint[] {
    const all = this.#group.servers.map(({ serverId, host, port }): Endpoint => ({ node: serverId, kind, host, port }));
    if (kind === 'node') return all;
    if (kind === 'third') return [];
    return all.filter(({ node }) => (kind === 'rw') === (node === this.#primary));
  }

  async view(): Promise<ClusterView> {
    const { servers } = this.#group;
    this.#seen = await Promise.all(servers.map((server) => look(server).catch(() => UNSEEN)));
    const at = this.#seen.findIndex(
      ({ state, role, online, members }) => state === 'ONLINE' && role === 'PRIMARY' && online * 2 > members,
    );
    const primary = at < 0 ? null : servers[at]!.serverId;
    if (primary !== null && primary !== this.#primary) this.#epoch += 1;
    this.#primary = primary;
    return {
      master: primary,
      epoch: this.#epoch,
      nodes: servers.map(({ serverId: id }, i) => {
        const seen = this.#seen[i] ?? UNSEEN;
        const { state, executed } = seen;
        return { id, well: serves(seen), state, executed: executed === '' ? null : executed };
      }),
    };
  }

  helped(): readonly string[] {
    const helped = this.#helped;
    this.#helped = [];
    return helped;
  }

  async keepLogs(out: string): Promise<void> {
    await this.#group.keepLogs?.(out);
  }

  async heal(): Promise<void> {
    for (const each of [...this.#stopped]) {
      const [node, kind] = each.split(' ') as [string, ProcessKind];
      await this.#signal(Number(node), kind, 'SIGCONT');
    }
    await this.#group.heal();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over = true;
    // The group is removed even if healing fails.
    await Promise.allSettled([this.heal(), this.#retention]);
    await this.#group[Symbol.asyncDispose]();
  }

  async #signal(node: number, kind: ProcessKind, signal: Signal): Promise<boolean> {
    const stopped = (): readonly string[] => [...this.#stopped].filter((each) => each.startsWith(`${node} `));
    if (signal === 'SIGCONT') this.#stopped.delete(`${node} ${kind}`);
    if (signal === 'SIGCONT' && stopped().length > 0) return true;
    const server = this.#group.servers.find(({ serverId }) => serverId === node);
    if (!(await server?.signal(signal))) return false;
    if (signal === 'SIGSTOP') this.#stopped.add(`${node} ${kind}`);
    if (signal === 'SIGKILL') for (const each of stopped()) this.#stopped.delete(each);
    return true;
  }

  async #switchover(): Promise<string> {
    const { servers } = this.#group;
    const from = servers.find(({ serverId }) => serverId === this.#primary);
    const to = this.#seen.findIndex(({ state, role }) => state === 'ONLINE' && role === 'SECONDARY');
    if (from === undefined || to < 0) throw new NotNow('nobody to switch over to');
    await ask(from, 30_000, (connection) =>
      connection.query('SELECT group_replication_set_as_primary(?)', [this.#seen[to]!.uuid]),
    ).catch((error: unknown) => {
      throw new NotNow(`the group does not: ${reasonOf(error)}`);
    });
    return `${from.serverId} to ${servers[to]!.serverId}`;
  }

  /** Repeats `work` until the run ends. Failures are logged and retried. */
  async #repeat(who: string, work: () => Promise<void>): Promise<void> {
    while (!this.#over) {
      await work().catch((error: unknown) => this.#say(`${who}: ${reasonOf(error)}`));
      await pause(KEEP_MS);
    }
  }

  /** Makes a member that has left the group rejoin as soon as the group has a primary. */
  async #rejoin(server: Member, i: number): Promise<void> {
    if (this.#primary === null || serves(this.#seen[i] ?? UNSEEN)) return;
    const { state, closed } = await look(server).catch(() => UNSEEN);
    if (state === 'ONLINE' && closed) await command(server, 'SET GLOBAL offline_mode = OFF');
    if (state === 'ERROR') await command(server, 'STOP GROUP_REPLICATION');
    if (state === 'OFFLINE') await command(server, 'START GROUP_REPLICATION');
  }

  async #operate(): Promise<void> {
    const { master, nodes } = await this.view();
    const stuck = master === null && this.#stopped.size === 0 && this.#seen.every(({ reachable }) => reachable);
    this.#stuckSince = stuck ? (this.#stuckSince ?? performance.now()) : null;
    const states = nodes.map(({ state }) => state);
    if (this.#stuckSince === null || this.#over || !stepsIn(states, performance.now() - this.#stuckSince)) return;
    this.#stuckSince = null;
    await this.#bootstrap();
  }

  async #bootstrap(): Promise<void> {
    const { servers } = this.#group;
    await Promise.all(servers.map((server) => command(server, 'STOP GROUP_REPLICATION')));
    const executed = await Promise.all(servers.map(async (server) => (await look(server)).executed));
    let most = 0;
    for (const [i, server] of servers.entries()) {
      const [rows] = await ask(server, ANSWER_MS_MAX, (connection) =>
        connection.query('SELECT GTID_SUBSET(?, ?) AS less', [executed[most], executed[i]]),
      );
      if ((rows as { less: number }[])[0]?.less === 1) most = i;
    }
    const first = servers[most]!;
    await withTimeout(first.query('SET GLOBAL group_replication_bootstrap_group=ON'), COMMAND_MS_MAX);
    try {
      await withTimeout(first.query('START GROUP_REPLICATION'), COMMAND_MS_MAX);
    } finally {
      await command(first, 'SET GLOBAL group_replication_bootstrap_group=OFF');
    }
    const what = `node ${first.serverId} bootstrapped the group anew`;
    this.#helped = [...this.#helped, what];
    this.#say(`operator: ${what}`);
  }
}

async function ask<T>(server: Member, ms: number, work: (connection: Connection) => Promise<T>): Promise<T> {
  const connection = await withTimeout(
    createConnection({ host: server.host, port: server.port, ...OPERATOR, connectTimeout: ms }),
    ms,
  );
  connection.on('error', () => {});
  try {
    return await withTimeout(work(connection), ms);
  } finally {
    connection.destroy();
  }
}

async function command(server: Member, sql: string): Promise<void> {
  await withTimeout(server.query(sql), COMMAND_MS_MAX).catch(() => {});
}

async function look(server: Member): Promise<Seen> {
  const [rows] = await ask(server, ANSWER_MS_MAX, (connection) =>
    connection.query(`SELECT COALESCE(me.MEMBER_STATE, 'OFFLINE') AS state, COALESCE(me.MEMBER_ROLE, '') AS role, @@GLOBAL.gtid_executed AS executed,
      @@server_uuid AS uuid, @@offline_mode AS closed, (SELECT COUNT(*) FROM performance_schema.replication_group_members WHERE MEMBER_STATE IN ('ONLINE', 'RECOVERING')) AS online,
      (SELECT COUNT(*) FROM performance_schema.replication_group_members) AS members
      FROM (SELECT 1) AS one LEFT JOIN performance_schema.replication_group_members AS me ON me.MEMBER_ID = @@server_uuid`),
  );
  const [row] = rows as {
    state: string;
    role: string;
    executed: string;
    uuid: string;
    closed: number;
    online: number;
    members: number;
  }[];
  if (row === undefined) return UNSEEN;
  return {
    ...row,
    online: Number(row.online),
    members: Number(row.members),
    reachable: true,
    closed: row.closed === 1,
  };
}
