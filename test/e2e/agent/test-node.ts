import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { startAgent } from '../../../agent/agent.ts';
import { LocalMysqld } from '../../../agent/host/local-mysqld.ts';
import type { Agent } from '../../../agent/shared/context.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { nodeId } from '../../../base/brands.ts';
import { levelOf } from '../../../base/journal.ts';
import { type Logger, silentLogger } from '../../../base/ports.ts';
import { Prng } from '../../../base/prng.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import { type DumpServer, startDumpServer } from '../../../binlogsvr/dump/dump-server.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { BinlogFileScanner } from '../../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type NodePaths, nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { nodeLogs } from '../../support/evidence/node-logs.ts';
import { snapshots } from '../../support/evidence/snapshots.ts';
import { QUIET_HOST } from '../../support/fakes/agent-defaults.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { freePort, REDO_LOG, testMysqlInstall } from '../../support/mysqld.ts';
import { type CutReport, type PowerCut, PowerCutDisk } from '../../support/power-cut/disk.ts';
import { isFrozen } from '../../support/process-stat.ts';
import { eventually } from '../../support/wait.ts';
import { FakeBinlogsvr } from './fake-binlogsvr.ts';
import { LocalHost } from './local-host.ts';
import type { MortalLife } from './mortal-life.ts';

export const SECRET = 'a secret of tests';
const AGENT_LOGIN = { user: INTERNAL_ACCOUNTS.agent, password: internalPassword(SECRET, 'agent') };
export const ROOT_PASSWORD = "it's a \\ password";

/** The disk that loses its power cannot see native AIO. */
const NO_NATIVE_AIO = { innodb_use_native_aio: false };

const CUT_OFF = ['EPIPE', 'ECONNRESET', 'PROTOCOL_CONNECTION_LOST'];

export type LogLine = Readonly<{ level: string; message: string; fields: Readonly<Record<string, unknown>> }>;

/** One node with a real mysqld, the agent under test, and a fake rest of the cluster. */
export class TestNode implements AsyncDisposable {
  readonly dir = mkdtempSync(join(tmpdir(), 'phx-agent-'));
  readonly store: FakeBinlogsvr;
  readonly host = new LocalHost();
  readonly lines: LogLine[] = [];
  readonly paths: NodePaths = nodePaths(this.dir);
  readonly address: NodeAddress;
  /** The setting `sync_master` of the agents that are started from now on. */
  syncMaster = false;
  readonly #dump: DumpServer;
  #disk: PowerCutDisk | null = null;
  #agent: Agent | null = null;
  #hangUp: () => void = () => {};
  readonly #connections: Connection[] = [];

  private constructor(address: NodeAddress, server: DumpServer, store: FakeBinlogsvr) {
    this.store = store;
    this.address = address;
    this.#dump = server;
    nodeLogs.watch(this.dir);
    snapshots.watch(this.dir, { login: () => AGENT_LOGIN });
    writeFileSync(join(this.dir, 'root.password'), `${ROOT_PASSWORD}\n`);
  }

  static async start({ syncMaster = false, losesPower = false } = {}): Promise<TestNode> {
    const [dump, mysql] = [await freePort(), await freePort()];
    const address = { id: nodeId(1), host: '127.0.0.1', rw: 1, ro: 2, dump, rpc: 3, mysql, http: 4 };
    const store = new FakeBinlogsvr(1, SECRET);
    const server = await startDumpServer({
      host: '127.0.0.1',
      port: dump,
      serverId: 999_001,
      serverUuid: '00000000-0000-0000-0000-0000000000bb',
      ownServerId: 1001,
      serverVersion: testMysqlInstall().version,
      account: { user: INTERNAL_ACCOUNTS.replica, password: internalPassword(SECRET, 'replica') },
      source: store.log,
      clock: systemClock,
      log: silentLogger,
    });
    const node = new TestNode(address, server, store);
    node.syncMaster = syncMaster;
    if (losesPower) {
      node.#disk = new PowerCutDisk(node.dir);
      node.host.env = node.#disk.env;
    }
    await node.startAgent();
    return node;
  }

