// Runs a real cluster with one network namespace for each node, and cuts links between the nodes.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cut } from '../../../chaos/target/target.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { program } from '../cluster.ts';
import { Hosts, type RunOptions, type Said } from '../hosts.ts';
import { eventually } from '../wait.ts';

const WRITER = fileURLToPath(new URL('../workloads/timed-writer.ts', import.meta.url));
const PHXSQL = `${process.execPath} ${program()}`;
const CLIENT = 'client';

/** An acknowledged write: when it was acknowledged, through which node's port, and on which master. */
export type Write = Readonly<{ at: number; through: number; master: number }>;

/** A client that reaches every node writes through each of them all the time. This needs root and iptables. */
export class PartitionedCluster implements Disposable {
  readonly ids: readonly number[];
  readonly #hosts: Hosts;
  readonly #record: string;

  private constructor(ids: readonly number[], hosts: Hosts) {
    this.ids = ids;
    this.#hosts = hosts;
    this.#record = join(hosts.dir, 'writes');
  }

  /** `env` holds more variables for each node, in the order of their ids. */
  static async start(size: number, env: NodeJS.ProcessEnv[] = []): Promise<PartitionedCluster> {
    const cluster = await PartitionedCluster.onlyHosts(size);
    try {
      await cluster.#launch(env);
      return cluster;
    } catch (error) {
      cluster[Symbol.dispose]();
      throw error;
    }
  }

  /** Makes the hosts, on which the caller starts the nodes. */
  static async onlyHosts(size: number): Promise<PartitionedCluster> {
    const ids = Array.from({ length: size }, (_, i) => i + 1);
    const addresses = Object.fromEntries(ids.map((id) => [hostOf(id), addressOf(id)]));
    return new PartitionedCluster(ids, await Hosts.start({ ...addresses, [CLIENT]: addressOf(100) }));
  }

  /** The words before a command that is to run on the host `client`. */
  get onClient(): readonly string[] {
    return this.#hosts.enter(CLIENT);
  }

  async startNode(id: number, env: NodeJS.ProcessEnv = {}): Promise<void> {
    await this.#run(hostOf(id), `(${PHXSQL} node --config prod/node-${id}/node.toml > node-${id}.log 2>&1 &)`, { env });
  }

  async #launch(env: readonly NodeJS.ProcessEnv[]): Promise<void> {
    const names = this.ids.map(hostOf);
    await this.#run(CLIENT, `${PHXSQL} init --hosts ${names.join(',')} --out prod`);
    for (const id of this.ids) await this.startNode(id, env[id - 1]);
    writeFileSync(this.#record, '');
    const writer = `${process.execPath} ${WRITER} ${this.#record} prod/node-1/root.password ${names.join(' ')}`;
    await this.#run(CLIENT, writer, { leaveAfter: /writing/ });
    await eventually('a write', () => this.writesSince(0).length > 0, { limitMs: 200_000, everyMs: 500 });
  }

  /** Waits until every node is master or replica. A former master first has to restart its mysqld. */
  async healthy(): Promise<void> {
    const status = `${PHXSQL} status --json --config prod/node-1/node.toml`;
    const serving = async (): Promise<boolean> => {
      const states = (await this.#run(hostOf(1), status)).match(/"state": ?"(master|slave)"/g);
      return states?.length === this.ids.length;
    };
    await eventually('all nodes', serving, { everyMs: 1000 });
  }

  /** Drops the packets of exactly these links from now on, in the direction that each one names. */
  async cut(cuts: readonly Cut[]): Promise<void> {
    await Promise.all(
      this.ids.map((id) => {
        const drops = cuts.filter(([, to]) => to === id).map(([from]) => `-A INPUT -s ${addressOf(from)} -j DROP`);
        return this.#run(hostOf(id), 'iptables-restore -w', { input: ['*filter', ...drops, 'COMMIT', ''].join('\n') });
      }),
    );
  }

  /** Returns the links between a node and all others. */
  linksOf(id: number): readonly Cut[] {
    return this.ids
      .filter((other) => other !== id)
      .flatMap((other): Cut[] => [
        [id, other],
        [other, id],
      ]);
  }

  /** Runs a command as `phxsql` does, and returns its output. It throws if that fails. */
  async succeed(id: number | null, args: string): Promise<string> {
    const { code, output } = await this.phxsql(id, args);
    if (code !== 0) throw new Error(`phxsql ${args} has exited with ${code}: ${output}`);
    return output;
  }

  writesSince(time: number): readonly Write[] {
    const lines = [...readFileSync(this.#record, 'utf8').matchAll(/^(\d+) db(\d+) db(\d+)\n/gm)];
    return lines
      .map(([, at, through, master]) => ({ at: Number(at), through: Number(through), master: Number(master) }))
      .filter(({ at }) => at >= time);
  }

  /** Runs a shell command on a node's host, or with null on the client's. It resolves whatever the exit code is. */
  shell(id: number | null, command: string): Promise<Said> {
    const options = { timeoutMs: 200_000, env: { PHXSQL_CACHE: defaultCacheDir(process.env) } };
    return this.#hosts.run(id === null ? CLIENT : hostOf(id), this.#hosts.dir, command, options);
  }

  /** Runs a command of phxsql with a node's configuration on its host, or with null on the client's host. */
  phxsql(id: number | null, args: string): Promise<Said> {
    return this.shell(id, `${PHXSQL} ${args}${id === null ? '' : ` --config prod/node-${id}/node.toml`}`);
  }

  /** Asks a node's HTTP port from the client's host. Only the lines that match `only` are kept of a long answer. */
  async http(id: number, path: string, only = '.'): Promise<Readonly<{ code: number; body: string }>> {
    const ask = `exec 4<>/dev/tcp/${hostOf(id)}/18080 && printf 'GET %s HTTP/1.0\\r\\n\\r\\n' '${path}' >&4`;
    const answer = await this.#run(CLIENT, `${ask} && grep -E '^HTTP|${only}' <&4`);
    return { code: Number(answer.split(' ')[1]), body: answer.split('\r\n').at(-1) ?? '' };
  }

  async #run(host: string, command: string, options: Partial<RunOptions> = {}): Promise<string> {
    // The hosts have homes of their own, and would each download MySQL.
    const env = { PHXSQL_CACHE: defaultCacheDir(process.env), ...options.env };
    const said = await this.#hosts.run(host, this.#hosts.dir, command, { timeoutMs: 60_000, ...options, env });
    if (said.code) throw new Error(`${host}: ${command}: ${said.output}`);
    return said.output;
  }

  [Symbol.dispose](): void {
    this.#hosts[Symbol.dispose]();
  }
}

const hostOf = (id: number): string => `db${id}`;
const addressOf = (id: number): string => `10.0.0.${id}`;
