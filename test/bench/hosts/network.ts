// Makes the three hosts on which every set-up of a benchmark runs.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hasNetem } from '../../chaos/docker/netem.ts';
import { whenInterrupted } from '../interrupt.ts';
import { Host, linesOf, loopbackTrio, type Trio } from './host.ts';
import {
  JUMBO_MTU,
  type LinkShape,
  linkDirectly,
  linkWithDelayLine,
  linkWithNetem,
  type Pair,
  type Shaper,
} from './links.ts';

const PING = fileURLToPath(new URL('ping.ts', import.meta.url));
/** RFC 2544 reserves 198.18.0.0/15 for benchmarks. Each address gets a route of its own, so no other is affected. */
const SUBNET = `198.18.${process.pid % 256}`;

/** What lies between the hosts. */
export type NetworkKind = 'netem' | 'delay line' | 'loopback';

/** Says why this process cannot make hosts with a delay between them, or returns null if it can. */
export function networkObstacle(): string | null {
  if (process.getuid?.() !== 0) return 'network namespaces need root';
  const veth = ['ip', 'link', 'add', 'one', 'type', 'veth', 'peer', 'name', 'two'];
  const tried = spawnSync('unshare', ['--net', ...veth], { encoding: 'utf8' });
  if (tried.status !== 0) return `no network namespace can be made (${tried.error?.message ?? tried.stderr.trim()})`;
  if (hasNetem() || (existsSync('/dev/net/tun') && spawnSync('cc', ['--version']).status === 0)) return null;
  return 'a delay needs either netem, or /dev/net/tun and cc';
}

export const bestNetworkKind = (): NetworkKind => (hasNetem() ? 'netem' : 'delay line');

/**
 * Each host is a network namespace with a delayed link to each other host. This process and its clients have a link
 * without delay to every host, so they are always next to the master, whichever host that is.
 *
 * The namespaces have no names and last only as long as their processes, so even kill -9 leaves none behind.
 */
export class Network implements AsyncDisposable {
  readonly #dir = mkdtempSync(join(tmpdir(), 'phx-bench-'));
  readonly #here = new Host(`${SUBNET}.254`, this.#dir);
  #hosts: Trio = loopbackTrio(this.#dir);
  #shaper: Shaper | null = null;
  #pairs: readonly Pair[] = [];
  /** The kernel removes the links of an ended namespace too, but only after a while. */
  readonly #unlinks: (() => void)[] = [];
  #closing: Promise<void> | undefined;

  /** Networks that exist at the same time differ in `index`, which gives their hosts other addresses. */
  static async start(kind: NetworkKind, mtu: number = JUMBO_MTU, index = 0): Promise<Network> {
    const network = new Network();
    whenInterrupted(() => network[Symbol.asyncDispose]());
    try {
      if (kind !== 'loopback') await network.#build(kind, mtu, 3 * index);
      return network;
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
  }

  get hosts(): Trio {
    return this.#hosts;
  }

  /** Takes effect at once, also on open connections. Loopback has no delay to set. */
  async setRoundTrip(ms: number): Promise<void> {
    await this.shape({ roundTripMs: ms });
  }

  /** Changes all links, or those of one host, or the one between two hosts. */
  async shape(shape: LinkShape, ...ends: readonly Host[]): Promise<void> {
    for (const pair of this.#pairs) {
      if (ends.every((host) => pair.includes(host))) await this.#shaper?.(pair, shape);
    }
  }

  /** Returns the median round trip between two hosts in ms. It includes the time that the machine itself takes. */
  async measureRoundTrip(): Promise<number> {
    const ping = (host: Host, ...args: readonly string[]): Promise<string> =>
      linesOf(host.spawn([process.execPath, PING, ...args], { stdio: ['ignore', 'pipe', 'inherit'] }), 'ping.ts')();
    const [from, to] = this.#hosts;
    return Number(await ping(from, to.address, await ping(to, to.address)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    for (const host of this.#hosts) await host[Symbol.asyncDispose]();
    for (const unlink of this.#unlinks) unlink();
    await this.#here[Symbol.asyncDispose]();
    // The children of a killed server may still be writing.
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  }

  async #build(kind: NetworkKind, mtu: number, before: number): Promise<void> {
    this.#hosts = await Promise.all([this.#newHost(before + 1), this.#newHost(before + 2), this.#newHost(before + 3)]);
    const [a, b, c] = this.#hosts;
    for (const host of this.#hosts) this.#unlinks.push(linkDirectly([this.#here, host], mtu));
    const pairs = [[a, b] as const, [a, c] as const, [b, c] as const];
    this.#pairs = pairs;
    this.#shaper = kind === 'netem' ? linkWithNetem(pairs, mtu) : await linkWithDelayLine(pairs, mtu, this.#here);
  }

  async #newHost(id: number): Promise<Host> {
    const script = 'ip link set lo up && echo ready && exec sleep infinity';
    const keeper = this.#here.spawn(['unshare', '--net', 'sh', '-c', script], { stdio: ['ignore', 'pipe', 'inherit'] });
    await linesOf(keeper, 'unshare --net')();
    return new Host(`${SUBNET}.${id}`, this.#dir, `/proc/${keeper.pid}/ns/net`);
  }
}
