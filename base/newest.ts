/**
 * A channel for a single reader that needs only the newest value. A value that the reader has not taken yet is
 * overwritten by the next one, so a slow reader costs no memory.
 *
 *   push ──► newest (one slot) ──► read
 *   end ───► error, thrown after the last pushed value has been read
 */
export class Newest<T> {
  #value: Readonly<{ of: T }> | null = null;
  #ended: Readonly<{ error: Error }> | null = null;
  #wake: () => void = () => {};

  push(value: T): void {
    this.#value = { of: value };
    this.#wake();
  }

  /** Ends the channel with an error. If it is called more than once, the first error is kept. */
  end(error: Error): void {
    this.#ended ??= { error };
    this.#wake();
  }

  /**
   * Yields values until `signal` fires, which is not an error. `stop` tells the producer that the reader has gone. It
   * is called at once when the signal fires and also when the reader leaves, so it may be called twice.
   * @throws the error that was passed to end()
   */
  async *read(signal: AbortSignal, stop: () => void): AsyncGenerator<T, void, undefined> {
    const onAbort = (): void => {
      stop();
      this.#wake();
    };
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      while (!signal.aborted) {
        const value = this.#value;
        this.#value = null;
        if (value !== null) {
          yield value.of;
          continue;
        }
        if (this.#ended !== null) throw this.#ended.error;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      signal.removeEventListener('abort', onAbort);
      stop();
    }
  }
}
