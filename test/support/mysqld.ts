// Starts single, real mysqlds with the cluster's settings for tests.

import { type ChildProcess, spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Pool, PoolOptions, RowDataPacket } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { atLeast, type MysqlInstall, parseMysqlVersion } from '../../base/mysql-install.ts';
import { silentLogger } from '../../base/ports.ts';
import { dyingWithUs } from '../../base/system/run-command.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { findMysqld } from '../../config/install/mysql-provision.ts';
import { initialiseDatadir } from '../../mysqld/host/offline/datadir.ts';
import { mysqldCommand, mysqldEnv } from '../../mysqld/mysqld-command.ts';
import { renderMyCnf, type UserSettings } from '../../mysqld/settings/my-cnf.ts';
import { nodeLogs } from './evidence/node-logs.ts';
import { snapshots } from './evidence/snapshots.ts';
import { createPool } from './mysql-client.ts';
import { eventually } from './wait.ts';

export const TEST_AGENT_PASSWORD = 'test agent password';
export const TEST_SYNC_PASSWORD = 'test sync password';

const DIR_PREFIX = 'phx-mysqld-';

const install = await findMysqld({ env: process.env, progress: (line) => console.log(`[provision] ${line}`) });
export const testMysqlInstall = (): MysqlInstall => install;

/** A small redo log, under the setting name that this MySQL version uses. */
export const REDO_LOG: UserSettings = atLeast(parseMysqlVersion(install.version) ?? [0, 0, 0], [8, 0, 30])
  ? { innodb_redo_log_capacity: '32M' }
  : { innodb_log_file_size: '16M' };

export type TestMysqldOptions = Readonly<{
  /** The name appears in error messages and in the server's folder name. */
  name?: string;
  /** Settings as a user would give them in the [mysqld] section. */
  settings?: UserSettings;
  /** These lines go at the end of my.cnf, so they can override pinned settings too. */
  cnfOverrides?: readonly string[];
  serverId?: number;
  /** Runs before each start, and returns further options for the command line. */
  beforeStart?: (server: TestMysqld) => Promise<readonly string[]>;
}>;

/** Server ids come from a range that nodes do not use. */
let nextServerId = 100_000 + (process.pid % 10_000) * 100;

/**
 * Starts a real mysqld with the cluster's my.cnf. offline_mode, super_read_only and semi-sync are on and no replica
 * acks, so commits wait until the test changes that. The server dies with the test process and leaves nothing behind.
 */
export async function startTestMysqld(options: TestMysqldOptions = {}): Promise<TestMysqld> {
  removeOrphans();
  const dir = mkdtempSync(join(tmpdir(), `${DIR_PREFIX}${process.pid}-${options.name ?? 'server'}-`));
  const server = new TestMysqld(dir, await freePort(), options);
  try {
    await initialiseDatadir({
      install,
      datadir: server.datadir,
      templateDir: join(defaultCacheDir(process.env), 'templates'),
      agentAccount: { user: INTERNAL_ACCOUNTS.agent, password: TEST_AGENT_PASSWORD },
      syncAccount: { user: INTERNAL_ACCOUNTS.sync, password: TEST_SYNC_PASSWORD },
      ...(options.settings === undefined ? {} : { settings: options.settings }),
      log: silentLogger,
    });
    await server.start();
    return server;
  } catch (error) {
    await server[Symbol.asyncDispose]();
    throw error;
  }
}

/** The time that three killed mysqlds need to restart together on two otherwise idle cores. */
const THREE_BACK_MS = 3_400;

/**
 * Measures how many times longer that restart takes on this machine now. The result is at least 1, and does not depend
 * on the cost of PhxSQL's own processes.
 */
export async function slownessNow(): Promise<number> {
  const servers = await Promise.all([1, 2, 3].map(() => startTestMysqld()));
  try {
    await Promise.all(servers.map((server) => server.kill9()));
    const at = performance.now();
    await Promise.all(servers.map((server) => server.start()));
    return Math.max(1, (performance.now() - at) / THREE_BACK_MS);
  } finally {
    await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()));
  }
}

export class TestMysqld implements AsyncDisposable {
  readonly dir: string;
  readonly datadir: string;
  readonly socket: string;
  readonly port: number;
  readonly serverId: number;
  readonly #options: TestMysqldOptions;
  #child: ChildProcess | null = null;
  #exited: Promise<void> = Promise.resolve();
  #pool: Pool | null = null;

