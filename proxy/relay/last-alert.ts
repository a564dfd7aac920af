// Keeps from the client the TLS alert with which mysqld answers the end of its input.

const HEADER_BYTES = 5;
const [ALERT, APPLICATION_DATA] = [21, 23];
/** TLS 1.3 disguises an alert as data. Its two bytes are followed by the real type and a tag of 16 bytes. */
const DISGUISED_ALERT_BYTES = 2 + 1 + 16;

/**
 * The proxy cannot end TLS properly, so mysqld complains of a "decode error". Applications know what to do about a lost
 * connection, but not about that. A record that only looks like an alert is delivered as soon as more bytes follow.
 */
export class LastAlert {
  #withheld: Buffer | null = null;

  /** Takes a chunk from mysqld, and returns the chunks for the client. */
  filter(chunk: Buffer): readonly Buffer[] {
    const earlier = this.#withheld === null ? [] : [this.#withheld];
    this.#withheld = looksLikeAlert(chunk) ? chunk : null;
    return this.#withheld === null ? [...earlier, chunk] : earlier;
  }
}

function looksLikeAlert(chunk: Buffer): boolean {
  const length = chunk.length - HEADER_BYTES;
  if (length <= 0 || chunk[1] !== 3 || chunk.readUInt16BE(3) !== length) return false;
  return chunk[0] === ALERT || (chunk[0] === APPLICATION_DATA && length === DISGUISED_ALERT_BYTES);
}
