// Keeps large messages from being sent again while their first copy is still on its way.

import { setBounded } from '../../../base/bounded-map.ts';
import type { NodeId } from '../../../base/brands.ts';
import { type PeerMessage, type PeerTransport, valueBytesOf } from './peer-transport.ts';

/** Repeating a smaller message costs about as much as asking whether it has arrived. */
const LARGE_BYTES_MIN = 2048;
/** This is more than the proposals that can be in flight. A message that is forgotten can only be sent twice. */
const REMEMBERED_MAX = 256;
/** The most unanswered queries that are remembered for one peer. */
const QUERIES_MAX = 64;

type Link = {
  /** The large messages that may still be on their way, with their serial numbers. The oldest comes first. */
  readonly sent: Map<string, number>;
  /** For each query's id, the serial number of the last message before it. */
  readonly queries: Map<number, number>;
  serial: number;
};

/**
 * Paxos repeats what is unanswered after a fixed time. On a thin link the first copy is then still in a queue, and each
 * further copy delays everything behind it, the lease's renewals included.
 *
 * So a repeat is replaced by a small query, which takes the same queue. Its answer proves that all messages before it
 * have arrived or are lost, and only then does a repeat pass. That needs no estimate of the bandwidth. Paxos allows any
 * network to drop messages, so safety does not depend on this class.
 */
export class RepeatFilter {
  readonly #send: PeerTransport['send'];
  readonly #nextQueryId: () => number;
  readonly #links = new Map<NodeId, Link>();

  constructor(send: PeerTransport['send'], nextQueryId: () => number) {
    this.#send = send;
    this.#nextQueryId = nextQueryId;
  }

  send(to: NodeId, message: PeerMessage): void {
    const link = this.#links.get(to);
    if (link === undefined || valueBytesOf(message) < LARGE_BYTES_MIN) {
      this.#send(to, message);
      return;
    }
    const rest = withoutRepeats(link, message);
    if (rest !== null) this.#send(to, rest);
    if (rest === message) return;
    const id = this.#nextQueryId();
    setBounded(link.queries, id, link.serial, QUERIES_MAX);
    this.#send(to, { kind: 'query', id, behindBulk: true });
  }

  answered(from: NodeId, id: number): void {
    const link = this.#links.get(from);
    const upTo = link?.queries.get(id);
    if (link === undefined || upTo === undefined) return;
    link.queries.delete(id);
    for (const [key, serial] of link.sent) if (serial <= upTo) link.sent.delete(key);
  }

  /** A new stream is open, so anything that was sent before may be lost. */
  peerUp(node: NodeId): void {
    this.#links.set(node, { sent: new Map(), queries: new Map(), serial: 0 });
  }

  peerDown(node: NodeId): void {
    this.#links.delete(node);
  }
}

/** Returns the part of `message` that is not on its way yet, and records it as sent. */
function withoutRepeats(link: Link, message: PeerMessage): PeerMessage | null {
  const isNew = (...names: readonly (number | undefined)[]): boolean => {
    const key = `${message.kind} ${names.join(' ')}`;
    if (link.sent.has(key)) return false;
    link.serial += 1;
    setBounded(link.sent, key, link.serial, REMEMBERED_MAX);
    return true;
  };
  switch (message.kind) {
    case 'accept': {
      const entries = message.entries.filter(({ instance }) => isNew(message.ballot, instance));
      if (entries.length === message.entries.length) return message;
      return entries.length === 0 ? null : { ...message, entries };
    }
    case 'promise':
    case 'promisePart':
      return isNew(message.ballot, message.accepted[0]?.instance) ? message : null;
    case 'learned':
      return isNew(message.entries[0]?.instance) ? message : null;
    case 'snapshot':
      return isNew(message.index, message.offset) ? message : null;
    case 'recalled':
      return isNew(message.instance) ? message : null;
    default:
      return message;
  }
}
