// Measures the round trip to each peer, so that no time limit has to assume a fast network.

import type { NodeId } from '../../../base/brands.ts';
import type { Clock } from '../../../base/ports.ts';

const MEASURE_EVERY_MS = 2_000;
/** The shortest of this many samples counts, because the others include time in queues and in stalled processes. */
const RECENT_SAMPLES = 4;
/** Even busy processors answer one of this many queries at once, so the shortest shows the network alone. */
const SAMPLES_MAX = 32;
/** A longer round trip is a fault, and must not make this node wait longer. */
const ROUND_TRIP_MS_MAX = 600;

export type RoundTripsPort = Readonly<{
  clock: Clock;
  /** Sends a query, which every release answers at once, and returns its id. */
  ask: (node: NodeId) => number;
  chosenUpTo: () => number;
}>;

type Link = {
  asked: Readonly<{ id: number; at: number; chosenUpTo: number }>;
  samples: readonly number[];
  ms: number;
  networkMs: number;
  instances: number;
};

export class RoundTrips {
  readonly #port: RoundTripsPort;
  readonly #links = new Map<NodeId, Link>();

  constructor(port: RoundTripsPort) {
    this.#port = port;
  }

  /** Returns the longest round trip to any of `nodes`. One that is not connected or not measured yet counts as 0. */
  longestMs(nodes: readonly NodeId[]): number {
    return nodes.reduce((longest: number, node) => Math.max(longest, this.#links.get(node)?.ms ?? 0), 0);
  }

  /** Returns the time that the network needs to reach a majority of `voters`, of which this node is one. */
  majorityMs(voters: readonly NodeId[]): number {
    const times = voters.map((node) => this.#links.get(node)?.networkMs ?? ROUND_TRIP_MS_MAX).sort((a, b) => a - b);
    return times[Math.floor(voters.length / 2) - 1] ?? 0;
  }

  /** Returns how many instances were chosen during the last round trip. The peer seems to lag by that many. */
  instancesPerTrip(node: NodeId): number {
    return this.#links.get(node)?.instances ?? 0;
  }

  peerUp(node: NodeId): void {
    if (!this.#links.has(node))
      this.#links.set(node, { asked: this.#ask(node), samples: [], ms: 0, networkMs: ROUND_TRIP_MS_MAX, instances: 0 });
  }

  peerDown(node: NodeId): void {
    this.#links.delete(node);
  }

  answered(node: NodeId, id: number): void {
    const link = this.#links.get(node);
    if (link?.asked.id !== id) return;
    link.samples = [...link.samples, this.#port.clock.now() - link.asked.at].slice(-SAMPLES_MAX);
    link.ms = Math.min(ROUND_TRIP_MS_MAX, ...link.samples.slice(-RECENT_SAMPLES));
    link.networkMs = Math.min(ROUND_TRIP_MS_MAX, ...link.samples);
    link.instances = this.#port.chosenUpTo() - link.asked.chosenUpTo;
  }

  tick(now: number): void {
    for (const [node, link] of this.#links) if (now - link.asked.at >= MEASURE_EVERY_MS) link.asked = this.#ask(node);
  }

  #ask(node: NodeId): Link['asked'] {
    const { clock, ask, chosenUpTo } = this.#port;
    return { at: clock.now(), chosenUpTo: chosenUpTo(), id: ask(node) };
  }
}
