// Runs MySQL Group Replication in containers, for comparison in chaos tests.

import { randomUUID } from 'node:crypto';
import { chownSync, cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Connection, createConnection } from 'mysql2/promise';
import { type MysqlVersion, parseMysqlVersion } from '../../../base/mysql-install.ts';
import type { Means, Signal } from '../../../chaos/run/target.ts';
import { formGroup, groupSettings } from '../../bench/rigs/group-replication.ts';
import { peerOptionFile } from '../../bench/rigs/peer-mysqld.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { eventually } from '../../support/wait.ts';
import type { Member, Members } from '../group-target.ts';
import { stateOf } from './container-state.ts';
import { makeFolder, type RunName, removeLeftovers, removeRun } from './leftovers.ts';
import { ContainerNetwork, type Place } from './network.ts';
import { shell } from './shell.ts';
import { compileWallClock, WallClock } from './wall-clock.ts';

/** The uid of the image's user. */
const UID = 3306;
const PORT = 3306;
const GROUP_PORT = 33_061;
const MEMBERS = 3;
/** This equals the data disk plus the store disk of a PhxSQL node. */
const DISK_MIB = 1920;
const START_MS_MAX = 120_000;

/** Three mysqlds that form a group. Each runs alone in a container of our image, on a separate network. */
export class GroupContainers implements Members {
  readonly servers: readonly ContainedMysqld[];
  readonly means: Means;
  readonly #dir: string;
  readonly #network: ContainerNetwork;
  readonly #name: RunName;
  readonly #say: (line: string) => void;
  readonly #clocks: ReadonlyMap<number, WallClock>;

