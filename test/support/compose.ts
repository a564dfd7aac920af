// Runs the Docker Compose cluster of deploy/ for tests.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get, type RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { dockerCompose } from '../../deploy/docker-compose.ts';
import type { Place } from '../chaos/docker/network.ts';
import { nodeLogs } from './evidence/node-logs.ts';
import { snapshots } from './evidence/snapshots.ts';
import { eventually } from './wait.ts';

const run = promisify(execFile);
const ROOT = new URL('../..', import.meta.url).pathname;
export const IMAGE = process.env['PHXSQL_IMAGE'] ?? 'phxsql:test';
const COMMAND_MS_MAX = 120_000;
const IMAGE_MS_MAX = 15 * 60_000;
/** The pause between two polls. */
const LOOK_MS = 300;
const OUTPUT_BYTES_MAX = 1 << 24;

export type Published = 'rw' | 'ro' | 'third' | 'http';
const INSIDE: Readonly<Record<Published, number>> = { rw: 54321, ro: 54322, third: 54323, http: 18080 };

/** The fields of `phxsql status --json` that these tests use. */
export type ComposeStatus = Readonly<{
  master: number | null;
  epoch: number;
  warnings: readonly string[];
  nodes: readonly Readonly<{ id: number; state: string; reason: string; gtidExecuted: string | null }>[];
}>;

export type ComposeOptions = Readonly<{
  /** The default is 3. */
  nodes?: 3 | 5;
  /** Extra compose files, which are applied after ours. */
  files?: readonly string[];
  env?: Readonly<Record<string, string>>;
}>;

/** Returns null if a Docker daemon answers, and otherwise a message that says it does not. */
export async function dockerMissing(): Promise<string | null> {
  const info = await run('docker', ['info', '--format', '{{.ServerVersion}}'], { timeout: 20_000 }).then(
    ({ stdout }) => stdout.trim(),
    () => '',
  );
  return info === '' ? 'no Docker daemon answers' : null;
}

/** Builds the base image and the image with the scripts in deploy/. Docker reuses what it has cached. */
export async function buildImage(name = IMAGE, more: NodeJS.ProcessEnv = {}): Promise<void> {
  const options = { cwd: ROOT, timeout: IMAGE_MS_MAX, maxBuffer: OUTPUT_BYTES_MAX };
  await run(process.execPath, ['deploy/base-image.ts'], options);
  const env = { ...process.env, ...more, PHXSQL_APT_MIRROR: process.env['PHXSQL_APT_MIRROR'] ?? 'machine' };
  await run(process.execPath, ['deploy/image.ts', name], { ...options, env });
}

/** A cluster from deploy/compose.yaml with a unique project name. Docker chooses its ports on loopback. */
export class ComposeCluster implements AsyncDisposable {
  readonly project: string;
  readonly nodes: readonly number[];
  readonly #command: readonly string[];
  readonly #files: readonly string[];
  #env: NodeJS.ProcessEnv;
  readonly #dir: string;
  #password = '';
  #gone = false;
  /** The cluster's authority and read token, which /status requires. */
  #access: RequestOptions | undefined;
  readonly #ports = new Map<string, { host: string; port: number }>();

  private constructor(command: readonly string[], dir: string, { nodes = 3, files = [], env = {} }: ComposeOptions) {
    this.project = `phxsql-test-${randomBytes(4).toString('hex')}`;
    this.nodes = Array.from({ length: nodes }, (_, i) => i + 1);
    this.#command = command;
    this.#dir = dir;
    nodeLogs.watch(dir);
    snapshots.watch(dir, {
      status: () => this.status().then((whole) => ({ whole, summary: `The master is ${whole.master}.` })),
    });
    const override = join(dir, 'ports.yaml');
    writeFileSync(override, portsOverride(this.nodes));
    const own = ['deploy/compose.yaml', ...(nodes === 5 ? ['deploy/compose.five.yaml'] : [])].map((file) =>
      join(ROOT, file),
    );
    this.#files = [...own, override, ...files].flatMap((file) => ['--file', file]);
    this.#env = { ...process.env, PHXSQL_IMAGE: IMAGE, ...env };
  }

