// Finds the moment at which a relayed session has no open work, and can be closed.

import type { TransactionState } from '../../base/messages/drain.ts';
import type { Clock } from '../../base/ports.ts';
import type { PacketTracker } from './packet-tracker.ts';

/** Some commands get no answer, such as COM_STMT_CLOSE. After this time mysqld is taken to have read them. */
const UNANSWERED_MS = 100;
/** mysql2 decompresses in the background, and drops an answer if the connection closes before it has finished. */
const DECOMPRESS_MS = 250;
/** mysqld still shows a statement for a moment after its answer. The pause before the next question doubles. */
const ASK_AGAIN_MS_MIN = 1;
const ASK_AGAIN_MS_MAX = 100;

/** What a gate needs from its splice. */
export type GatedSession = Readonly<{
  tracker: PacketTracker;
  /** When the client's bytes were last passed to mysqld. */
  sentAt: () => number;
  /** True if the kernel has taken all that mysqld has sent to the client so far. */
  isFlushed: () => boolean;
  pass: (bytes: Buffer) => void;
  close: () => void;
}>;

export type GateOptions = Readonly<{
  clock: Clock;
  /** Returns what mysqld says about the session at some moment after the call. It never rejects. */
  ask: () => Promise<TransactionState>;
  /** Answers much sooner than `ask`, but its false proves nothing. It never rejects. */
  askQuickly: () => Promise<boolean>;
  /** Says whether a drain has to wait for the session. */
  setBusy: (isBusy: boolean) => void;
}>;

/**
 * A session has a gate only while it is to be closed. The gate holds the client's next bytes until it knows the
 * session's state. Packets that it can read show a running statement or a transaction, but only mysqld can say that the
 * session is idle.
 *
 *   idle            close the session, so that what is held never reaches mysqld
 *   running         go on holding
 *   open, unknown   pass the client's bytes until mysqld answers, and then look again
 *
 * If the packets show no open work and mysqld cannot tell, the session is held until it ends with its server. It then
 * begins nothing new, and passes no lock on to a waiter.
 *
 * Once mysqld has called the session open, a later answer is first followed by the quick question whether it still is.
 */
export class Gate {
  readonly #session: GatedSession;
  readonly #options: GateOptions;
  readonly #held: Buffer[] = [];
  #state: 'watching' | 'closing' | 'removed' = 'watching';
  #isOverdue = false;
  /** What mysqld has said since the last bytes were passed in either direction. */
  #reported: TransactionState | null = null;
  /** Counts the chunks that were passed, because each one outdates a question that is under way. */
  #chunks = 0;
  #wasOpen = false;
  /** The quick question takes the place of the full one after the last answer. */
  #asksQuickly = false;
  #answeredAt = 0;
  #isAsking = false;
  #mayPass = false;
  #askAgainMs = ASK_AGAIN_MS_MIN;
  #cancelTimer: () => void = () => {};

  constructor(session: GatedSession, options: GateOptions) {
    this.#session = session;
    this.#options = options;
  }

  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** An overdue gate passes nothing more, and only waits for the answer that is under way. */
  setOverdue(isOverdue: boolean): void {
    // The quick question does not tell whether a statement still runs.
    if (isOverdue && !this.#isOverdue && this.#wasOpen) this.#outdate();
    this.#isOverdue = isOverdue;
    this.poll();
  }

  fromClient(bytes: Buffer): void {
    this.#held.push(bytes);
    this.poll();
  }

  /** Called after bytes of mysqld were passed to the client. */
  answered(): void {
    this.#answeredAt = this.#options.clock.now();
    this.#askAgainMs = ASK_AGAIN_MS_MIN;
    this.#outdate();
    this.#asksQuickly = this.#wasOpen && !this.#isOverdue;
    this.#mayPass = false;
    this.poll();
  }

  poll(): void {
    if (this.#state !== 'watching') return;
    this.#cancelTimer();
    const { tracker, isFlushed, close } = this.#session;
    const state = this.#knownState();
    if (state === 'idle' && isFlushed()) {
      this.#state = 'closing';
      this.#options.setBusy(true);
      close();
      return;
    }
    if (state === 'unknown' && tracker.state === 'idle') {
      // mysqld may just be reading a command that has no answer.
      const mayChange = !tracker.answered && this.#askAgainMs < ASK_AGAIN_MS_MAX;
      this.#options.setBusy(mayChange || !isFlushed());
      if (mayChange) this.#askLater();
      return;
    }
    if (state !== null) this.#mayPass = state === 'open' || state === 'unknown';
    if (this.#mayPass && !this.#isOverdue && this.isHolding) {
      this.#release();
      this.poll();
      return;
    }
    const hasItsAnswer = isFlushed() && (state === 'open' || (state === 'unknown' && tracker.answered));
    this.#options.setBusy(tracker.loggedIn && !(this.#isOverdue && hasItsAnswer));
    if (state === null) this.#ask();
    else if (this.#reported === 'running' || this.#reported === 'unknown') this.#askLater();
  }

  /** Lets the session go on, and returns true, unless it is being closed already. */
  lift(): boolean {
    if (this.#state !== 'watching') return false;
    this.remove();
    this.#release();
    return true;
  }

  remove(): void {
    this.#state = 'removed';
    this.#cancelTimer();
    this.#options.setBusy(false);
  }

  /** Returns null if mysqld has to be asked. */
  #knownState(): TransactionState | null {
    const { state } = this.#session.tracker;
    return state === null || state === 'idle' ? this.#reported : state;
  }

  #ask(): void {
    if (this.#isAsking) return;
    const { clock, ask, askQuickly } = this.#options;
    if (this.#asksQuickly) {
      this.#asksQuickly = false;
      void this.#await(askQuickly().then((isOpen) => (isOpen ? 'open' : null)));
      return;
    }
    const waitMs = this.#quietAt() - clock.now();
    if (waitMs > 0) {
      this.#cancelTimer = clock.after(waitMs, () => this.poll());
      return;
    }
    void this.#await(ask());
  }

  async #await(answer: Promise<TransactionState | null>): Promise<void> {
    const chunks = this.#chunks;
    this.#isAsking = true;
    const state = await answer;
    this.#isAsking = false;
    this.#wasOpen ||= state === 'open';
    if (chunks === this.#chunks) this.#reported = state;
    this.poll();
  }

  /** A session looks idle to mysqld while a request or an answer is on its way. Returns when that can be ruled out. */
  #quietAt(): number {
    const { tracker, sentAt } = this.#session;
    if (tracker.state === 'idle') return 0;
    if (this.isHolding) return 0; // A client that sends more is not waiting for an answer.
    if (!tracker.answered) return sentAt() + UNANSWERED_MS;
    return tracker.compressed ? Math.max(sentAt(), this.#answeredAt) + DECOMPRESS_MS : 0;
  }

  #askLater(): void {
    this.#cancelTimer = this.#options.clock.after(this.#askAgainMs, () => this.#ask());
    this.#askAgainMs = Math.min(2 * this.#askAgainMs, ASK_AGAIN_MS_MAX);
  }

  #release(): void {
    this.#outdate();
    for (const bytes of this.#held.splice(0)) this.#session.pass(bytes);
  }

  #outdate(): void {
    this.#chunks += 1;
    this.#reported = null;
    this.#asksQuickly = false;
  }
}
