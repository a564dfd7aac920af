// Lets the next accept tell a follower that an append was chosen.

import { type InstanceId, NO_INSTANCE, type NodeId } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { Message } from './paxos/types.ts';
import { isAppend } from './state/value-codec.ts';

type Accept = Extract<Message, { kind: 'accept' }>;
type Commit = Extract<Message, { kind: 'commit' }>;

/** How long a commit message waits for an accept. */
export const NOTICE_WAIT_MS = 3;

/**
 * Every accept says how much of the log is chosen, so under load a commit message is redundant. No client's commit
 * waits for that message. It is therefore held back for a fixed time, and dropped if an accept follows. Paxos allows any
 * network to do that, so safety does not depend on this class.
 *
 * It is sent at once if it covers a value other than an append, or if sessions on the follower wait for GTIDs.
 */
export class CommitNotices {
  readonly #send: (to: NodeId, message: Accept | Commit) => void;
  readonly #clock: Clock;
  readonly #waitMs: number;
  readonly #held = new Map<NodeId, Commit>();
  readonly #withReaders = new Set<NodeId>();
  /** The highest instance that each follower was told to be chosen. */
  readonly #told = new Map<NodeId, InstanceId>();
  #newestAppend: InstanceId = NO_INSTANCE;
  #newestOther: InstanceId = NO_INSTANCE;
  #cancelTimer: (() => void) | null = null;

  constructor(send: (to: NodeId, message: Accept | Commit) => void, clock: Clock, waitMs: number) {
    this.#send = send;
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  accept(to: NodeId, accept: Accept): void {
    for (const { instance, value } of accept.entries) {
      if (isAppend(value)) this.#newestAppend = instance;
      else if (instance > this.#newestOther) this.#newestOther = instance;
    }
    this.#replaceHeld(to, accept);
    this.#tell(to, accept);
    if (this.#held.size === 0) this.flush();
  }

  commit(to: NodeId, commit: Commit): void {
    this.#replaceHeld(to, commit);
    const told = this.#told.get(to) ?? NO_INSTANCE;
    const coversOnlyAppends = told >= this.#newestOther && commit.chosenUpTo <= this.#newestAppend;
    if (!coversOnlyAppends || this.#withReaders.has(to) || this.#waitMs === 0) {
      this.#tell(to, commit);
      return;
    }
    this.#held.set(to, commit);
    this.#cancelTimer ??= this.#clock.after(this.#waitMs, () => this.flush());
  }

  setReaders(node: NodeId, hasReaders: boolean): void {
    if (hasReaders) this.#withReaders.add(node);
    else this.#withReaders.delete(node);
  }

  /** Sends all held messages. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    for (const [to, commit] of this.#held) this.#tell(to, commit);
    this.#held.clear();
  }

  /** Drops the held message if `next` says as much, and otherwise sends it. */
  #replaceHeld(to: NodeId, next: Accept | Commit): void {
    const held = this.#held.get(to);
    if (held === undefined) return;
    this.#held.delete(to);
    if (held.ballot !== next.ballot || held.chosenUpTo > next.chosenUpTo) this.#tell(to, held);
  }

  #tell(to: NodeId, message: Accept | Commit): void {
    this.#told.set(to, message.chosenUpTo);
    this.#send(to, message);
  }
}
