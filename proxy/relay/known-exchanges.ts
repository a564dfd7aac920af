// Remembers the sizes of the requests and answers after which a transaction was still open.

/** An OK packet or an error is shorter than this. Longer answers have rows, whose number does not matter. */
const ANSWER_BYTES_MAX = 160;
/** mysqld is asked again after this many exchanges in a row, even if all of them were known. */
const UNCHECKED_MAX = 16;

/**
 * Even the quick question costs more than a short statement, and a long transaction repeats a few kinds of statement. So
 * a gate that cannot read the packets asks only after an exchange whose sizes are new to this transaction.
 *
 * Nothing is closed on this evidence. If a COMMIT has the very sizes of an earlier statement, the session may begin one
 * more transaction, for which the drain waits too. The next question shows that, and no exchange is known from then on.
 */
export class KnownExchanges {
  readonly #sizes = new Set<string>();
  #requestBytes = 0;
  #answerBytes = 0;
  #unchecked = 0;
  #transaction: number | 'not seen yet' | 'over' = 'not seen yet';

  sent(bytes: number): void {
    if (this.#answerBytes > 0) [this.#requestBytes, this.#answerBytes] = [0, 0];
    this.#requestBytes += bytes;
  }

  /** Returns true if mysqld need not be asked after these bytes. */
  answered(bytes: number): boolean {
    this.#answerBytes = Math.min(this.#answerBytes + bytes, ANSWER_BYTES_MAX);
    this.#unchecked += 1;
    return this.#unchecked <= UNCHECKED_MAX && this.#sizes.has(this.#current);
  }

  /** Takes the number of the transaction that was open after the current exchange, or 0 if mysqld has shown none. */
  learn(transaction: number): void {
    this.#unchecked = 0;
    if (this.#transaction === 'not seen yet') {
      if (transaction === 0) return;
      this.#transaction = transaction;
    }
    if (transaction === this.#transaction) this.#sizes.add(this.#current);
    else {
      this.#transaction = 'over';
      this.#sizes.clear();
    }
  }

  get #current(): string {
    return `${this.#requestBytes} ${this.#answerBytes}`;
  }
}
