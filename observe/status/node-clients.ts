import type { NodeId } from '../../base/brands.ts';
import { reasonOf } from '../../base/errors.ts';
import type { NodeAddress } from '../../base/topology.ts';
import type { createBinlogsvrClient } from '../../proto/binlogsvr-client.ts';

/** The first call on a connection takes four round trips, and a node may be 400 ms away. */
const FIRST_CALL_MS = 2_500;

type Client = ReturnType<typeof createBinlogsvrClient>;
export type Answered<T> = Readonly<{ node: NodeId } & ({ value: T } | { error: string })>;

/** Holds one client per member, for commands that ask several nodes for more than their status. */
export class NodeClients implements AsyncDisposable {
  readonly nodes: readonly NodeAddress[];
  /** The time to give a call: the one that was asked for, or more if the nodes have proved to be slow. */
  readonly timeoutMs: number;
  readonly #clients: ReadonlyMap<NodeId, Client>;
  readonly #signal: AbortSignal;

  constructor(
    nodes: readonly NodeAddress[],
    timeoutMs: number,
    connect: (node: NodeAddress) => Client,
    signal: AbortSignal,
  ) {
    this.#signal = signal;
    this.timeoutMs = Math.max(timeoutMs, FIRST_CALL_MS);
    this.nodes = nodes;
    this.#clients = new Map(nodes.map((node) => [node.id, connect(node)]));
  }

  get(node: number): Client | undefined {
    return this.#clients.get(node as NodeId);
  }

  /** Asks all nodes in parallel. A node that does not answer yields its error. After an interruption it throws. */
  async each<T>(ask: (client: Client, node: NodeAddress) => Promise<T>): Promise<readonly Answered<T>[]> {
    const answers = await Promise.all(
      this.nodes.map(async (node): Promise<Answered<T>> => {
        try {
          return { node: node.id, value: await ask(this.#clients.get(node.id) as Client, node) };
        } catch (error) {
          return { node: node.id, error: reasonOf(error) };
        }
      }),
    );
    this.#signal.throwIfAborted();
    return answers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client[Symbol.asyncDispose]()));
  }
}
