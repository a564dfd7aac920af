// Runs a PhxSQL cluster in containers for chaos tests.

import { chownSync, cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DockerComposeEnvironment, Wait } from 'testcontainers';
import { reasonOf } from '../../../base/errors.ts';
import { NotNow } from '../../../chaos/target/target.ts';
import { dockerCompose } from '../../../deploy/docker-compose.ts';
import { CPU_PERIOD_US } from '../../support/faults/cgroups.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { eventually } from '../../support/wait.ts';
import { withTimeout } from '../../support/workloads/writers.ts';
import { stateOf } from './container-state.ts';
import { makeFolder, type RunName, removeLeftovers, removeRun } from './leftovers.ts';
import type { Place } from './network.ts';
import { shell } from './shell.ts';
import { compileWallClock, WallClock } from './wall-clock.ts';

const DEPLOY = fileURLToPath(new URL('../../../deploy/', import.meta.url));
/** The uid of the image's user. */
const UID = 3306;
const DATA_MIB = 1536;
const STORE_MIB = 384;
const KEPT_OF_REMOVED = ['log', 'store'];
/**
 * A new node gets four times the CPU share of an initial one. It must execute the whole run's writes within minutes,
 * and has no cores of its own. With an equal share of two busy cores, its applier coordinator ran for 0.7 s and waited
 * for 23 s.
 */
const NEWCOMER_CPU_SHARES = 4096;
const LOG_CHARS_SHOWN = 1500;
const UP_MS_MAX = 240_000;
const GONE_MS_MAX = 60_000;
const PAUSED_MS_MAX = 10_000;
const MEMBERS_MS_MAX = 220_000;
const DAY_MS = 86_400_000;
const EXEC_WAS_KILLED = /^docker exec \S+ \S+: (137|143): /;

/** The nodes keep less of the log than usual, because their disks are small. */
const SETTINGS = `[log]
keep_hours = 1
keep_gib = 0.05
cap_gib = 0.15
`;

/**
 * Runs deploy/compose.yaml as users do, with overrides for chaos tests: IP addresses instead of names, small disks, and
 * a library that moves wall clocks. All files are in one folder, and the project has a unique name.
 */
export class Containers implements AsyncDisposable {
  readonly dir: string;
  /** The current members. */
  nodes: readonly number[];
  readonly project: RunName;
  readonly gateway: string;
  readonly #clocks = new Map<number, WallClock>();
  readonly #clockLibrary: string | null;
  readonly #disks = new Map<string, SmallDisk>();
  readonly #subnet: string;
  readonly #image: string;
  readonly #say: (line: string) => void;
  /** All nodes that were ever added during the run. */
  readonly #added: number[] = [];

  private constructor(count: number, image: string, say: (line: string) => void) {
    this.#image = image;
    this.#say = say;
    this.project = `phxchaos${process.pid}`;
    this.dir = makeFolder(this.project);
    this.nodes = Array.from({ length: count }, (_, i) => i + 1);
    this.#clockLibrary = process.env['PHXSQL_CHAOS_CLOCKS'] === 'off' ? null : compileWallClock(this.dir);
    this.#subnet = `172.30.${process.pid % 200}`;
    this.gateway = `${this.#subnet}.1`;
  }

