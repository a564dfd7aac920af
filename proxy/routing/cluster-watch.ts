import { delay, LinkedAbort, untilSilent } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { LeaseTimes, NodeAddress } from '../../base/topology.ts';
import type { BinlogsvrClient, View } from '../../proto/binlogsvr-types.ts';
import { sameAddress } from '../../proto/member-nodes.ts';
import type { ClusterKnown } from './cluster-knowledge.ts';
import { EpochConfirmer } from './epoch-confirmer.ts';
import {
  type ClusterEvent,
  initialKnown,
  learn,
  leaseHolderOf,
  MASTER_VIEW_TIMES,
  proxyViewOf,
  sameView,
} from './master-view.ts';
import type { Confirmation } from './read-confirmer.ts';
import { type FromProxy, NO_VIEW, type ProxyView, type ToProxy } from './view.ts';

const RESUBSCRIBE_MS_MIN = 100;
const RESUBSCRIBE_MS_MAX = 1000;
/** Views that differ only in the lease bound are told no more often than this. */
const LEASE_NEWS_MS = 100;
/** How often things that happen by waiting (a silent node, a bound running out) are noticed. */
const TICK_MS = 250;
/** Asked again this soon while the elected node says it holds no lease yet, or does not answer. */
const LEASE_RETRY_MS = 50;
const POSITION_TRIES = 2;

type Watch = Readonly<{ address: NodeAddress; client: BinlogsvrClient; end: () => Promise<void> }>;

export type ClusterWatchOptions = Readonly<{
  /** As configured; the members of the log replace them as soon as a node tells. */
  nodes: readonly NodeAddress[];
  self: NodeAddress;
  connect: (node: NodeAddress) => BinlogsvrClient;
  lease: LeaseTimes;
  clock: Clock;
  log: Logger;
}>;

/** Watches the binlogsvr of every member and tells this node's proxy workers what changed. Lives in the supervisor. */
export class ClusterWatch implements AsyncDisposable {
  readonly #lease: LeaseTimes;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #connect: ClusterWatchOptions['connect'];
  readonly #watches = new Map<number, Watch>();
  readonly #stop = new AbortController();
  readonly #listeners = new Set<(view: ProxyView) => void>();
  readonly #confirmer = new EpochConfirmer(() => this.#barrier());
  #known: ClusterKnown;
  #view: ProxyView = NO_VIEW;
  #toldAt = 0;
  #askTurn = 0;
  #asked = '';
  #cancelAsk: () => void = () => {};
  #cancelTick: () => void = () => {};
  #closing: Promise<void> | undefined;

  constructor(options: ClusterWatchOptions) {
    this.#lease = options.lease;
    this.#clock = options.clock;
    this.#log = options.log;
    // Rates of two hosts' clocks differ by far less than 1 %; takeover waits 10 % and more.
    const times = { ...MASTER_VIEW_TIMES, leaseMarginMs: options.lease.leaseMs / 100 };
    this.#known = initialKnown(options.nodes, options.self.id, times);
    this.#connect = options.connect;
    this.#watchAll();
    this.#tick();
  }

  get view(): ProxyView {
    return this.#view;
  }

