import type { Clock } from '../../base/ports.ts';

/** What a majority said: `epoch` was the newest, and open, at some time after the question; 0: no majority answered, and why. */
export type Confirmation = Readonly<{ epoch: number; reason: string }>;

/** A session that holds back what it read. */
export interface ReadHolder {
  /** What was read under `ticket` or an earlier one is confirmed for `epoch`; true while it still holds something. */
  confirmed(ticket: number, epoch: number): boolean;
}

/** After a question no majority answered. */
const RETRY_MS = 50;

/**
 * `fresh_reads = "quorum"`, for those who do not trust clocks: what is read from the master's socket is held back until a
 * majority has confirmed, asked after it was read, that the session's epoch is still the newest. One question is under way at a
 * time and serves all sessions of the worker; what is read meanwhile waits for the next one.
 *
 *   read (ticket n+1) ──► question n+1 leaves ──► answer ──► forwarded, or the session is cut
 *                 └─ read later: ticket n+2 ─► question n+2, once n+1 was answered
 */
export class ReadConfirmer {
  readonly #clock: Clock;
  readonly #ask: (ticket: number) => void;
  readonly #holders = new Set<ReadHolder>();
  /** Of the last question that left. */
  #asked = 0;
  #state: 'idle' | 'soon' | 'asking' = 'idle';
  #cancel: () => void = () => {};

  /** `ask` sends the question; its answer comes by answered(). */
  constructor(clock: Clock, ask: (ticket: number) => void) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** `holder` has just read something; the ticket under which that is confirmed. */
  hold(holder: ReadHolder): number {
    this.#holders.add(holder);
    if (this.#state === 'idle') {
      this.#state = 'soon';
      this.#clock.soon(() => this.#send());
    }
    return this.#asked + 1;
  }

  /** `holder` is over. */
  forget(holder: ReadHolder): void {
    this.#holders.delete(holder);
  }

  answered(ticket: number, { epoch }: Confirmation): void {
    if (ticket !== this.#asked || this.#state !== 'asking') return;
    if (epoch !== 0) {
      for (const holder of [...this.#holders]) {
        if (!holder.confirmed(ticket, epoch)) this.#holders.delete(holder);
      }
    }
    this.#state = this.#holders.size === 0 ? 'idle' : 'soon';
    if (this.#state === 'idle') return;
    if (epoch !== 0) this.#clock.soon(() => this.#send());
    else this.#cancel = this.#clock.after(RETRY_MS, () => this.#send());
  }

  close(): void {
    this.#cancel();
    this.#holders.clear();
  }

  #send(): void {
    if (this.#holders.size === 0) {
      this.#state = 'idle';
      return;
    }
    this.#state = 'asking';
    this.#asked += 1;
    this.#ask(this.#asked);
  }
}
