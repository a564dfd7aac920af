// Injects network faults between containers.

import { type ChildProcess, fork } from 'node:child_process';
import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import type { Cut } from '../../../chaos/target/target.ts';
import type { DelayAnswer, DelayCommand } from './delay-proxy.ts';
import { type Delay, hasNetem, netemCommand } from './netem.ts';
import { shell } from './shell.ts';

const CHAIN = 'PHXSQL_CHAOS';
/**
 * Replaces our chain in both tables in one step, so that a continuing partition never has a gap. Docker's own rules are
 * left alone.
 */
const REPLACE = `set -e
printf '%s' "$1" | iptables-restore -w --noflush
for table in filter nat; do
  iptables -w -t $table -C OUTPUT -j "$2" 2>/dev/null || iptables -w -t $table -I OUTPUT -j "$2"
done`;
/** Docker gives this name to a container's only interface. */
const DEVICE = 'eth0';
/** A restarted container is noticed within this time, which is less than its processes need to start. */
const WATCH_MS = 100;
/** A container that has had no rules for this long has escaped the partition. */
const BARE_MS_MAX = 5_000;

/** A container's address, and the pid of a process in its network namespace. `pid` is null if it is not running. */
export type Place = Readonly<{ node: number; ip: string; pid: number | null }>;

/** Runs a command in the network namespace of a process. */
export type Inside = (pid: number, ...argv: readonly string[]) => Promise<string>;

export const nsenter: Inside = (pid, ...argv) => shell(['nsenter', '--target', String(pid), '--net', ...argv], 20_000);

/** Checks the namespace and not just the pid, because a zombie still has a pid but no network namespace. */
const runs = (pid: number | null): boolean => pid !== null && existsSync(`/proc/${pid}/ns/net`);

/**
 * Creates partitions and slow links between containers, using iptables in their network namespaces. The namespaces are
 * entered from outside, so the image needs neither iptables nor privileges. Blocked packets are dropped at the sender.
 * Links are slowed by netem if the kernel has it, and by our delay proxy otherwise.
 *
 * The rules vanish with the namespace, so they are applied again whenever a container restarts, even if Docker
 * restarted it.
 */
export class ContainerNetwork implements AsyncDisposable {
  readonly #places: () => Promise<readonly Place[]>;
  readonly #gateway: string;
  readonly #port: number;
  readonly #inside: Inside;
  /** The containers' pids at the time when they got their rules. */
  #pids: readonly (number | null)[] = [];
  #applying: Promise<void> = Promise.resolve();
  #watching = false;
  /** Records since when, and why, a restarted container has had no rules. */
  #bare: Readonly<{ since: number; why: Error }> | null = null;
  #cuts: readonly Cut[] = [];
  readonly #netem: boolean;
  /** With netem, this holds the delay in ms of each slow node. */
  readonly #delays = new Map<number, number>();
  /** The delays last applied to each pid's namespace. Applying them again would drop the packets in flight. */
  readonly #delaysGiven = new Map<number, readonly Delay[]>();
  /** Without netem, this holds each slow node's proxy and the proxy's port for each link. */
  readonly #slow = new Map<number, Readonly<{ proxy: ChildProcess; ports: ReadonlyMap<string, number> }>>();

  /** `port` is the port on which the nodes talk to each other. */
  constructor(
    gateway: string,
    port: number,
    places: () => Promise<readonly Place[]>,
    inside = nsenter,
    netem = hasNetem(),
  ) {
    this.#netem = netem;
    this.#inside = inside;
    this.#gateway = gateway;
    this.#port = port;
    this.#places = places;
  }

  async cut(cuts: readonly Cut[]): Promise<void> {
    this.#cuts = cuts;
    for (const { proxy } of this.#slow.values()) send(proxy, { cuts });
    const bare = this.#bare;
    this.#bare = null;
    await this.#apply();
    if (bare !== null && performance.now() - bare.since > BARE_MS_MAX) {
      throw new Error(`a partition had a hole: ${bare.why.message}`, { cause: bare.why });
    }
  }

  get #wanted(): boolean {
    return this.#cuts.length > 0 || this.#slow.size > 0 || this.#delays.size > 0;
  }