  /** Use startTestMysqld. */
  constructor(dir: string, port: number, options: TestMysqldOptions) {
    this.dir = dir;
    nodeLogs.watch(dir);
    snapshots.watch(dir, { login: () => ({ user: INTERNAL_ACCOUNTS.agent, password: TEST_AGENT_PASSWORD }) });
    this.datadir = join(dir, 'data');
    this.socket = join(dir, 's.sock');
    this.port = port;
    nextServerId += 1;
    this.serverId = options.serverId ?? nextServerId;
    this.#options = options;
  }

  /** The pid is 0 while the server is not running. */
  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get errorLog(): string {
    const file = join(this.dir, 'error.log');
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  /** Starts or restarts the server, and waits until the agent's account can log in. */
  async start(): Promise<void> {
    const cnf = join(this.dir, 'my.cnf');
    const { settings, cnfOverrides = [] } = this.#options;
    // As on a node, the temporary folder is emptied before each start.
    const tmpDir = join(this.dir, 'tmp');
    rmSync(tmpDir, { recursive: true, force: true });
    mkdirSync(tmpDir);
    const text = renderMyCnf({
      tmpDir,
      version: install.version,
      datadir: this.datadir,
      socket: this.socket,
      pidFile: join(this.dir, 'pid'),
      errorLog: join(this.dir, 'error.log'),
      port: this.port,
      bindAddress: '127.0.0.1',
      serverId: this.serverId,
      reportHost: '127.0.0.1',
      runAsRoot: process.getuid?.() === 0,
      settings: { innodb_buffer_pool_size: '64M', ...REDO_LOG, ...settings },
    });
    writeFileSync(cnf, [text, ...cnfOverrides, ''].join('\n'));
    const { file, args } = mysqldCommand(install, cnf, await this.#options.beforeStart?.(this));
    const [launcher, ...rest] = dyingWithUs([file, ...args]);
    const output = openSync(join(this.dir, 'output.log'), 'a');
    const child = spawn(launcher as string, rest, {
      env: mysqldEnv(process.env),
      cwd: this.dir,
      stdio: ['ignore', output, output],
    });
    closeSync(output);
    this.#child = child;
    this.#exited = new Promise((resolve) => {
      child.once('error', () => resolve());
      child.once('exit', () => {
        if (this.#child === child) this.#child = null;
        resolve();
      });
    });
    this.#pool = createPool(this.connectionOptions());
    await eventually(`mysqld ${this.dir} accepts connections`, async () => {
      if (this.#child === null) return 'ended';
      await this.query('SELECT 1');
      return 'ready';
    }).then((state) => {
      if (state === 'ended') throw new Error(`mysqld ${this.dir} ended at start: ${this.errorLog.slice(-3000)}`);
    });
  }

  /** Returns the options for a separate connection with the agent's account. */
  connectionOptions(): PoolOptions {
    return {
      socketPath: this.socket,
      user: INTERNAL_ACCOUNTS.agent,
      password: TEST_AGENT_PASSWORD,
      multipleStatements: true,
      connectionLimit: 24,
    };
  }

  /** Runs SQL with the agent's account on a pooled connection, and returns the last result set. */
  async query<Row = Record<string, unknown>>(sql: string): Promise<Row[]> {
    if (this.#pool === null) throw new Error(`mysqld ${this.dir} does not run`);
    const [result] = await this.#pool.query<RowDataPacket[] | RowDataPacket[][]>(sql);
    if (!Array.isArray(result)) return [];
    const sets = (result as unknown[]).filter((each) => Array.isArray(each)) as Row[][];
    const several = result.some((each) => Array.isArray(each) || 'affectedRows' in each);
    return several ? (sets.at(-1) ?? []) : (result as Row[]);
  }

  async kill9(): Promise<void> {
    await this.#end('SIGKILL');
  }

  /** Shuts down cleanly. That never ends while a commit waits for an ack. */
  async stop(): Promise<void> {
    await this.#end('SIGTERM');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await snapshots.release(this.dir);
    await this.#end('SIGKILL');
    nodeLogs.release(this.dir);
    rmSync(this.dir, { recursive: true, force: true });
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    this.#child?.kill(signal);
    await this.#exited;
    const pool = this.#pool;
    this.#pool = null;
    await pool?.end().catch(() => {}); // Its connections may have died with the server.
  }
}

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(0, '127.0.0.1', resolve);
  });
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  if (address === null || typeof address === 'string') throw new Error('no port');
  return address.port;
}

/** Removes the folders of test processes that have exited. Each takes about 150 MB. */
function removeOrphans(): void {
  for (const name of readdirSync(tmpdir())) {
    const pid = Number(new RegExp(`^${DIR_PREFIX}(\\d+)-`).exec(name)?.[1] ?? 0);
    if (pid === 0 || existsSync(`/proc/${pid}`)) continue;
    rmSync(join(tmpdir(), name), { recursive: true, force: true });
  }
}