  /** Calls `listener` with the view of now and with each new one; the result ends that. */
  onView(listener: (view: ProxyView) => void): () => void {
    this.#listeners.add(listener);
    listener(this.#view);
    return () => this.#listeners.delete(listener);
  }

  /** The newest epoch by the word of a majority, asked after this call. Never rejects. */
  confirmEpoch(): Promise<Confirmation> {
    return this.#confirmer.ask();
  }

  /** Answers a worker's request. Returns null for a message that is none. Never rejects. */
  async answer({ kind, ticket }: FromProxy): Promise<ToProxy | null> {
    if (kind === 'confirm') return { kind: 'confirmed', ticket, ...(await this.confirmEpoch()) };
    return kind === 'position' ? { kind, ticket, gtidSet: await this.#logPosition() } : null;
  }

  /**
   * Returns the log's GTID set after a quorum barrier, or null if no majority answers. Any member can pass a barrier.
   * This node's own binlogsvr is the nearest, and the master's is tried next.
   */
  async #logPosition(): Promise<string | null> {
    const { self, elected, nodes } = this.#known;
    const usable: number[] = nodes
      .filter(({ lostAt, view }) => lostAt === null && view?.quorum)
      .map(({ address }) => address.id);
    const order = [...new Set([self, elected, ...usable])].filter((id) => usable.includes(id));
    for (const id of order.slice(0, POSITION_TRIES)) {
      try {
        const view = await this.#watches.get(id)?.client.barrier(this.#lease.leaseMs / 2);
        if (view !== undefined) return view.gtidSet;
      } catch (error) {
        this.#log.debug('a node did not pass a read barrier', { node: id, reason: reasonOf(error) });
      }
    }
    return null;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#stop.abort();
    this.#askTurn += 1;
    this.#cancelAsk();
    this.#cancelTick();
    await Promise.all([...this.#watches.values()].map((watch) => watch.end()));
  }

  /** The nodes of the log are watched, others not any more. */
  #watchAll(): void {
    const { nodes } = this.#known;
    for (const [id, watch] of this.#watches) {
      if (nodes.some(({ address }) => sameAddress(address, watch.address))) continue;
      this.#watches.delete(id);
      this.#log.info('node watched no more', { node: id });
      void watch.end();
    }
    for (const { address } of nodes) {
      if (this.#watches.has(address.id) || address.rpc === 0) continue;
      const abort = new LinkedAbort(this.#stop.signal);
      const client = this.#connect(address);
      const loop = this.#watch(address, client, abort.signal);
      const end = async (): Promise<void> => {
        abort.abort();
        await loop;
        abort[Symbol.dispose]();
        await client[Symbol.asyncDispose]();
      };
      this.#watches.set(address.id, { address, client, end });
    }
  }

  /** Reads one node's reports, again and again. Never rejects. */
  async #watch(node: NodeAddress, client: BinlogsvrClient, signal: AbortSignal): Promise<void> {
    let waitMs = RESUBSCRIBE_MS_MIN;
    let heard = false;
    const { silentMs } = this.#known.times;
    while (!signal.aborted) {
      let why = `nothing came for ${silentMs} ms`;
      try {
        for await (const view of untilSilent(this.#clock, silentMs, signal, (until) => client.subscribe(until))) {
          waitMs = RESUBSCRIBE_MS_MIN;
          if (view.node !== node.id) {
            why = `node ${view.node} answers at the address of node ${node.id} (${client.address})`;
            break;
          }
          heard = true;
          this.#learn({ kind: 'view', at: this.#clock.now(), view });
        }
      } catch (error) {
        why = reasonOf(error);
      }
      if (signal.aborted) return;
      if (heard) this.#log.warn('reports of a node stopped', { node: node.id, reason: why });
      heard = false;
      this.#learn({ kind: 'lost', at: this.#clock.now(), node: node.id });
      try {
        await delay(this.#clock, waitMs, signal);
      } catch {
        return; // closing
      }
      waitMs = Math.min(waitMs * 2, RESUBSCRIBE_MS_MAX);
    }
  }

  #learn(event: ClusterEvent): void {
    const { configVersion } = this.#known;
    this.#known = learn(this.#known, event);
    if (this.#known.configVersion !== configVersion) this.#watchAll();
    const holder = leaseHolderOf(this.#known);
    const asked = holder === null ? '' : `${holder}/${this.#known.epoch}`;
    if (asked !== this.#asked) {
      this.#asked = asked;
      this.#ask();
    }
    this.#publish();
  }

  /** Asks the holder for its lease now and from now on; a newer turn ends the older one's repetition. */
  #ask(): void {
    this.#cancelAsk();
    this.#askTurn += 1;
    const turn = this.#askTurn;
    const holder = leaseHolderOf(this.#known);
    const client = holder === null ? undefined : this.#watches.get(holder)?.client;
    if (client === undefined) return;
    // Both clocks are read before the question leaves: whatever delays it or its answer only shortens the bound (I5).
    const askedAt = this.#clock.now();
    const askedWall = this.#clock.wall();
    const again = (ms: number): void => {
      if (turn === this.#askTurn) this.#cancelAsk = this.#clock.after(ms, () => this.#ask());
    };
    client.lease(this.#lease.leaseMs / 4).then(
      (reply) => {
        if (this.#stop.signal.aborted) return;
        this.#learn({ kind: 'lease', askedAt, askedWall, reply });
        const holds = reply.epoch === this.#known.epoch && reply.remainingMs > 0;
        // A holder whose renewals are late grants little: the next answer has to be there before that is used up.
        again(holds ? Math.min(this.#lease.leaseMs / 4, reply.remainingMs / 2) : LEASE_RETRY_MS);
      },
      () => again(LEASE_RETRY_MS), // the bound runs out by itself; the view's reason then says so
    );
  }

  /** Passed by this node's own binlogsvr, or if that is away by the master's. */
  async #barrier(): Promise<View> {
    const clients = [this.#known.self, this.#known.elected].map((id) => this.#watches.get(id)?.client);
    let failure: unknown = new PhxError('UNAVAILABLE', 'confirm the epoch: no binlogsvr to ask');
    for (const client of new Set(clients)) {
      if (client === undefined) continue;
      try {
        return await client.barrier(this.#lease.leaseMs / 2);
      } catch (error) {
        failure = error;
        if (!(error instanceof PhxError) || error.code !== 'UNAVAILABLE') break;
      }
    }
    throw failure;
  }

  #tick(): void {
    this.#publish();
    this.#cancelTick = this.#clock.after(TICK_MS, () => this.#tick());
  }

  #publish(): void {
    const now = this.#clock.now();
    const next = proxyViewOf(this.#known, now, this.#clock.wall());
    const before = this.#view;
    if (before.seq > 0 && sameView(before, next)) {
      if (next.readUntil === before.readUntil) return;
      if (next.readUntil > before.readUntil && now - this.#toldAt < LEASE_NEWS_MS) return;
    }
    this.#toldAt = now;
    this.#view = { seq: before.seq + 1, ...next };
    if (before.epoch !== next.epoch || before.master?.node !== next.master?.node) {
      const fields = { epoch: next.epoch, master: next.master?.node ?? null, reason: next.reason };
      this.#log.info('proxy view changed', fields);
    }
    for (const listener of this.#listeners) listener(this.#view);
  }
}