  async #watch(): Promise<void> {
    this.#watching = true;
    while (this.#wanted) {
      await pause(WATCH_MS);
      if (this.#pids.every((pid) => runs(pid))) continue;
      this.#bare = await this.#apply().then(
        () => null,
        (why: Error) => ({ since: this.#bare?.since ?? performance.now(), why }),
      );
    }
    this.#watching = false;
  }

  /** Applies all rules again. Calls run one at a time. */
  #apply(): Promise<void> {
    const done = this.#applying.then(() => this.#applyNow());
    this.#applying = done.catch(() => {});
    if (this.#wanted && !this.#watching) void this.#watch();
    return done;
  }

  async #applyNow(): Promise<void> {
    const places = await this.#places();
    const has = ({ pid }: Place): number => Number(this.#pids.includes(pid));
    // Containers without rules go first. They are handled one by one, because iptables takes a lock.
    for (const place of places.toSorted((a, b) => has(a) - has(b))) {
      try {
        await this.#applyTo(place, places);
      } catch (error) {
        // A container may have stopped before Docker noticed. It gets its rules when it starts again.
        const now = (await this.#places()).find(({ node }) => node === place.node);
        if (now?.pid === place.pid && runs(place.pid)) throw error;
      }
    }
    this.#pids = places.map(({ pid }) => pid);
  }

  async #applyTo({ node, pid }: Place, places: readonly Place[]): Promise<void> {
    if (pid === null) return;
    const drops = this.#cuts.flatMap(([from, to]) => {
      const ip = places.find((place) => place.node === to)?.ip;
      return from === node && ip !== undefined ? [`-A ${CHAIN} -d ${ip} -j DROP`] : [];
    });
    const slowed = places.flatMap(({ node: other, ip }) => {
      const port = [...this.#slow.values()].map(({ ports }) => ports.get(`${node}>${other}`)).find(Boolean);
      return port === undefined ? [] : [{ toOther: `-A ${CHAIN} -p tcp -d ${ip}`, port }];
    });
    const detours = slowed.map(
      ({ toOther, port }) => `${toOther} --dport ${this.#port} -j DNAT --to-destination ${this.#gateway}:${port}`,
    );
    // Only new connections take the detour, so an older one is reset as soon as either end uses it.
    const resets = slowed.flatMap(({ toOther }) =>
      ['--dport', '--sport'].map((end) => `${toOther} ${end} ${this.#port} -j REJECT --reject-with tcp-reset`),
    );
    const table = (name: string, rules: readonly string[]): readonly string[] => [
      ...[`*${name}`, `:${CHAIN} - [0:0]`, ...rules, 'COMMIT'],
    ];
    const rules = [...table('filter', [...drops, ...resets]), ...table('nat', detours), ''].join('\n');
    await this.#inside(pid, 'sh', '-c', REPLACE, 'sh', rules, CHAIN);
    await this.#delay(node, pid, places);
  }

  async #delay(node: number, pid: number, places: readonly Place[]): Promise<void> {
    const delays = places.flatMap(({ node: other, ip }) => {
      const ms = Math.max(this.#delays.get(node) ?? 0, this.#delays.get(other) ?? 0);
      return other === node || ms === 0 ? [] : [{ ip, ms }];
    });
    if (isDeepStrictEqual(delays, this.#delaysGiven.get(pid) ?? [])) return;
    await this.#inside(pid, ...netemCommand(DEVICE, this.#port, delays));
    this.#delaysGiven.set(pid, delays);
  }

  /** Delays all traffic between `node` and its peers by `delayMs` each way. A delay of 0 ends that. */
  slow(node: number, delayMs: number): Promise<void> {
    if (!this.#netem) return this.#slowByProxy(node, delayMs);
    if (delayMs === 0) this.#delays.delete(node);
    else this.#delays.set(node, delayMs);
    return this.#apply();
  }

  async #slowByProxy(node: number, delayMs: number): Promise<void> {
    await this.#fast(node);
    if (delayMs === 0) return;
    const places = await this.#places();
    const proxy = fork(fileURLToPath(new URL('./delay-proxy.ts', import.meta.url)), {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    const ports = new Map<string, number>();
    const pairs = places.flatMap(({ node: other }) =>
      other === node ? [] : [[node, other] as const, [other, node] as const],
    );
    const open = new Promise<void>((resolve, reject) => {
      proxy.on('message', ({ key, port }: DelayAnswer) => {
        if (port > 0) ports.set(key, port);
        if (ports.size === pairs.length) resolve();
      });
      proxy.once('exit', () => reject(new Error('the delay proxy ended')));
    });
    for (const [from, to] of pairs) {
      const host = places.find((place) => place.node === to)!.ip;
      send(proxy, { open: `${from}>${to}`, listenHost: this.#gateway, host, port: this.#port, from, to });
    }
    this.#slow.set(node, { proxy, ports });
    await open;
    send(proxy, { delay: delayMs });
    send(proxy, { cuts: this.#cuts });
    await this.#apply();
  }

  /** Removes all partitions and delays. */
  async heal(): Promise<void> {
    for (const node of [...this.#slow.keys()]) await this.#fast(node);
    this.#delays.clear();
    await this.cut([]);
  }

  async #fast(node: number): Promise<void> {
    const slow = this.#slow.get(node);
    if (slow === undefined) return;
    this.#slow.delete(node);
    try {
      await this.#apply();
    } finally {
      send(slow.proxy, { close: true });
      if (slow.proxy.connected) slow.proxy.disconnect();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { proxy } of this.#slow.values()) proxy.kill('SIGKILL');
    this.#slow.clear();
    this.#delays.clear();
    this.#cuts = [];
  }
}

function send(proxy: ChildProcess, command: DelayCommand): void {
  if (proxy.connected) proxy.send(command);
}
