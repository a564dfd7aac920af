// Starts, inspects and kills real local clusters for the end-to-end tests.

import { type ExecFileException, execFile, spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Connection } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import type { Aspect } from '../../base/check/check-state.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { addressText } from '../../base/text/wording.ts';
import { existingCluster, statusSourceOf } from '../../cli/local/cluster-dir.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { snapshotFlags } from '../../node/entry.ts';
import { readJournal } from '../../observe/journal/journal-file.ts';
import { allPids } from '../../observe/pids/pids-file.ts';
import type { CheckStatus } from '../../observe/status/data/check-status.ts';
import type { ClusterStatus, NodeState } from '../../observe/status/status.ts';
import { StatusCollector } from '../../observe/status/status-collector.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { NodeStatus as NodeReply, View } from '../../proto/binlogsvr-types.ts';
import { createWithCachedTemplate } from './cached-template.ts';
import { nodeLogs, TEST_ROOT_PASSWORD } from './evidence/node-logs.ts';
import { snapshots } from './evidence/snapshots.ts';
import { createConnection } from './mysql-client.ts';
import { isFrozen } from './process-stat.ts';
import { eventually, WAIT_MS_MAX } from './wait.ts';

const run = promisify(execFile);
export const BIN = fileURLToPath(new URL('../../bin/phxsql.js', import.meta.url));
/** The program that starts clusters. It is the build from build.ts, or the sources for benchmarks and chaos runs. */
export const program = (): string => process.env['PHXSQL_TEST_PROGRAM'] ?? BIN;

const STATUS_MS = 5000;
const LONG_LEASE = '[lease]\nlease_ms = 8000\ntakeover_ms = 9000';

export type HostPort = Readonly<{ host: string; port: number }>;

/** Keeps all ports out of the kernel's ephemeral range (32768-60999). */
const FIRST_OFFSET = Number(process.env['PHXSQL_TEST_PORT_OFFSET'] ?? 7000);
/** A range of run/port-range.ts has room for this many clusters. */
const OFFSETS_MAX = 15;
let offsetsTaken = 0;
/** These belonged to clusters that `start` has made, and that are destroyed. */
const freedOffsets: number[] = [];

/**
 * A cluster that is started the way a user starts it, with its own directory and ports. Its background check pauses for
 * two seconds instead of two minutes, so that it sees what a short test does. An alarm of that check fails the test,
 * unless the test has called `expectDifferences`.
 */
export class TestCluster implements AsyncDisposable {
  readonly dir: string;
  #env: NodeJS.ProcessEnv;
  #program = program();
  readonly offset: number;
  /** With this, `connect` and `sql` use TLS, without checking the certificate. */
  usesTls = false;
  /** The status collector and the files it was made from. It is replaced when nodes are added or removed. */
  #collector: { readonly written: string; readonly asks: StatusCollector } | null = null;
  #destroying: Promise<void> | null = null;
  #ownsOffset = false;
  readonly #expected: Readonly<{ tables: RegExp; aspect: Aspect | undefined }>[] = [];

