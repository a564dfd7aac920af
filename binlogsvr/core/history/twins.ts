// Tells a peer that has restarted from a second process that runs beside it on a copy of its disk.

import type { MonoMs, NodeId } from '../../../base/brands.ts';
import type { PeerHello } from '../peers/peer-transport.ts';

/** A connected process answers within this time and a round trip. Otherwise its host has gone without a word. */
const ANSWER_MS = 1_000;

type Challenge = { newcomer: number; first: number; query: number; at: MonoMs; isAnswered: boolean };

export type TwinsPort = Readonly<{
  /** Returns the last hello of that node, if it is connected. */
  connected: (node: NodeId) => PeerHello | undefined;
  /** Sends a query, and returns its id. */
  ask: (node: NodeId) => number;
  roundTripMs: (node: NodeId) => number;
}>;

/**
 * A node stays with the process that was connected first. When a second one says hello, the first is sent a query. Its
 * answer proves that both run at once, which takes no clock.
 */
export class Twins {
  readonly #port: TwinsPort;
  readonly #challenges = new Map<NodeId, Challenge>();

  constructor(port: TwinsPort) {
    this.#port = port;
  }

  /** Returns the reason to refuse this hello for now or for good, or null. */
  objection(hello: PeerHello, now: MonoMs): string | null {
    const { node, incarnation } = hello;
    const first = this.#port.connected(node);
    if (first === undefined || first.incarnation === incarnation) return null;
    let challenge = this.#challenges.get(node);
    if (challenge?.newcomer !== incarnation || challenge.first !== first.incarnation) {
      challenge = { newcomer: incarnation, first: first.incarnation, query: 0, at: now, isAnswered: false };
      this.#challenges.set(node, challenge);
    }
    if (challenge.isAnswered) return `node ${node} is running already, so this process runs on a copy of its data`;
    if (now - challenge.at > ANSWER_MS + this.#port.roundTripMs(node)) return null;
    challenge.query = this.#port.ask(node);
    return `checking whether the previous process of node ${node} has ended`;
  }

  answered(from: NodeId, query: number): void {
    const challenge = this.#challenges.get(from);
    if (challenge?.query === query && this.#port.connected(from)?.incarnation === challenge.first)
      challenge.isAnswered = true;
  }

  /** True if this hello's process is known to have run beside the one that is connected. */
  isTwin({ node, incarnation }: PeerHello): boolean {
    const challenge = this.#challenges.get(node);
    return challenge?.newcomer === incarnation && challenge.isAnswered;
  }
}