  /** @throws an error that names the missing prerequisite */
  static async up(count: 3 | 5, say: (line: string) => void): Promise<Containers> {
    if (SmallDisk.obstacle !== '') throw new Error(`chaos in containers: ${SmallDisk.obstacle}`);
    const image = process.env['PHXSQL_IMAGE'] ?? 'phxsql:latest';
    await shell(['docker', 'image', 'inspect', image]).catch(() => {
      throw new Error(`chaos in containers: there is no image ${image}, or no Docker: npm run image makes it`);
    });
    await removeLeftovers(say);
    const compose = await dockerCompose(process.env, say);
    const containers = new Containers(count, image, say);
    try {
      containers.#prepare();
      await withTimeout(containers.#environment(compose).up(), UP_MS_MAX);
    } catch (error) {
      await containers[Symbol.asyncDispose]();
      throw error;
    }
    return containers;
  }

  get configFile(): string {
    return join(this.dir, 'keys', 'node-1', 'node.toml');
  }

  get rootPasswordFile(): string {
    return join(this.dir, 'keys', 'node-1', 'root.password');
  }

  ipOf(node: number): string {
    return `${this.#subnet}.${10 + node}`;
  }

  nameOf(node: number): string {
    return `${this.project}-node${node}-1`;
  }

  disk(node: number, which: 'data' | 'store'): SmallDisk {
    const disk = this.#disks.get(`${which}${node}`);
    if (disk === undefined) throw new Error(`there is no node ${node}`);
    return disk;
  }

  get canMoveClocks(): boolean {
    return this.#clockLibrary !== null;
  }

  /** Steps a node's wall clock to `offsetMs` from the true time. */
  setClock(node: number, offsetMs: number): void {
    const clock = this.#clocks.get(node);
    if (clock === undefined) throw new Error(`there is no node ${node}`);
    clock.set(offsetMs);
  }

  /**
   * Checks that signals and clock changes reach the containers. Call it while the cluster is healthy. Later, a failed
   * signal would look like the effect of another fault, and a clock that did not move would go unnoticed.
   */
  async requireFaultsArrive(): Promise<void> {
    if (!(await this.signal(1, [1], 'SIGCONT'))) throw new Error('signals do not reach processes in the containers');
    if (!this.canMoveClocks) return;
    this.setClock(1, DAY_MS);
    const inside = Number(await shell(['docker', 'exec', this.nameOf(1), 'node', '-p', 'Date.now()']));
    this.setClock(1, 0);
    if (inside > Date.now() + DAY_MS / 2) return;
    throw new Error('the clocks of the containers do not move: PHXSQL_CHAOS_CLOCKS=off goes without');
  }

  places(): Promise<readonly Place[]> {
    return Promise.all(
      this.nodes.map(async (node) => ({ node, ip: this.ipOf(node), pid: (await stateOf(this.nameOf(node))).pid })),
    );
  }

  /**
   * Signals processes by their pids inside the container, as their own user. Returns false if all have exited.
   * @throws NotNow while the container is down or paused
   */
  async signal(node: number, pids: readonly number[], signal: string): Promise<boolean> {
    await this.#runs(node);
    const script = `for pid in ${pids.join(' ')}; do kill -${signal.replace('SIG', '')} $pid && echo $pid || [ ! -e /proc/$pid ] || exit 1; done`;
    try {
      return (await shell(['docker', 'exec', this.nameOf(node), 'sh', '-c', script])) !== '';
    } catch (error) {
      const said = reasonOf(error);
      // When the supervisor dies, the container stops, and that kills the shell that sent the signal.
      if (EXEC_WAS_KILLED.test(said)) return true;
      throw endedWithContainer(said) || !this.nodes.includes(node) ? new NotNow(said) : error;
    }
  }

  /** Signals the containers, waits until they have stopped, and starts them again. */
  async restart(nodes: readonly number[], signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const names = nodes.map((node) => this.nameOf(node));
    // A paused container does not handle signals.
    for (const node of nodes) await this.thaw(node).catch(() => {});
    await shell(['docker', 'kill', '--signal', signal, ...names]).catch(() => {});
    await eventually(
      'the containers end',
      async () => {
        const states = await Promise.all(names.map(stateOf));
        return states.every(({ running }) => !running);
      },
      { limitMs: GONE_MS_MAX },
    );
    await shell(['docker', 'start', ...names]);
  }

  /** @throws NotNow while the container is down or paused */
  async freeze(node: number): Promise<void> {
    await this.#runs(node);
    // Retry, because runc reports "unable to freeze" while processes are busy forking.
    await eventually(
      `node ${node} is paused`,
      async () => {
        if ((await this.#state(node)) !== 'paused') await shell(['docker', 'pause', this.nameOf(node)]);
        return true;
      },
      { limitMs: PAUSED_MS_MAX },
    );
  }

  /** Unpauses a container. Does nothing if it was restarted or removed in the meantime. */
  async thaw(node: number): Promise<void> {
    if (!this.nodes.includes(node)) return;
    if ((await this.#state(node)) === 'paused') await shell(['docker', 'unpause', this.nameOf(node)]);
  }

  /** Null removes the limit. It retries, because another fault may be restarting or removing the container. */
  async limitCpu(node: number, cores: number | null): Promise<void> {
    const quota = cores === null ? -1 : Math.round(cores * CPU_PERIOD_US);
    await eventually(
      `the CPU limit of node ${node} changes`,
      async () => {
        if (this.nodes.includes(node)) await shell(['docker', 'update', `--cpu-quota=${quota}`, this.nameOf(node)]);
        return true;
      },
      { limitMs: GONE_MS_MAX },
    );
  }

  async #state(node: number): Promise<string> {
    return (await stateOf(this.nameOf(node))).status;
  }

  async #runs(node: number): Promise<void> {
    const state = await this.#state(node);
    if (state !== 'running') throw new NotNow(`the container of node ${node} is ${state}`);
  }

  /** Unpauses and starts all containers. */
  async runAll(): Promise<void> {
    for (const node of this.nodes) {
      await this.thaw(node).catch(() => {});
      await shell(['docker', 'start', this.nameOf(node)]);
    }
  }

  /** Adds a node as an operator would: create its configuration and certificates, start it, run `phxsql member add`. */
  async addNode(): Promise<number> {
    const known = [...this.nodes, ...this.#added];
    const node = Math.max(...known) + 1;
    const hosts = Array.from({ length: node }, (_, i) => this.ipOf(i + 1)).join(',');
    const run = ['docker', 'run', '--cap-drop', 'ALL'];
    const files = [
      '-v',
      `${join(this.dir, 'keys')}:/setup`,
      '-v',
      `${join(this.dir, 'settings.toml')}:/settings.toml:ro`,
    ];
    const init = ['init', `--hosts=${hosts}`, '--out=/setup', '--settings=/settings.toml'];
    await shell([...run, '--rm', '--network', 'none', ...files, this.#image, ...init]);
    this.#added.push(node);
    const { volumes, env } = this.#equip(node);
    const place = ['--name', this.nameOf(node), '--network', `${this.project}_phxsql`, '--ip', this.ipOf(node)];
    const given = [
      `--cpu-shares=${NEWCOMER_CPU_SHARES}`,
      // As in compose.yaml. Otherwise the redo log is sized for the whole machine, and does not fit on the small disk.
      '--env=PHXSQL_SERVER_MEMORY=1G',
      ...volumes.map((volume) => `--volume=${volume}`),
      ...Object.entries(env).map(([name, value]) => `--env=${name}=${value}`),
    ];
    await shell([...run, '--detach', '--restart', 'unless-stopped', ...place, ...given, this.#image, 'node']);
    this.nodes = [...this.nodes, node];
    try {
      await this.#join(node);
    } catch (error) {
      // Undo the partial join, because the fault has not begun. The original error is the one to report.
      await this.removeNode(node).catch(() => {});
      throw error;
    }
    return node;
  }

  /** Runs `phxsql member add`, and repeats it if another fault stopped the container while it ran. */
  async #join(node: number): Promise<void> {
    const command = ['docker', 'exec', this.nameOf(node), 'phxsql', 'member', 'add', '--timeout', '200'];
    const { refusal } = await eventually(
      `node ${node} joins`,
      async () => {
        const said = await shell(command, MEMBERS_MS_MAX).then(() => '', reasonOf);
        if (endedWithContainer(said)) throw new Error(said);
        return { refusal: said };
      },
      { limitMs: MEMBERS_MS_MAX },
    );
    if (refusal !== '') throw new Error(refusal);
  }

  /** Removes a node through any other node that answers. */
  async removeNode(node: number): Promise<void> {
    const command = ['phxsql', 'member', 'remove', String(node), '--timeout', '60'];
    const others = this.nodes.filter((each) => each !== node);
    await eventually(
      `node ${node} is removed`,
      async () => {
        const refusals: string[] = [];
        for (const other of others) {
          const refusal = await shell(['docker', 'exec', this.nameOf(other), ...command]).then(() => null, reasonOf);
          if (refusal === null) return true;
          refusals.push(refusal);
        }
        if (isGone(refusals)) return true;
        throw new Error(refusals.at(-1));
      },
      { limitMs: MEMBERS_MS_MAX },
    );
    this.nodes = this.nodes.filter((each) => each !== node);
    await shell(['docker', 'rm', '--force', this.nameOf(node)]);
    // Free its data, because the disks are in memory and a long run adds many nodes.
    const data = this.disk(node, 'data').path;
    for (const name of readdirSync(data))
      if (!KEPT_OF_REMOVED.includes(name)) rmSync(join(data, name), { recursive: true, force: true });
  }

  /** Saves each container's output and the log files of its processes. */
  async keepLogs(out: string): Promise<void> {
    for (const node of [...new Set([...this.nodes, ...this.#added])]) {
      const dir = join(out, 'logs', `node-${node}`);
      mkdirSync(dir, { recursive: true });
      const script = 'docker logs "$1" > "$2" 2>&1';
      await shell(['sh', '-c', script, 'sh', this.nameOf(node), join(dir, 'container.log')]).catch(() => {});
      const files = join(this.dir, `data-${node}`, 'log');
      if (existsSync(files)) cpSync(files, dir, { recursive: true });
    }
  }

  /** Returns the end of each container's output, for an error message. */
  async logs(): Promise<string> {
    const ends = this.nodes.map(async (node) => {
      const all = await shell(['sh', '-c', 'docker logs --tail 200 "$1" 2>&1', 'sh', this.nameOf(node)]);
      return `node ${node}: ${all.slice(-LOG_CHARS_SHOWN)}`;
    });
    return (await Promise.all(ends)).join('\n');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await removeRun(this.project, this.dir, this.#say);
  }

  /**
   * Turns off two features of testcontainers. Its reaper needs an image from a registry and knows nothing of mounted
   * disks, so leftovers.ts cleans up instead. Its wait strategy would remove an unhealthy cluster before its logs were
   * read.
   */
  #environment([executablePath = 'docker', plugin]: readonly string[]): DockerComposeEnvironment {
    const five = this.nodes.length === 5 ? ['compose.five.yaml'] : [];
    const executable = plugin === undefined ? ({ executablePath, standalone: true } as const) : { executablePath };
    return new DockerComposeEnvironment(DEPLOY, ['compose.yaml', ...five, join(this.dir, 'chaos.yaml')])
      .withProjectName(this.project)
      .withClientOptions({ executable })
      .withAutoCleanup(false)
      .withDefaultWaitStrategy(Wait.forAll([]));
  }

  #prepare(): void {
    const keys = ownFolder(join(this.dir, 'keys'));
    writeFileSync(join(this.dir, 'settings.toml'), SETTINGS, { mode: 0o644 });
    const services: string[] = [];
    const keyVolumes: string[] = [`${keys}:/setup`, `${join(this.dir, 'settings.toml')}:/settings.toml:ro`];
    for (const node of this.nodes) {
      keyVolumes.push(`${ownFolder(join(keys, `node-${node}`))}:/setup/node-${node}`);
      services.push(this.#service(node));
    }
    const hosts = this.nodes.map((node) => this.ipOf(node)).join(',');
    const setup = [
      '  setup:',
      // This machine reads root's password from the keys, so it must not move to a volume.
      '    environment: { PHXSQL_COMPOSE: "" }',
      `    command: [init, "--hosts=${hosts}", "--out=/setup", "--settings=/settings.toml", "--root-password-file=/run/secrets/root_password"]`,
      `    volumes: ${JSON.stringify(keyVolumes)}`,
    ];
    const network = ['networks:', '  phxsql:', `    ipam: { config: [ { subnet: "${this.#subnet}.0/24" } ] }`];
    writeFileSync(join(this.dir, 'chaos.yaml'), [`services:`, ...setup, ...services, ...network, ''].join('\n'));
  }

  #service(node: number): string {
    const { volumes, env } = this.#equip(node);
    return [
      `  node${node}:`,
      '    ports: !reset []',
      `    networks: { phxsql: { ipv4_address: "${this.ipOf(node)}" } }`,
      `    volumes: ${JSON.stringify(volumes)}`,
      `    environment: ${JSON.stringify(env)}`,
    ].join('\n');
  }

  /** Creates the disks and the clock of a node, and returns the volumes and environment that its container needs. */
  #equip(node: number): Readonly<{ volumes: readonly string[]; env: Readonly<Record<string, string>> }> {
    const data = join(this.dir, `data-${node}`);
    const store = join(data, 'store');
    const clock = join(this.dir, `clock-${node}`);
    this.#disks.set(`data${node}`, SmallDisk.mount(data, DATA_MIB));
    this.#disks.set(`store${node}`, SmallDisk.mount(store, STORE_MIB));
    this.#clocks.set(node, new WallClock(clock));
    const volumes = [
      `${join(this.dir, 'keys', `node-${node}`)}:/etc/phxsql:ro`,
      `${ownFolder(data)}:/var/lib/phxsql`,
      `${ownFolder(store)}:/var/lib/phxsql/store`,
    ];
    if (this.#clockLibrary === null) return { volumes, env: {} };
    volumes.push(`${this.#clockLibrary}:/wall-clock/library.so:ro`, `${clock}:/wall-clock/of-this-node:ro`);
    return { volumes, env: WallClock.env('/wall-clock/library.so', '/wall-clock/of-this-node') };
  }
}

/**
 * Tells from the other nodes' refusals to remove a node whether it is already gone. Either an earlier removal succeeded
 * and its response was lost, or the node never joined. Most of them must say so, because a single node may not have
 * heard of the join yet.
 */
export function isGone(refusals: readonly string[]): boolean {
  return refusals.filter((each) => each.includes('is not a member')).length * 2 > refusals.length;
}

/**
 * Tells whether an error from `docker exec` means that the container was killed, stopped, paused or not yet running.
 */
export const endedWithContainer = (refusal: string): boolean =>
  EXEC_WAS_KILLED.test(refusal) ||
  /is (not running|paused|restarting)|: 126: |OCI runtime exec failed|unable to upgrade to tcp/.test(refusal);

/** Creates a folder that the image's user can write to. */
function ownFolder(path: string): string {
  mkdirSync(path, { recursive: true, mode: 0o700 });
  chownSync(path, UID, UID);
  return path;
}
