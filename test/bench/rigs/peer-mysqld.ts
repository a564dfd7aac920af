import type { ChildProcess } from 'node:child_process';
import { closeSync, cpSync, existsSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { FileLock } from '../../../base/system/file-lock.ts';
import { dyingWithUs, runCommand } from '../../../base/system/run-command.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { DEFAULTS, knownBy } from '../../../mysql/restrictions/mysql-settings.ts';
import { mysqldCommand, mysqldEnv } from '../../../mysqld/mysqld-command.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { freePort, testMysqlInstall } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';
import { Host } from '../hosts/host.ts';
import { CATCH_UP_MS_MAX, type Endpoint, type RunningRig } from './rig.ts';

const START_MS_MAX = 120_000;
const STOP_MS_MAX = 120_000;

/** What every peer starts with, unless its own settings say otherwise. */
const COMMON = [
  'sync_binlog=1',
  'innodb_flush_log_at_trx_commit=1',
  'gtid_mode=ON',
  'enforce_gtid_consistency=ON',
  'log_bin=binlog',
  'mysqlx=OFF',
  'secure_file_priv=NULL',
  'host_cache_size=0',
  'skip_name_resolve=ON',
  'performance_schema=ON',
];

/** A mysqld's directory and addresses. */
export type PeerPlace = Readonly<{
  dir: string;
  host: string;
  port: number;
  serverId: number;
  /** '' if its process already has the right one. */
  user: string;
}>;

/** Returns the option file: the lines that all peers share, followed by `settings`. */
export function peerOptionFile(place: PeerPlace, version: MysqlVersion, settings: readonly string[]): string {
  return [
    '[mysqld]',
    ...(place.user === '' ? [] : [`user=${place.user}`]),
    `datadir=${join(place.dir, 'data')}`,
    `socket=${join(place.dir, 's')}`,
    `pid_file=${join(place.dir, 'pid')}`,
    `log_error=${join(place.dir, 'error.log')}`,
    `bind_address=${place.host}`,
    `port=${place.port}`,
    `server_id=${place.serverId}`,
    `report_host=${place.host}`,
    `report_port=${place.port}`,
    'relay_log=relay',
    // mysqld refuses the setting of a plugin that it does not load.
    ...DEFAULTS.filter(knownBy(version))
      .filter(({ value }) => value !== 'FORCE_PLUS_PERMANENT')
      .map(({ name, value, loose }) => `${loose ? 'loose_' : ''}${name}=${value}`),
    ...COMMON,
    ...settings,
    '',
  ].join('\n');
}

/** A set-up of stock servers. The first takes the writes. */
export type RunningPeers = RunningRig & Readonly<{ servers: readonly [PeerMysqld, ...PeerMysqld[]] }>;

/** A mysqld of a set-up that we compare with. PhxSQL does not run it. root has no password on its socket. */
export class PeerMysqld {
  readonly dir: string;
  readonly host: string;
  readonly port: number;
  readonly serverId: number;
  readonly #settings: readonly string[];
  readonly #env: NodeJS.ProcessEnv;
  readonly #runsOn: Host;
  #child: ChildProcess | null = null;
  #root: Promise<Connection> | null = null;

  private constructor(
    dir: string,
    port: number,
    serverId: number,
    settings: readonly string[],
    env: NodeJS.ProcessEnv,
    runsOn: Host,
  ) {
    this.#runsOn = runsOn;
    this.host = runsOn.address;
    this.#env = env;
    this.dir = dir;
    this.port = port;
    this.serverId = serverId;
    this.#settings = settings;
  }

  /** Starts one with an empty data directory. `settings` are additional lines for its option file. */
  static async start(
    serverId: number,
    settings: readonly string[] = [],
    env: NodeJS.ProcessEnv = {},
    runsOn: Host = new Host(),
  ): Promise<PeerMysqld> {
    const dir = mkdtempSync(join(runsOn.dir, 'phx-bench-'));
    const server = new PeerMysqld(dir, await freePort(), serverId, settings, env, runsOn);
    cpSync(await template(), server.#datadir, { recursive: true });
    rmSync(join(server.#datadir, 'auto.cnf'), { force: true }); // Each server needs its own server_uuid.
    await server.start();
    return server;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get #datadir(): string {
    return join(this.dir, 'data');
  }

  get #socket(): string {
    return join(this.dir, 's');
  }

  async start(): Promise<void> {
    const install = testMysqlInstall();
    const version = parseMysqlVersion(install.version);
    if (version === null) throw new Error(`MySQL ${install.version}`);
    const file = join(this.dir, 'my.cnf');
    const user = process.getuid?.() === 0 ? 'root' : '';
    const place = { dir: this.dir, host: this.host, port: this.port, serverId: this.serverId, user };
    writeFileSync(file, peerOptionFile(place, version, this.#settings));
    const { file: program, args } = mysqldCommand(install, file);
    const output = openSync(join(this.dir, 'output.log'), 'a');
    const child = this.#runsOn.spawn([program, ...args], {
      stdio: ['ignore', output, output],
      env: mysqldEnv({ ...process.env, ...this.#env }),
      cwd: this.dir,
    });
    closeSync(output);
    child.once('exit', () => {
      if (this.#child === child) this.#child = null;
    });
    this.#child = child;
    const began = await eventually(
      `mysqld in ${this.dir} answers`,
      async () => {
        if (this.#child === null) return 'ended';
        await this.query('SELECT 1');
        return 'answers';
      },
      { limitMs: START_MS_MAX },
    );
    if (began === 'ended') throw new Error(`mysqld ended: see ${join(this.dir, 'error.log')}`);
  }

  /** Runs the statements in order on one connection, as root. Returns the rows of the last one. */
  async query<Row = Record<string, unknown>>(...statements: readonly string[]): Promise<Row[]> {
    this.#root ??= this.#connect();
    try {
      const connection = await this.#root;
      let rows: unknown = [];
      for (const statement of statements) [rows] = await connection.query(statement);
      return rows as Row[];
    } catch (error) {
      (await this.#root.catch(() => null))?.destroy();
      this.#root = null;
      throw error;
    }
  }

  async #connect(): Promise<Connection> {
    const connection = await createConnection({ socketPath: this.#socket, user: 'root' });
    connection.on('error', () => {});
    return connection;
  }

  /** Makes it a replica of `source`. `options` are further options for its channel, each after a comma. */
  async follow(
    source: PeerMysqld,
    { user, password }: Pick<Endpoint, 'user' | 'password'>,
    options = '',
  ): Promise<void> {
    await this.query(
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST='${source.host}', SOURCE_PORT=${source.port}, SOURCE_USER='${user}',
        SOURCE_PASSWORD='${password}', SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1${options}`,
      'START REPLICA',
    );
  }

  async executed(): Promise<string> {
    const [row] = await this.query<{ gtids: string }>('SELECT @@GLOBAL.gtid_executed AS gtids');
    return row?.gtids ?? '';
  }

  /** Waits until it has executed all of `gtids`. Throws if that takes too long. */
  async waitFor(gtids: string): Promise<void> {
    const seconds = CATCH_UP_MS_MAX / 1000;
    const [row] = await this.query<{ late: number }>(
      `SELECT WAIT_FOR_EXECUTED_GTID_SET('${gtids}', ${seconds}) AS late`,
    );
    if (row?.late !== 0) throw new Error(`mysqld ${this.serverId} has not caught up within ${seconds} s`);
  }

  kill(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Waits until its process has ended. */
  async ended(): Promise<void> {
    (await this.#root?.catch(() => null))?.destroy();
    this.#root = null;
    await eventually('mysqld ends', () => this.#child === null, { limitMs: STOP_MS_MAX });
  }

  /** Stops it and removes its directory. */
  async remove(): Promise<void> {
    this.kill('SIGKILL');
    await this.ended();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/**
 * Returns an initialised data directory, which is made once for each version. Concurrent callers wait for the first.
 */
async function template(): Promise<string> {
  const install = testMysqlInstall();
  const dir = join(defaultCacheDir(process.env), 'templates', `bench-${install.version}`);
  const made = (): boolean => existsSync(join(dir, 'complete'));
  if (made()) return join(dir, 'data');
  const lock = await FileLock.tryAcquire(`${dir}.lock`, START_MS_MAX);
  if (lock === null) throw new Error(`${dir}: another process is still making it`);
  await using _held = lock;
  if (made()) return join(dir, 'data');
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const user = process.getuid?.() === 0 ? ['--user=root'] : [];
  const { code, stderr } = await runCommand(
    dyingWithUs([
      ...install.command,
      '--no-defaults',
      ...install.baseArgs,
      ...user,
      `--datadir=${join(dir, 'data')}`,
      '--initialize-insecure',
      '--innodb-redo-log-capacity=100M',
    ]),
    { env: mysqldEnv(process.env), timeoutMs: START_MS_MAX },
  );
  if (code !== 0) throw new Error(`initialise a data directory: ${stderr.slice(-2000)}`);
  writeFileSync(join(dir, 'complete'), '');
  return join(dir, 'data');
}
