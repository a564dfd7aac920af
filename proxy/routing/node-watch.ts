// Keeps the stream of one node's views open.

import { delay, LinkedAbort, untilSilent } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { NodeAddress } from '../../base/topology.ts';
import type { BinlogsvrClient } from '../../proto/binlogsvr-types.ts';
import type { ClusterEvent } from './master-view.ts';

const RESUBSCRIBE_MS_MIN = 100;
const RESUBSCRIBE_MS_MAX = 1000;
/** After a stream has fallen silent, the next one on the same connection gets this long for its first view. */
const LAST_CHANCE_MS = 750;
/**
 * A new connection is replaced after this many streams without a view, which is long enough for a distant handshake.
 * TCP repeats an unanswered SYN ever more rarely, so the end of a long partition would be noticed late.
 */
const SILENT_STREAMS_MAX = 2;

export type NodeWatchOptions = Readonly<{
  connect: (node: NodeAddress) => BinlogsvrClient;
  /** This node's id if its proxies take part in a drain, and otherwise 0. */
  proxiesOf: number;
  silentMs: number;
  learn: (event: ClusterEvent) => void;
  clock: Clock;
  log: Logger;
}>;

/**
 * The views also show that the connection works, so it needs no frequent pings. A connection that stays silent is
 * replaced, because TCP would go on waiting long after the network has healed.
 */
export class NodeWatch {
  readonly address: NodeAddress;
  readonly #options: NodeWatchOptions;
  readonly #stop = new AbortController();
  readonly #following: Promise<void>;
  #client: BinlogsvrClient;

  constructor(address: NodeAddress, options: NodeWatchOptions) {
    this.address = address;
    this.#options = options;
    this.#client = options.connect(address);
    this.#following = this.#follow();
  }

  get client(): BinlogsvrClient {
    return this.#client;
  }

  async end(): Promise<void> {
    this.#stop.abort();
    await this.#following;
    await this.#client[Symbol.asyncDispose]();
  }

  /** Subscribes again whenever the stream ends. Never rejects. */
  async #follow(): Promise<void> {
    const { clock, log, learn, silentMs } = this.#options;
    const { signal } = this.#stop;
    const node = this.address.id;
    let waitMs = RESUBSCRIBE_MS_MIN;
    let fellSilent = false;
    let silentStreams = 0;
    while (!signal.aborted) {
      const { heard, failure } = await this.#read(fellSilent);
      if (signal.aborted) return;
      silentStreams = heard || failure !== null ? 0 : silentStreams + 1;
      if (heard) {
        waitMs = RESUBSCRIBE_MS_MIN;
        log.warn('reports of a node stopped', { node, reason: failure ?? `nothing came for ${silentMs} ms` });
      } else if (silentStreams >= (fellSilent ? 1 : SILENT_STREAMS_MAX)) {
        silentStreams = 0;
        void this.#client[Symbol.asyncDispose]();
        this.#client = this.#options.connect(this.address);
      }
      fellSilent = heard && failure === null;
      learn({ kind: 'lost', at: clock.now(), node });
      await delay(clock, waitMs, signal).catch(() => {});
      waitMs = Math.min(waitMs * 2, RESUBSCRIBE_MS_MAX);
    }
  }

  /** Reads one stream to its end. `failure` is null if it ended in silence. */
  async #read(isLastChance: boolean): Promise<Readonly<{ heard: boolean; failure: string | null }>> {
    const { clock, learn, silentMs, proxiesOf } = this.#options;
    const { client, address } = this;
    using abort = new LinkedAbort(this.#stop.signal);
    const cancelLimit = isLastChance ? clock.after(LAST_CHANCE_MS, () => abort.abort()) : null;
    let heard = false;
    try {
      for await (const view of untilSilent(clock, silentMs, abort.signal, (until) =>
        client.subscribe(until, proxiesOf),
      )) {
        if (view.node !== address.id)
          return {
            heard,
            failure: `node ${view.node} answers at the address of node ${address.id} (${client.address})`,
          };
        if (!heard) cancelLimit?.();
        heard = true;
        learn({ kind: 'view', at: clock.now(), view });
      }
      return { heard, failure: null };
    } catch (error) {
      return { heard, failure: reasonOf(error) };
    } finally {
      if (!heard) cancelLimit?.();
    }
  }
}
