import { delay, withDeadline } from '../../base/async.ts';
import type { NodeId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { NodePids } from '../../base/messages/ipc.ts';
import type { Clock } from '../../base/ports.ts';
import { directoryId } from '../../base/system/directory-id.ts';
import { isLoopback, type NodeAddress, rpcAddress, type Security } from '../../base/topology.ts';
import { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';
import type { NodeStatus } from '../../proto/binlogsvr-types.ts';
import { nodesOf, sameAddress } from '../../proto/member-nodes.ts';
import { readLivePids } from '../pids/pids-file.ts';
import { atOwnAddresses, withOwnSplitPort } from './address-status.ts';
import { failedReply, type Reply } from './reply.ts';
import { type ClusterNodes, type ClusterStatus, membersOfAllHistories, mergeStatus } from './status.ts';
import { distantAnswerMs, isLate, isWorthRepeating } from './unasked.ts';

// This file polls the nodes of a cluster for their status.

export const STATUS_TIMEOUT_MS = 1000;
/** Members that are learned from the first replies get at least this long to answer. */
const ROUND_MS_MIN = 200;
/** These are the handshakes of TCP and of TLS. */
const CONNECT_STEPS = 2;
const AGAIN_MS = 200;
/** The time for a repeated poll doubles up to this. */
const POLL_MS_MAX = 20_000;

export type StatusSource = ClusterNodes &
  Readonly<{
    security: Security;
    /** Directories of nodes on this machine, by node. */
    nodeDirs: ReadonlyMap<NodeId, string>;
    /** The node whose configuration is used. It is shown even if it is no longer a member. */
    self?: NodeId;
    /** How long a poll may be repeated while late nodes leave its result unknown. Absent: it is not repeated. */
    patienceMs?: number;
  }>;

type Client = ReturnType<typeof createBinlogsvrClient>;
type Asked = Readonly<{ address: NodeAddress; client: Client }>;
/** The result of one poll. `nodes` are also the ones that the next poll asks. */
export type Collected = Readonly<{ nodes: readonly NodeAddress[]; replies: ReadonlyMap<NodeId, Reply> }>;

/**
 * Polls every node in parallel, over connections that it keeps. It asks the known nodes first, and then any members
 * that they report. From then on it asks the members in the log, for as long as one of them answers.
 */
export class StatusCollector {
  readonly #source: StatusSource;
  readonly #clock: Clock;
  readonly #asked = new Map<NodeId, Asked>();
  #nodes: readonly NodeAddress[];
  #neededMs = 0;

  constructor(source: StatusSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#nodes = source.nodes;
  }

  async collect(timeoutMs = STATUS_TIMEOUT_MS): Promise<ClusterStatus> {
    return (await this.poll(timeoutMs)).status;
  }

  /** Returns the status together with each node's reply. */
  async poll(
    timeoutMs = STATUS_TIMEOUT_MS,
  ): Promise<Readonly<{ status: ClusterStatus; replies: Collected['replies'] }>> {
    const { cluster, nodeDirs } = this.#source;
    const { nodes, replies } = await this.ask(timeoutMs);
    const pids = new Map<NodeId, NodePids>();
    for (const [id, dir] of nodeDirs) pids.set(id, readLivePids(dir));
    return { status: mergeStatus({ cluster, nodes }, replies, pids, this.#source.nodes), replies };
  }

  /** Returns the members and their replies. If no node answers, the configured nodes stand in for the members. */
  async ask(timeoutMs = STATUS_TIMEOUT_MS): Promise<Collected> {
    const end = this.#clock.now() + (this.#source.patienceMs ?? 0);
    let ms = Math.max(timeoutMs, this.#neededMs);
    for (let isRepeated = false; ; isRepeated = true) {
      const collected = await this.#poll(ms);
      const { replies } = collected;
      const leftMs = end - this.#clock.now();
      const someAreLate = [...replies.values()].some(isLate);
      if (isRepeated && !someAreLate) this.#neededMs = ms;
      if (!isWorthRepeating(replies) || leftMs < Math.min(timeoutMs, STATUS_TIMEOUT_MS)) return collected;
      await delay(this.#clock, AGAIN_MS);
      ms = Math.min(leftMs, Math.max(timeoutMs, Math.min(2 * ms, POLL_MS_MAX)));
    }
  }

  /** The time within which all nodes answered after a poll had to be repeated; 0 if none had to. */
  get neededMs(): number {
    return this.#neededMs;
  }

  async #poll(timeoutMs: number): Promise<Collected> {
    const end = this.#clock.now() + timeoutMs;
    const replies = new Map<NodeId, Reply>();
    const first = this.#nodes;
    await this.#round(first, timeoutMs, replies);
    const distant = first.filter(({ id }) => distantAnswerMs(id, replies) > timeoutMs);
    await Promise.all(distant.map((node) => this.#round([node], distantAnswerMs(node.id, replies), replies)));
    const members = this.#shown(replies);
    const learned = members.filter(({ id }) => !replies.has(id));
    const left = [...replies.values()].some(isLate) ? Math.max(ROUND_MS_MIN, end - this.#clock.now()) : timeoutMs;
    await this.#round(learned, left, replies);
    // After a move, either the configuration or the log is out of date. A node that is silent is tried at both addresses.
    const tried = [...first, ...learned];
    for (const addresses of [this.#source.nodes, members]) {
      const untried = addresses.filter(
        (node) =>
          'error' in (replies.get(node.id) ?? {}) &&
          !tried.some((each) => each.id === node.id && rpcAddress(each) === rpcAddress(node)),
      );
      tried.push(...untried);
      await this.#round(untried, timeoutMs, replies);
    }
    const nodes = this.#shown(replies).filter(({ id }) => replies.has(id));
    this.#nodes = [...replies.values()].some((reply) => 'status' in reply) ? nodes : this.#source.nodes;
    return { nodes, replies };
  }

  /** Makes another call to every known node, and leaves out those that do not answer. */
  async each<T>(ask: (client: Client, node: NodeId) => Promise<T>): Promise<readonly T[]> {
    const asked = this.#nodes.map((node) => ask(this.#clientOf(node), node.id));
    return (await Promise.allSettled(asked)).flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  }

  #shown(replies: ReadonlyMap<NodeId, Reply>): readonly NodeAddress[] {
    const { nodes: configured, self } = this.#source;
    // The log of a copy has the addresses of its original, which no command that is given to the copy may reach.
    if ([...replies.values()].some((reply) => 'status' in reply && reply.status.view.history?.trouble === 'copy'))
      return configured;
    const members = membersOfAllHistories(replies);
    if (members.length === 0) return this.#nodes;
    const nodes = nodesOf(atOwnAddresses(members, replies), configured)
      .map((node) => withOwnSplitPort(node, replies.get(node.id)))
      .sort((a, b) => a.id - b.id);
    const own = configured.find(({ id }) => id === self && !nodes.some((node) => node.id === id));
    return own === undefined ? nodes : [...nodes, own];
  }

  async #round(nodes: readonly NodeAddress[], timeoutMs: number, replies: Map<NodeId, Reply>): Promise<void> {
    await Promise.all(nodes.map(async (node) => replies.set(node.id, await this.#replyOf(node, timeoutMs))));
  }

  /**
   * The first call on a connection takes four round trips. So that a distant node does not count as down, its time
   * begins again with each step of connecting. A node that is down or frozen makes no such progress.
   */
  async #replyOf(node: NodeAddress, timeoutMs: number): Promise<Reply> {
    let client: Client | undefined;
    for (let ms = timeoutMs, steps = 0; ; steps += 1) {
      try {
        client ??= this.#clientOf(node);
        // The call has its own deadline. This one is for a connection that does not get as far as the call.
        return this.#unlessOfOriginal(node, await withDeadline(this.#clock, ms + 100, 'status', client.status(ms)));
      } catch (error) {
        const timedOut = error instanceof PhxError && error.code === 'TIMEOUT';
        ms = timedOut && client ? Math.floor(Math.min(timeoutMs, STATUS_TIMEOUT_MS) - client.msSinceProgress) : 0;
        if (ms < ROUND_MS_MIN || steps === CONNECT_STEPS) return failedReply(error);
      }
    }
  }

  /** A copy of a cluster on this machine has its original's ports and secret, so a command would reach the original. */
  #unlessOfOriginal({ id, host }: NodeAddress, status: NodeStatus): Reply {
    const { self, nodeDirs } = this.#source;
    const { directory } = status;
    const own = self === undefined && isLoopback(host) ? directoryId(nodeDirs.get(id) ?? '') : '';
    // The path shows that the node's directory is on this machine, and not in a container or behind a tunnel.
    if (!directory || own === '' || own === directory.id || directoryId(directory.path) !== directory.id)
      return { status };
    return { error: `its ports belong to the node in ${directory.path}, of which this one is a copy` };
  }

  #clientOf(address: NodeAddress): Client {
    const known = this.#asked.get(address.id);
    if (known !== undefined && sameAddress(known.address, address)) return known.client;
    void known?.client[Symbol.asyncDispose]();
    const client = createBinlogsvrClient(rpcAddress(address), this.#source.security, address.id, 'during calls');
    this.#asked.set(address.id, { address, client });
    return client;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#asked.values()].map(({ client }) => client[Symbol.asyncDispose]()));
  }
}
