// Holds a master's answers until a majority has confirmed its epoch.

/** Beyond this, nothing more is read from the server until some of it is confirmed. */
const HELD_BYTES_MAX = 256 * 1024;

/**
 * Holds what a session has read from the master and may not forward yet, in order and by ticket (read-confirmer.ts).
 */
export class HeldReads {
  #pieces: { ticket: number; bytes: Buffer }[] = [];
  #size = 0;

  get empty(): boolean {
    return this.#pieces.length === 0;
  }

  get full(): boolean {
    return this.#size >= HELD_BYTES_MAX;
  }

  add(ticket: number, bytes: Buffer): void {
    this.#pieces.push({ ticket, bytes });
    this.#size += bytes.length;
  }

  /** Returns true if something was read under `ticket` or an earlier one. */
  covers(ticket: number): boolean {
    const first = this.#pieces[0];
    return first !== undefined && first.ticket <= ticket;
  }

  /** Removes and returns what was read under `ticket` or an earlier one. */
  release(ticket: number): readonly Buffer[] {
    const end = this.#pieces.findIndex((piece) => piece.ticket > ticket);
    const released = this.#pieces.splice(0, end < 0 ? this.#pieces.length : end).map(({ bytes }) => bytes);
    for (const bytes of released) this.#size -= bytes.length;
    return released;
  }
}