  /** `life` decides at which step the agent dies. */
  async startAgent(life?: MortalLife): Promise<void> {
    const record =
      (level: string) =>
      (message: string, fields: Readonly<Record<string, unknown>> = {}): void => {
        this.lines.push({ level, message, fields });
        if (process.env['PHXSQL_TEST_VERBOSE'])
          console.log(Math.round(performance.now()), level, message, JSON.stringify(fields));
      };
    const log: Logger = {
      debug: record('debug'),
      info: record('info'),
      warn: record('warn'),
      error: record('error'),
      event: (kind, message, fields) => record(levelOf(kind))(message, fields),
    };
    const security = { clusterSecret: SECRET, tls: null };
    const server = new LocalMysqld({
      self: this.address,
      listen: this.address.host,
      dataDir: this.dir,
      templateDir: join(defaultCacheDir(process.env), 'templates'),
      mysqlInstall: testMysqlInstall(),
      host: this.host,
      security,
      rootPasswordFile: join(this.dir, 'root.password'),
      userMysqldSettings: {
        innodb_buffer_pool_size: '32M',
        ...REDO_LOG,
        ...(this.#disk === null ? {} : NO_NATIVE_AIO),
      },
      clock: systemClock,
      log,
    });
    const { truncationPlan: plan, truncatedGtids: removed } = this.paths;
    this.#agent = await startAgent({
      ...QUIET_HOST,
      self: this.address,
      nodes: [this.address, { ...this.address, id: nodeId(2) }],
      client: life?.client(this.store) ?? this.store,
      server: life?.server(server, { ...this.paths, plan, removed }) ?? server,
      security,
      lease: DEFAULT_LEASE,
      syncMaster: this.syncMaster,
      clock: life?.clock(systemClock) ?? systemClock,
      random: new Prng(1),
      log,
    });
    this.#hangUp = () => server.admin.reset();
  }

  /** Closes the connections of an agent that has died, as the exit of its process would. */
  buryAgent(): void {
    this.#agent = null;
    this.#hangUp();
  }

  get agent(): Agent {
    if (this.#agent === null) throw new Error('no agent runs');
    return this.#agent;
  }

  async stopAgent(how: 'shutdown' | 'abandon'): Promise<void> {
    const agent = this.agent;
    this.#agent = null;
    await agent[how]();
  }

  said(message: string): readonly LogLine[] {
    return this.lines.filter((line) => line.message === message);
  }

  async isMaster(): Promise<void> {
    await eventually('node is the open master', () => {
      const report = this.store.lastReport;
      if (report?.servingWrites && report.epoch === this.store.log.state.epoch) return true;
      throw new Error(`${report?.role}: ${report?.reason}`);
    });
  }

  async isReplica(): Promise<void> {
    await eventually('node is a serving replica', () => {
      const report = this.store.lastReport;
      if (report?.role === 'replica' && report.servingReads) return true;
      throw new Error(`${report?.role}: ${report?.reason}`);
    });
  }

  /** A client over TCP, as root. */
  async root(): Promise<Connection> {
    return this.#keep(
      await createConnection({ host: '127.0.0.1', port: this.address.mysql, user: 'root', password: ROOT_PASSWORD }),
    );
  }

  /**
   * Uses the agent's own account, which has all privileges. When the agent closes the clients' sessions, it also hits a
   * login in progress, whose account is not known yet. That login is repeated.
   */
  async admin(): Promise<Connection> {
    const login = { socketPath: this.paths.socket, ...AGENT_LOGIN, multipleStatements: true };
    const again = (error: { code?: string }): Promise<Connection> =>
      CUT_OFF.includes(error.code ?? '') ? createConnection(login) : Promise.reject(error);
    return this.#keep(await createConnection(login).catch(again));
  }

  async one(sql: string): Promise<string> {
    const connection = await this.admin();
    try {
      const [rows] = await connection.query({ sql, rowsAsArray: true });
      return String((rows as unknown as unknown[][])[0]?.[0] ?? '').replaceAll('\n', '');
    } finally {
      connection.destroy();
    }
  }

  /** Starts a statement that may never return. */
  hang(connection: Connection, sql: string): { done: boolean; failed: boolean } {
    const state = { done: false, failed: false };
    connection.query(sql).then(
      () => {
        state.done = true;
      },
      () => {
        state.failed = true;
      },
    );
    return state;
  }

  /** Waits until `count` commits wait for an ack, each of them in the local binlog but not in the store. */
  async waiters(count: number): Promise<void> {
    await eventually(`${count} commits wait`, async () => {
      const acks = await this.one(
        `SELECT VARIABLE_VALUE FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Rpl_semi_sync_source_wait_sessions'`,
      );
      // A commit queued behind the waiting one shows its state before its events are written, so check the binlog.
      return Number(acks) > 0 && this.#tail() >= count;
    });
  }

  /** Transactions the local binlog holds and the store does not. */
  #tail(): number {
    const held = GtidSet.parse(this.store.gtidSet);
    let count = 0;
    for (const line of readFileSync(this.paths.binlogIndex, 'utf8').trim().split('\n')) {
      const bytes = readFileSync(join(this.paths.datadir, line));
      for (const { gtid } of new BinlogFileScanner().push(bytes)) if (!held.contains(gtid)) count += 1;
    }
    return count;
  }

  kill9(): void {
    const pid = this.host.current()?.pid;
    if (pid === undefined) throw new Error('no mysqld runs');
    process.kill(pid, 'SIGKILL');
  }

  /** A process's threads go on for a moment after SIGSTOP, so this waits for all of them. */
  async freeze(): Promise<void> {
    this.host.signal(0, 'SIGSTOP');
    await eventually('mysqld stands still', () => isFrozen(this.host.current()?.pid as number));
  }

  /** Ends the agent and mysqld, and takes unsynced writes from mysqld's files. The log keeps everything, as a majority would. */
  async cutPower(cut: PowerCut): Promise<CutReport> {
    if (this.#disk === null) throw new Error('this node was not started with losesPower');
    const { host } = this;
    host.signal(0, 'SIGSTOP');
    if (this.#agent !== null) await this.stopAgent('abandon');
    host.signal(0, 'SIGKILL');
    await eventually('mysqld is reaped', () => host.current() === null);
    this.store.lastReport = null;
    return this.#disk.cut('mysql', cut);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await snapshots.release(this.dir);
    for (const connection of this.#connections) connection.destroy();
    await this.#agent?.abandon();
    await this.store[Symbol.asyncDispose]();
    await this.#dump.close();
    const { host } = this;
    if (host.current() !== null) {
      host.signal(0, 'SIGKILL');
      await eventually('mysqld is reaped', () => host.current() === null);
    }
    this.#disk?.[Symbol.dispose]();
    nodeLogs.release(this.dir);
    if (!process.env['PHXSQL_TEST_KEEP']) rmSync(this.dir, { recursive: true, force: true });
  }

  #keep(connection: Connection): Connection {
    connection.on('error', () => {});
    this.#connections.push(connection);
    return connection;
  }
}