  private constructor(
    name: RunName,
    subnet: string,
    image: string,
    version: MysqlVersion,
    say: (line: string) => void,
  ) {
    const dir = makeFolder(name);
    this.#dir = dir;
    this.#name = name;
    this.#say = say;
    const library = process.env['PHXSQL_CHAOS_CLOCKS'] === 'off' ? null : compileWallClock(dir);
    const group = randomUUID();
    const hosts = Array.from({ length: MEMBERS }, (_, i) => `${subnet}.${11 + i}`);
    const seeds = hosts.map((host) => `${host}:${GROUP_PORT}`);
    this.servers = hosts.map((host, i) => {
      const settings = groupSettings(group, `${host}:${GROUP_PORT}`, seeds);
      return new ContainedMysqld(i + 1, host, join(dir, `${i + 1}`), {
        name,
        image,
        library,
        version,
        settings,
      });
    });
    this.#clocks = new Map(this.servers.map(({ serverId, clock }) => [serverId, clock]));
    this.#network = new ContainerNetwork(`${subnet}.1`, GROUP_PORT, () =>
      Promise.all(this.servers.map((server) => server.place())),
    );
    const serverOf = (node: number): ContainedMysqld => this.servers.find(({ serverId }) => serverId === node)!;
    this.means = {
      cut: (cuts) => this.#network.cut(cuts),
      slow: (node, delayMs) => this.#network.slow(node, delayMs),
      // A member has only one disk, whereas a PhxSQL node has a second one for its store.
      fill: (node) => serverOf(node).disk.fill(),
      free: async (node) => serverOf(node).disk.free(),
      ...(library === null ? {} : { clock: async (node, offsetMs) => this.#clocks.get(node)?.set(offsetMs) }),
    };
  }

  /** @throws an error that names the missing prerequisite */
  static async up(say: (line: string) => void): Promise<GroupContainers> {
    if (SmallDisk.obstacle !== '') throw new Error(`chaos in containers: ${SmallDisk.obstacle}`);
    const image = process.env['PHXSQL_IMAGE'] ?? 'phxsql:latest';
    const said = await shell(['docker', 'run', '--rm', '--entrypoint', 'mysqld', image, '--version']);
    const version = parseMysqlVersion(/Ver (\S+)/.exec(said)?.[1] ?? '');
    if (version === null) throw new Error(`${image} has a mysqld that calls itself '${said}'`);
    say(`three mysqlds ${version.join('.')} in containers of ${image}`);
    await removeLeftovers(say);
    const name = `phxgroup${process.pid}` as const;
    const subnet = `172.29.${process.pid % 200}`;
    const containers = new GroupContainers(name, subnet, image, version, say);
    try {
      await shell(['docker', 'network', 'create', '--subnet', `${subnet}.0/24`, name]);
      for (const server of containers.servers) await server.create();
      await formGroup(containers.servers);
    } catch (error) {
      await containers[Symbol.asyncDispose]();
      throw error;
    }
    return containers;
  }

  async keepLogs(out: string): Promise<void> {
    for (const { serverId } of this.servers)
      cpSync(join(this.#dir, String(serverId), 'error.log'), join(out, 'logs', `node-${serverId}`, 'mysqld.log'));
  }

  async heal(): Promise<void> {
    for (const { disk } of this.servers) disk.free();
    for (const clock of this.#clocks.values()) clock.set(0);
    await this.#network.heal();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#network[Symbol.asyncDispose]();
    for (const server of this.servers) await server.hangUp();
    await removeRun(this.#name, this.#dir, this.#say);
  }
}

type Setup = Readonly<{
  name: string;
  image: string;
  library: string | null;
  version: MysqlVersion;
  settings: readonly string[];
}>;

/**
 * A mysqld that is the only process in its container. root needs no password on its socket, which is in a folder shared
 * with the host.
 */
class ContainedMysqld implements Member {
  readonly serverId: number;
  readonly host: string;
  readonly port = PORT;
  readonly clock: WallClock;
  readonly disk: SmallDisk;
  readonly #dir: string;
  readonly #setup: Setup;
  readonly #container: string;
  #root: Promise<Connection> | null = null;

  constructor(serverId: number, host: string, dir: string, setup: Setup) {
    this.serverId = serverId;
    this.host = host;
    this.#dir = dir;
    this.#setup = setup;
    this.#container = `${setup.name}-${serverId}`;
    this.disk = SmallDisk.mount(dir, DISK_MIB);
    this.clock = new WallClock(`${dir}-clock`);
  }

  async create(): Promise<void> {
    const { name, image, library, version, settings } = this.#setup;
    const place = { dir: '/data', host: this.host, port: PORT, serverId: this.serverId, user: '' };
    writeFileSync(join(this.#dir, 'my.cnf'), peerOptionFile(place, version, settings));
    mkdirSync(join(this.#dir, 'data'));
    for (const path of [this.#dir, join(this.#dir, 'data')]) chownSync(path, UID, UID);
    const mysqld = ['--cap-drop', 'ALL', '-v', `${this.#dir}:/data`, '--entrypoint', 'mysqld'];
    const initialize = [
      '--no-defaults',
      '--datadir=/data/data',
      '--initialize-insecure',
      '--innodb-redo-log-capacity=100M',
    ];
    await shell(['docker', 'run', '--rm', '--network', 'none', ...mysqld, image, ...initialize]);
    const clock = library === null ? [] : clockOptions(library, this.clock.dir);
    const options = [
      '--name',
      this.#container,
      '--no-healthcheck',
      '--network',
      name,
      '--ip',
      this.host,
      ...clock,
      ...mysqld,
    ];
    await shell(['docker', 'run', '--detach', ...options, image, '--defaults-file=/data/my.cnf']);
    await this.#answers();
  }

  /** Runs the statements in order as root on one connection, and returns the rows of the last one. */
  async query<Row = Record<string, unknown>>(...statements: readonly string[]): Promise<Row[]> {
    this.#root ??= createConnection({ socketPath: join(this.#dir, 's'), user: 'root' });
    try {
      const connection = await this.#root;
      connection.on('error', () => {});
      let rows: unknown = [];
      for (const statement of statements) [rows] = await connection.query(statement);
      return rows as Row[];
    } catch (error) {
      (await this.#root?.catch(() => null))?.destroy();
      this.#root = null;
      throw error;
    }
  }

  async place(): Promise<Place> {
    return { node: this.serverId, ip: this.host, pid: await this.#pid() };
  }

  async signal(signal: Signal): Promise<boolean> {
    const pid = await this.#pid();
    if (pid === null) return false;
    try {
      process.kill(pid, signal);
      return true;
    } catch (error) {
      // The process has just exited.
      if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
      throw error;
    }
  }

  /** Restarts a mysqld that has exited, as an init system would. Docker's own restart is sometimes slower. */
  async keep(): Promise<void> {
    if ((await this.#pid()) !== null) return;
    await shell(['docker', 'start', this.#container]);
    await this.#answers();
  }

  async hangUp(): Promise<void> {
    (await this.#root?.catch(() => null))?.destroy();
  }

  async #answers(): Promise<void> {
    const end = await eventually(`mysqld ${this.serverId} answers`, START_MS_MAX, async () => {
      if ((await this.#pid()) === null) return 'ended';
      await this.query('SELECT 1');
      return 'answers';
    });
    if (end === 'ended') throw new Error('ended while it started');
  }

  async #pid(): Promise<number | null> {
    return (await stateOf(this.#container)).pid;
  }
}

function clockOptions(library: string, dir: string): readonly string[] {
  const env = Object.entries(WallClock.env('/wall-clock/library.so', '/wall-clock/of-this-node'));
  const volumes = ['-v', `${library}:/wall-clock/library.so:ro`, '-v', `${dir}:/wall-clock/of-this-node:ro`];
  return [...volumes, ...env.flatMap(([name, value]) => ['-e', `${name}=${value}`])];
}