  /** Prepares the cluster without starting it. */
  static async create(options: ComposeOptions = {}): Promise<ComposeCluster> {
    const command = await dockerCompose(process.env, (line) => console.log(line));
    return new ComposeCluster(command, mkdtempSync(join(tmpdir(), 'phxsql-compose-')), options);
  }

  /** `docker compose ARGS` for this cluster. */
  async compose(args: readonly string[], timeoutMs = COMMAND_MS_MAX): Promise<string> {
    const [file = 'docker', ...first] = this.#command;
    const all = [...first, '--project-name', this.project, ...this.#files, ...args];
    const { stdout } = await run(file, all, {
      env: this.#env,
      timeout: timeoutMs,
      maxBuffer: OUTPUT_BYTES_MAX,
      cwd: ROOT,
    });
    return stdout;
  }

  /** Makes `up` use a new image from now on, which differs only in a label. */
  async takeNextImage(): Promise<void> {
    const image = `${this.project}:next`;
    const built = run('docker', ['build', '--tag', image, '-'], { timeout: COMMAND_MS_MAX });
    built.child.stdin?.end(`FROM ${IMAGE}\nLABEL next="yes"\n`);
    await built;
    this.#env = { ...this.#env, PHXSQL_IMAGE: image };
  }

  async up(): Promise<void> {
    await this.compose(['up', '--detach']);
  }

  /** Removes the cluster's containers, network and volumes. */
  async down(): Promise<void> {
    if (this.#gone) return;
    await snapshots.release(this.#dir);
    writeFileSync(join(this.#dir, 'output.log'), await this.compose(['logs', '--no-color']).catch(String));
    nodeLogs.release(this.#dir);
    await this.compose(['down', '--volumes', '--timeout', '1', '--remove-orphans']);
    this.#gone = true;
    await run('docker', ['image', 'rm', '--force', `${this.project}:next`]).catch(() => {});
    rmSync(this.#dir, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.down();
  }

  container(node: number): string {
    return `${this.project}-node${node}-1`;
  }

  /** Runs `docker ARGS` on a node's container, for example kill, pause or restart. */
  async docker(args: readonly string[], node: number): Promise<string> {
    const { stdout } = await run('docker', [...args, this.container(node)], { timeout: COMMAND_MS_MAX });
    return stdout;
  }

  /** Returns the address, pid and gateway of each container. */
  async places(): Promise<readonly (Place & { gateway: string })[]> {
    const format = '{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Gateway}}{{end}}';
    return Promise.all(
      this.nodes.map(async (node) => {
        const [pid, ip = '', gateway = ''] = (await this.docker(['inspect', '--format', format], node))
          .trim()
          .split(' ');
        return { node, ip, pid: Number(pid) > 0 ? Number(pid) : null, gateway };
      }),
    );
  }

  /** Runs a command in a node's container. Pass root as `user` for more privileges than the node has. */
  async exec(node: number, command: readonly string[], user = 'phxsql'): Promise<string> {
    const { stdout } = await run('docker', ['exec', '--user', user, this.container(node), ...command], {
      timeout: COMMAND_MS_MAX,
      maxBuffer: OUTPUT_BYTES_MAX,
    });
    return stdout;
  }

  async rootPassword(): Promise<string> {
    if (this.#password !== '') return this.#password;
    for (const node of this.nodes) {
      try {
        this.#password = (await this.exec(node, ['cat', '/etc/phxsql/root.password'])).trim();
        return this.#password;
      } catch {
        // That container is down. Try the next, because they all have the password.
      }
    }
    throw new Error('no container runs that could tell the password of root');
  }

  /**
   * Returns the address at which a node's port is published on this machine. The result is cached. A restarted
   * container may get another port, so pass `ask` to query Docker again when a connection fails.
   */
  async port(node: number, what: Published, ask?: 'ask'): Promise<{ host: string; port: number }> {
    const key = `${node} ${what}`;
    const known = this.#ports.get(key);
    if (known !== undefined && ask === undefined) return known;
    this.#ports.delete(key);
    const said = (await this.compose(['port', `node${node}`, String(INSIDE[what])])).trim();
    const at = said.lastIndexOf(':');
    const found = { host: said.slice(0, at), port: Number(said.slice(at + 1)) };
    this.#ports.set(key, found);
    return found;
  }

  /** Gets the status over HTTPS from the first node that answers. Only the first call starts processes in a container. */
  async status(): Promise<ComposeStatus> {
    const failures: string[] = [];
    for (const node of this.nodes) {
      try {
        this.#access ??= {
          ca: await this.exec(node, ['cat', '/etc/phxsql/ca.pem']),
          headers: {
            authorization: `Bearer ${(await this.exec(node, ['cat', '/etc/phxsql/http-read.token'])).trim()}`,
          },
        };
        const to = { ...(await this.port(node, 'http')), servername: `node${node}`, path: '/status', agent: false };
        const answer = await new Promise<IncomingMessage>((resolve, reject) => {
          get({ ...to, ...this.#access, signal: AbortSignal.timeout(5_000) }, resolve).on('error', reject);
        });
        const body = await text(answer);
        if (answer.statusCode === 200) return JSON.parse(body) as ComposeStatus;
        failures.push(`node ${node}: ${answer.statusCode}`);
      } catch (error) {
        this.#ports.delete(`${node} http`);
        failures.push(`node ${node}: ${error instanceof Error ? error.message : error}`);
      }
    }
    throw new Error(failures.join('; '));
  }

  /** Waits until there is a master other than `not`. */
  async master(timeoutMs = 60_000, not: number | null = null): Promise<number> {
    return this.#patiently(`a master${not === null ? '' : ` other than node ${not}`}`, timeoutMs, async () => {
      const { master, nodes } = await this.status();
      if (master !== null && master !== not) return master;
      throw new Error(nodes.map(({ id, state, reason }) => `${id} ${state} ${reason}`).join('; '));
    });
  }

  /** Waits until every node is master or replica. */
  async healthy(timeoutMs = 120_000): Promise<ComposeStatus> {
    return this.#patiently('all nodes serve', timeoutMs, async () => {
      const status = await this.status();
      const well = status.master !== null && status.nodes.every(({ state }) => state === 'master' || state === 'slave');
      if (well) return status;
      throw new Error(status.nodes.map(({ id, state, reason }) => `${id} ${state} ${reason}`).join('; '));
    });
  }

  /** Polls slowly, because each poll may start a process. */
  #patiently<T>(what: string, timeoutMs: number, look: () => Promise<T>): Promise<T> {
    return eventually(
      what,
      async () => {
        try {
          return await look();
        } catch (error) {
          await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
          throw error;
        }
      },
      { limitMs: timeoutMs },
    );
  }

  /** Waits until the image's HEALTHCHECK passes in every container. */
  called(timeoutMs = 60_000): Promise<boolean> {
    return this.#patiently('Docker calls every container healthy', timeoutMs, async () => {
      for (const node of this.nodes) {
        const said = await this.docker(['inspect', '--format', '{{json .State.Health}}'], node);
        const { Status, Log } = JSON.parse(said) as { Status: string; Log: { ExitCode: number; Output: string }[] };
        if (Status !== 'healthy') throw new Error(`node ${node} is ${Status}: ${JSON.stringify(Log.at(-1))}`);
      }
      return true;
    });
  }

  /** Returns the last lines of every container's output. */
  logs(): Promise<string> {
    return this.compose(['logs', '--no-color', '--tail', '200']);
  }
}

function portsOverride(nodes: readonly number[]): string {
  const services = nodes.map((node) => {
    const ports = Object.values(INSIDE).map((port) => `      - "127.0.0.1::${port}"`);
    return `  node${node}:\n    ports: !override\n${ports.join('\n')}\n`;
  });
  return `services:\n${services.join('')}`;
}
