// Sends chosen values to peers that lack them.

import { runTask } from '../../../base/background.ts';
import type { InstanceId, NodeId } from '../../../base/brands.ts';
import { ByteBudget } from '../../../base/byte-budget.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { DEFAULT_BOUNDS } from '../paxos/bounds.ts';
import { bytesOf } from '../paxos/effects.ts';
import type { Entry } from '../paxos/types.ts';
import type { AppliedLog } from './applied-log.ts';

/** The size limit of one reply to a peer that is catching up. One value of any size always fits. */
const LEARNED_BYTES_MAX = 2 * 1024 * 1024;

export type LogServerPort = Readonly<{
  log: Logger;
  clock: Clock;
  /** Returns true if there is no majority without this peer. */
  needsVoteOf: (node: NodeId) => boolean;
  applied: () => AppliedLog;
  appliedIndex: () => InstanceId;
  sendLearned: (to: NodeId, entries: readonly Entry[]) => void;
  /** Sends the snapshot that replaces the purged part of the log. */
  sendSnapshot: (to: NodeId) => void;
}>;

/** The last reply to a peer. The peer confirms it by asking for what follows `last`. */
type Reply = Readonly<{ last: InstanceId; bytes: number; sentAt: number }>;

export class LogServer {
  readonly #p: LogServerPort;
  /** Each peer has at most one reply in progress. It asks again for whatever it still lacks. */
  readonly #serving = new Set<NodeId>();
  readonly #replies = new Map<NodeId, Reply>();

  constructor(port: LogServerPort) {
    this.#p = port;
  }

  async serve(to: NodeId, from: InstanceId): Promise<void> {
    if (this.#serving.has(to)) return;
    this.#serving.add(to);
    const reason = await runTask(this.#p, { name: 'log_for_peer', part: String(to) }, () => this.#reply(to, from));
    if (reason !== null) this.#p.log.error('read log for a peer failed', { peer: to, from, reason });
    this.#serving.delete(to);
  }

  async #reply(to: NodeId, from: InstanceId): Promise<void> {
    try {
      const entries = await this.#p.applied().entries(from, this.#p.appliedIndex(), this.#bytesMax(to, from));
      const last = entries.at(-1)?.instance;
      if (last === undefined) return;
      if (from > (this.#replies.get(to)?.last ?? 0))
        this.#replies.set(to, { last, bytes: bytesOf(entries), sentAt: this.#p.clock.now() });
      this.#p.sendLearned(to, entries);
    } catch (error) {
      if (!(error instanceof PhxError && error.code === 'PURGED')) throw error;
      this.#p.sendSnapshot(to);
    }
  }

  /**
   * A peer that is not too far behind votes while it catches up. If the majority needs those votes, each commit and each
   * renewal waits behind the reply, which therefore has to fit the link.
   */
  #bytesMax(to: NodeId, from: InstanceId): number {
    const { clock, appliedIndex, needsVoteOf } = this.#p;
    if (appliedIndex() - from > DEFAULT_BOUNDS.aheadInstances || !needsVoteOf(to)) return LEARNED_BYTES_MAX;
    const budget = new ByteBudget();
    const reply = this.#replies.get(to);
    if (reply !== undefined && from > reply.last) budget.measured(reply.bytes, reply.sentAt, clock.now());
    return Math.min(LEARNED_BYTES_MAX, budget.bytesAt(clock.now()));
  }
}