  private constructor(dir: string, offset: number) {
    this.dir = dir;
    this.offset = offset;
    nodeLogs.watch(dir);
    snapshots.watch(dir, { login: () => this.#agentLogin(), status: () => this.#evidence() });
    this.#env = { ...process.env, PHXSQL_ROOT_PASSWORD: TEST_ROOT_PASSWORD, PHXSQL_CHECK_PAUSE_MS: '2000' };
  }

  /**
   * `config` holds TOML tables for every node's configuration. `env` adds environment variables to every process from
   * the second start on, so the cluster is restarted once.
   */
  static async start(
    options: Readonly<{
      nodes?: 3 | 5;
      config?: string;
      /** Gives the master a long lease, so that a busy machine causes no failover in a test that expects none. */
      longLease?: boolean;
      /** Leaves `pause_ms` of the background check to the configuration. */
      defaultCheck?: boolean;
      /** Lets `cluster start` create the whole directory, as it also does with `program` or `startEnv`. */
      fromNothing?: boolean;
      /** A folder with a MySQL to use in place of the default one. */
      mysql?: string;
      /** bin/phxsql.js of another checkout. */
      program?: string;
      /** Extra environment variables for every process, from the first start on. */
      startEnv?: NodeJS.ProcessEnv;
      env?: (dir: string) => NodeJS.ProcessEnv;
    }> = {},
  ): Promise<TestCluster> {
    const cluster = new TestCluster(mkdtempSync(join(tmpdir(), 'phx-e2e-')), TestCluster.nextOffset());
    cluster.#ownsOffset = true;
    cluster.#env = { ...cluster.#env, ...options.startEnv };
    if (options.defaultCheck) delete cluster.#env['PHXSQL_CHECK_PAUSE_MS'];
    if (options.program !== undefined) cluster.#program = options.program;
    if (options.mysql !== undefined) cluster.#env = { ...cluster.#env, PHXSQL_MYSQLD: options.mysql };
    if (!options.fromNothing && options.program === undefined && options.startEnv === undefined)
      await createWithCachedTemplate(cluster.dir, options.nodes ?? 3, cluster.offset);
    try {
      const nodes = ['--nodes', String(options.nodes ?? 3)];
      const ports = ['--port-offset', String(cluster.offset)];
      const config = [options.config ?? '', options.longLease ? LONG_LEASE : ''].join('\n').trim();
      const settings = config === '' ? [] : ['--settings', cluster.#settingsFile(`${config}\n`)];
      await cluster.cli(['cluster', 'start', ...nodes, ...ports, ...settings, '--detach']);
      if (options.env !== undefined) {
        await cluster.cli(['cluster', 'stop']);
        cluster.#env = { ...cluster.#env, ...options.env(cluster.dir) };
        await cluster.resume();
      }
      await cluster.healthy();
    } catch (error) {
      await snapshots.release(cluster.dir);
      await cluster.cli(['cluster', 'stop']).catch(() => {});
      throw new Error(`cluster did not start (logs kept in ${cluster.dir}): ${String(error)}`);
    }
    return cluster;
  }

  #settingsFile(text: string): string {
    const file = `${this.dir}.settings.toml`;
    writeFileSync(file, text);
    return file;
  }

  nodeDir(id: number): string {
    return join(this.dir, `node-${id}`);
  }

  /** Returns a port offset that no other test uses. One is used again only when there is no fresh one. */
  static nextOffset(): number {
    offsetsTaken += 1;
    const offset = offsetsTaken <= OFFSETS_MAX ? FIRST_OFFSET + 100 * offsetsTaken : freedOffsets.shift();
    if (offset === undefined) throw new Error(`A file has ports for ${OFFSETS_MAX} clusters. Split this one.`);
    return offset;
  }

  /** Wraps a cluster that was created some other way. */
  static at(dir: string, offset: number, { defaultCheck = false, build = program() } = {}): TestCluster {
    const cluster = new TestCluster(dir, offset);
    cluster.#program = build;
    if (defaultCheck) delete cluster.#env['PHXSQL_CHECK_PAUSE_MS'];
    return cluster;
  }

  /** Runs `phxsql ARGS --dir DIR`. On a non-zero exit it rejects with the command's output. */
  cli(args: readonly string[], timeoutMs = 180_000): Promise<string> {
    return this.cliAt([...args, '--dir', this.dir], timeoutMs);
  }

  /** Runs `phxsql ARGS --dir DIR` and returns its output. It throws if the command succeeds. */
  async refused(...args: string[]): Promise<string> {
    const { code, text } = await this.exit([...args, '--dir', this.dir]);
    if (code === 0) throw new Error(`phxsql ${args.join(' ')} should have failed, but exited with 0:\n${text}`);
    return text;
  }

  /** Runs `phxsql ARGS --dir DIR` and returns its output, whatever its exit status is. */
  async output(...args: string[]): Promise<string> {
    return (await this.exit([...args, '--dir', this.dir])).text;
  }

  /** Runs `phxsql ARGS` and returns its output, which includes stderr if it fails. It throws if the command hangs. */
  async exit(args: readonly string[], withStderr = false): Promise<Readonly<{ code: number; text: string }>> {
    try {
      const { stdout, stderr } = await this.#run(args);
      return { code: 0, text: `${stdout}${withStderr ? stderr : ''}` };
    } catch (error) {
      const { code, killed, stdout = '', stderr = '' } = error as ExecFileException;
      if (typeof code !== 'number' || killed) throw error;
      return { code, text: `${stdout}${stderr}` };
    }
  }

  /** Works like cli(), but does not add `--dir`. */
  async cliAt(args: readonly string[], timeoutMs?: number): Promise<string> {
    return (await this.#run(args, timeoutMs)).stdout;
  }

  async #run(args: readonly string[], timeoutMs = 180_000): Promise<Readonly<{ stdout: string; stderr: string }>> {
    const began = Date.now();
    try {
      const options = { env: this.#env, timeout: timeoutMs, maxBuffer: 1 << 24 };
      return await run(process.execPath, [...snapshotFlags(), this.#program, ...args], options);
    } catch (error) {
      // The error's message includes only stderr, so add stdout.
      const { message, code, signal, stdout } = error as ExecFileException & { stdout: string };
      const ended = `${code ?? signal} after ${Date.now() - began} ms`;
      throw Object.assign(error as Error, { message: `${message.trimEnd()}\n${stdout.trimEnd()} (${ended})` });
    }
  }

  /** Returns what `phxsql status --json` prints, without starting a process, because tests poll it often. */
  async status(): Promise<ClusterStatus> {
    // The collector also depends on the cluster secret, which may be replaced.
    const written = ['cluster.json', 'cluster.secret']
      .map((name) => readFileSync(join(this.dir, name), 'utf8'))
      .join('');
    if (this.#collector?.written !== written) {
      await this.#collector?.asks.close();
      const source = statusSourceOf(this.dir, existingCluster(this.dir));
      this.#collector = { written, asks: new StatusCollector(source, systemClock) };
    }
    // The timeout is generous because tests share two cores with the cluster, and a slow node is not down.
    return await this.#collector.asks.collect(STATUS_MS);
  }

  /** Runs the real command, as a user's script would. It prints JSON even if it exits non-zero for lack of a master. */
  async statusByCommand(): Promise<ClusterStatus> {
    const text = await this.cli(['status', '--json', '--timeout', '5'], 10_000).catch(
      (error: { stdout?: string }) => error.stdout ?? '',
    );
    return JSON.parse(text) as ClusterStatus;
  }

  resume(): Promise<string> {
    return this.cli(['cluster', 'start', '--detach']);
  }

  async node(id: number): Promise<NodeState> {
    const status = await this.status();
    const node = status.nodes.find((each) => each.id === id);
    if (node === undefined) throw new Error(`no node ${id} in status`);
    return node;
  }

  async master(): Promise<NodeState> {
    return eventually('a master', async () => {
      const status = await this.status();
      return status.nodes.find((node) => node.id === status.master);
    });
  }

  async replicas(): Promise<NodeState[]> {
    const status = await this.status();
    return status.nodes.filter((node) => node.id !== status.master);
  }

  /** Connects through a proxy port, by default as root. */
  async connect(
    at: HostPort,
    database?: string,
    user: Readonly<{ user: string; password: string }> = { user: 'root', password: TEST_ROOT_PASSWORD },
  ): Promise<Connection> {
    return createConnection({
      host: at.host,
      port: at.port,
      ...user,
      connectTimeout: 15_000,
      ...(this.usesTls ? { ssl: { rejectUnauthorized: false } } : {}),
      multipleStatements: true,
      ...(database === undefined ? {} : { database }),
    });
  }

  async sql<T = Record<string, unknown>>(at: HostPort, statement: string, values: unknown[] = []): Promise<T[]> {
    const connection = await this.connect(at);
    try {
      const [rows] = await connection.query(statement, values);
      return rows as T[];
    } finally {
      connection.destroy();
    }
  }

  /** Connects to a node's mysqld over its local socket, with the agent's privileged account. */
  async admin(id: number): Promise<Connection> {
    return createConnection({ socketPath: await this.socketOf(id), ...this.#agentLogin(), multipleStatements: true });
  }

  #agentLogin(): Readonly<{ user: string; password: string }> {
    const secret = readFileSync(join(this.dir, 'cluster.secret'), 'utf8').trim();
    return { user: INTERNAL_ACCOUNTS.agent, password: internalPassword(secret, 'agent') };
  }

  async #evidence(): Promise<Readonly<{ summary: string; whole: ClusterStatus }>> {
    const whole = await this.status();
    const facts = [whole.writesStopped ?? [], whole.nodes.map(describeNode), whole.warnings].flat();
    return { summary: facts.join('; '), whole };
  }

  async adminQuery<T = Record<string, unknown>>(id: number, statement: string): Promise<T[]> {
    const connection = await this.admin(id);
    try {
      const [rows] = await connection.query(statement);
      return rows as T[];
    } finally {
      connection.destroy();
    }
  }

  /** Returns the GTIDs that the node with this RPC port has purged from its log. */
  async purgedAt(rpc: HostPort): Promise<string> {
    return (await this.viewAt(rpc)).purged;
  }

  /** Returns the last agent report of the node with this RPC port. */
  async agentReportAt(rpc: HostPort): Promise<View['agent']> {
    return (await this.viewAt(rpc)).agent;
  }

  /** Returns the state of the background check as the node with this RPC port stores it. */
  async checkStateAt(rpc: HostPort): Promise<string> {
    return (await this.#replyAt(rpc)).check?.json ?? '';
  }

  async viewAt(rpc: HostPort): Promise<View> {
    return (await this.#replyAt(rpc)).view;
  }

  async #replyAt(rpc: HostPort): Promise<NodeReply> {
    const { security } = statusSourceOf(this.dir, existingCluster(this.dir));
    await using client = createBinlogsvrClient(addressText(rpc), security);
    return await client.status(STATUS_MS);
  }

  /** The status is asked only about a node in another directory, because it waits for any node that a test has stopped. */
  async socketOf(id: number): Promise<string> {
    let file = nodePaths(this.nodeDir(id)).myCnf;
    if (!existsSync(file)) {
      const argv = readFileSync(`/proc/${(await this.node(id)).pids.mysqld}/cmdline`, 'utf8').split('\0');
      file = argv.find((each) => each.startsWith('--defaults-file='))?.slice('--defaults-file='.length) ?? file;
    }
    const line = readFileSync(file, 'utf8').match(/^socket\s*=\s*(.+)$/m);
    if (line?.[1] === undefined) throw new Error(`no socket in ${file}`);
    return line[1].trim().replace(/^"|"$/g, '');
  }

  /** Kills all processes of a node at once. */
  async killNode(id: number): Promise<void> {
    for (const pid of allPids(await this.#pids(id))) kill(pid);
  }

  async killMysqld(id: number): Promise<void> {
    kill((await this.#pids(id)).mysqld);
  }

  /**
   * Polls until the node reports its pids. On a busy machine a status request may fail, and nothing would be killed.
   */
  #pids(id: number): Promise<NodeState['pids']> {
    return eventually(`the pids of node ${id}`, async () => {
      const { pids } = await this.node(id);
      return pids.supervisor !== null && pids.mysqld !== null && pids;
    });
  }

  /** Kills all processes of the cluster at once, including its manager. */
  async killAll(isSpared = (_pid: number) => false): Promise<void> {
    const victims = async () => (await this.processes()).filter((pid) => !isSpared(pid));
    for (const pid of await victims()) kill(pid);
    await eventually('all processes gone', async () => (await victims()).length === 0);
  }

  /** The pid of the manager, which acts as the nodes' init system and restarts a node whose supervisor died. */
  get managerPid(): number {
    const file = readFileSync(join(this.dir, 'run', 'manager.json'), 'utf8');
    return (JSON.parse(file) as { pid: number }).pid;
  }

  /** Returns the pids of all processes whose command line contains `dir`, by default the cluster's directory. */
  async processes(dir = this.dir): Promise<number[]> {
    const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
    return pids.map(Number).filter((pid) => pid !== process.pid && this.owns(pid, dir));
  }

  /**
   * Tells whether a pid still belongs to this cluster. A process from a recent status may have died, and its pid may
   * have been reused.
   */
  owns(pid: number, dir = this.dir): boolean {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(dir);
    } catch {
      return false;
    }
  }

  /**
   * Waits until every node serves and is known to lag by less than a second, and the master's promotion has ended.
   * Writes may continue. Call this before a fault, or the fault may hit a cluster that is still settling.
   */
  healthy(limitMs = WAIT_MS_MAX): Promise<ClusterStatus> {
    const isWell = ({ serving, lagMs }: NodeState): boolean => serving && lagMs !== null && lagMs < 1000;
    return this.#untilAll('all nodes healthy', isWell, limitMs);
  }

  /** Waits until the cluster is healthy, and returns its master. */
  async healthyMaster(): Promise<NodeState> {
    const { master, nodes } = await this.healthy();
    return nodes.find(({ id }) => id === master) as NodeState;
  }

  /** Waits until every node is master or replica and has executed the whole log, and the promotion has ended. */
  converged(limitMs = WAIT_MS_MAX): Promise<ClusterStatus> {
    const hasAll = ({ state, gtidExecuted }: NodeState, { gtid }: ClusterStatus): boolean =>
      (state === 'master' || state === 'slave') && gtidExecuted === gtid;
    return this.#untilAll('convergence', hasAll, limitMs);
  }

  #untilAll(
    what: string,
    holds: (node: NodeState, status: ClusterStatus) => boolean,
    limitMs: number,
  ): Promise<ClusterStatus> {
    return eventually(
      what,
      async () => {
        const status = await this.status();
        const master = status.nodes.find(({ id }) => id === status.master);
        if (master === undefined || !status.nodes.every((node) => holds(node, status))) {
          throw new Error(status.nodes.map(describeNode).join('; '));
        }
        const report = await this.agentReportAt(master.rpc);
        if (report?.finishesPromotion) throw new Error(`node ${master.id} is finishing its promotion`);
        return status;
      },
      { limitMs },
    );
  }

  /** Runs CHECKSUM TABLE for every table of `schema` directly on each mysqld. */
  async checksums(schema: string): Promise<string[]> {
    const status = await this.status();
    return Promise.all(
      status.nodes.map(async (node) => {
        const connection = await this.admin(node.id);
        try {
          const [tables] = await connection.query(
            'SELECT table_name AS name FROM information_schema.tables WHERE table_schema=? ORDER BY 1',
            [schema],
          );
          const sums: string[] = [];
          for (const { name } of tables as { name: string }[]) {
            const [rows] = await connection.query('CHECKSUM TABLE ??.??', [schema, name]);
            sums.push(`${name}=${(rows as { Checksum: number }[])[0]?.Checksum}`);
          }
          return sums.join(' ');
        } finally {
          connection.destroy();
        }
      }),
    );
  }

  /** Allows alarms about the tables that match, such as `shop.orders` or `accounts`, or only about one aspect of them. */
  expectDifferences(tables = /./, aspect?: Aspect): void {
    this.#expected.push({ tables, aspect });
  }

  /** Allows such alarms too, and leaves their repair to the test. */
  async keepDifferences(tables = /./, aspect?: Aspect): Promise<void> {
    this.expectDifferences(tables, aspect);
    await this.cli(['config', 'set', 'check.repair=off']);
  }

  /** A test of an automatic re-clone needs this, because a node that the check finds different first is repaired for that reason. */
  async turnCheckOff(): Promise<void> {
    await this.cli(['config', 'set', 'check.enabled=false']);
    await this.untilCheck('the check is off', ({ off }) => off !== null);
  }

  /** Waits until a pass of the background check has ended that began after this call, and returns the check's status. */
  nextPass(): Promise<CheckStatus> {
    const since = Date.now();
    return this.untilCheck('a pass', ({ lastPass }) => lastPass !== null && Date.parse(lastPass.beganAt) > since);
  }

  /** Waits until the status of the background check is as wanted, and returns it. */
  untilCheck(what: string, holds: (check: CheckStatus) => boolean): Promise<CheckStatus> {
    const look = async (): Promise<CheckStatus> => {
      const { check } = await this.status();
      if (check !== undefined && holds(check)) return check;
      throw new Error(JSON.stringify(check));
    };
    return eventually(what, look, { limitMs: 240_000, everyMs: 200 });
  }

  /** Throws if a journal holds an alarm or a FULLTEXT warning that was not expected. `destroy` calls it. */
  async requireNoAlarm(): Promise<void> {
    const dirs = existsSync(this.dir) ? readdirSync(this.dir).filter((name) => /^node-\d+$/.test(name)) : [];
    const journals = await Promise.all(dirs.map((name) => readJournal(join(this.dir, name), 0, 100_000)));
    const isExpected = (facts: Readonly<Record<string, unknown>>): boolean =>
      this.#expected.some(
        ({ tables, aspect = facts['aspect'] }) => tables.test(String(facts['table'])) && aspect === facts['aspect'],
      );
    const alarms = journals
      .flat()
      .filter(({ kind, facts }) => kind === 'check' && (facts['alarm'] === true || facts['warning'] === true))
      .filter(({ facts }) => !isExpected(facts));
    if (alarms.length === 0) return;
    const lines = alarms.map(({ at, what }) => `${new Date(at).toISOString()} ${what}`);
    throw new Error(`The nodes differed. If the test causes that, call expectDifferences.\n${lines.join('\n')}`);
  }

  /**
   * Destroys the cluster. With PHXSQL_TEST_KEEP=1 it is only stopped, so that a failure can be investigated. A call
   * during another one waits for that one.
   */
  destroy(): Promise<void> {
    this.#destroying ??= this.#destroy().finally(() => {
      this.#destroying = null;
    });
    return this.#destroying;
  }

  async #destroy(): Promise<void> {
    await snapshots.release(this.dir);
    await this.#collector?.asks.close();
    this.#collector = null;
    try {
      await this.requireNoAlarm();
    } finally {
      await this.#remove();
    }
  }

  async #remove(): Promise<void> {
    nodeLogs.release(this.dir);
    if (process.env['PHXSQL_TEST_KEEP']) {
      await this.cli(['cluster', 'stop']);
      console.log(`kept ${this.dir}`);
      return;
    }
    await this.cli(['cluster', 'destroy', '--yes']);
    rmSync(this.dir, { recursive: true, force: true });
    rmSync(`${this.dir}.settings.toml`, { force: true });
    if (this.#ownsOffset) freedOffsets.push(this.offset);
    this.#ownsOffset = false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.destroy();
  }
}

const describeNode = ({ id, state, lagMs, gtidExecuted, reason }: NodeState): string =>
  `${id} ${state} lag ${lagMs} ${gtidExecuted} ${reason}`.trimEnd();

export function kill(pid: number | null, signal: NodeJS.Signals = 'SIGKILL'): void {
  if (pid === null || pid <= 0) return;
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** The threads of a process go on for a moment after SIGSTOP, so this waits for all of them. */
export async function freeze(pid: number): Promise<void> {
  kill(pid, 'SIGSTOP');
  await eventually(`process ${pid} stands still`, () => isFrozen(pid));
}

/** Runs a program to its end; rejects unless it exits with 0. */
export function runToEnd(file: string, args: readonly string[], timeoutMs: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(file, args, { stdio: ['ignore', 'pipe', 'pipe'], timeout: timeoutMs });
    let output = '';
    child.stdout.on('data', (chunk) => (output += chunk));
    child.stderr.on('data', (chunk) => (output += chunk));
    child.on('error', reject);
    child.on('close', (code) =>
      code === 0 ? resolve(output) : reject(new Error(`${file} exited with ${code}: ${output.slice(-3000)}`)),
    );
  });
}
