// Keeps this node from campaigning against a candidate that is deciding large values.

import type { InstanceId, NodeId } from '../../../base/brands.ts';
import { bytesOf } from './effects.ts';
import type { Entry, Envelope } from './types.ts';

/** A candidate decides this many bytes of a promise within the pause between two campaigns of its rivals. */
const QUICK_BYTES_MAX = 256 * 1024;
/** The longest wait after one promise. In this time 2 MiB travel to the candidate and back at 10 Mbit/s. */
export const RIVAL_WAIT_MS_MAX = 6000;

/**
 * Deciding large values takes longer than the pause between two campaigns, so rivals could depose each other for ever.
 * A node that has reported such values in a promise therefore does not campaign until they are decided. It waits only
 * once for each position in the log, so a rival that is stuck cannot block it.
 */
export class RivalWait {
  #rival: NodeId | null = null;
  #from = 0;
  #upTo = 0;
  #until = 0;

  /** Records this node's reply to a candidate that asked for the instances from `from` on. */
  replied(from: InstanceId, { to, message: reply }: Envelope, now: number): void {
    if ((reply.kind !== 'promise' && reply.kind !== 'promisePart') || from <= this.#from) return;
    const last = bytesOf(reply.accepted) > QUICK_BYTES_MAX ? (reply.accepted.at(-1) as Entry).instance : 0;
    this.#rival = to;
    this.#from = from;
    this.#upTo = reply.kind === 'promisePart' && reply.more ? Number.POSITIVE_INFINITY : last;
    this.#until = now + RIVAL_WAIT_MS_MAX;
  }

  peerDown(node: NodeId): void {
    if (node === this.#rival) this.#until = 0;
  }

  waits(appliedIndex: InstanceId, now: number): boolean {
    return appliedIndex < this.#upTo && now < this.#until;
  }
}
