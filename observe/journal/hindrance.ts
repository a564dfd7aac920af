// Records a period in which the master throttles or refuses writes, although its commits do not stand still.

import { durationText } from '../../base/text/wording.ts';
import type { JournalFile } from './journal-file.ts';

const WORDS = {
  throttled: { ended: 'unthrottled', length: 'throttledMs' },
  refused: { ended: 'accepted', length: 'refusedMs' },
} as const;

export class Hindrance {
  readonly #journal: JournalFile;
  readonly #state: keyof typeof WORDS;
  #period: Readonly<{ epoch: number; since: number; cause: string }> | null = null;

  constructor(journal: JournalFile, state: keyof typeof WORDS) {
    this.#journal = journal;
    this.#state = state;
  }

  /** The epoch of the period that is going on, if any. */
  get epoch(): number | undefined {
    return this.#period?.epoch;
  }

  /** `effect` says what clients see. */
  begin(epoch: number, at: number, effect: string, cause: string, facts: object = {}): void {
    if (this.#period !== null) return;
    this.#period = { epoch, since: at, cause };
    const what = `writes are ${this.#state}: ${effect}, because ${cause}`;
    this.#journal.record('writes', what, { state: this.#state, epoch, ...facts, cause }, at);
  }

  end(at: number): void {
    if (this.#period === null) return;
    const { epoch, since, cause } = this.#period;
    this.#period = null;
    const { ended, length } = WORDS[this.#state];
    const ms = Math.max(0, Math.round(at - since));
    const what = `writes are no longer ${this.#state}, after ${durationText(ms)} (cause: ${cause})`;
    this.#journal.record('writes', what, { state: ended, epoch, since, [length]: ms, cause }, Math.max(at, since));
  }
}
