// Splits a stream of bytes into binlog events.

import { PhxError } from '../../base/errors.ts';

const HEADER_BYTES = 19;
const SIZE_OFFSET = 9;

/** Reassembles whole binlog events from a byte stream that arrives in arbitrary pieces. */
export class EventSplitter {
  #parts: Uint8Array[] = [];
  #held = 0;

  /** Returns the events that `bytes` completes. @throws PhxError STORE_CORRUPT if an event's size is invalid */
  push(bytes: Uint8Array): Buffer[] {
    const events: Buffer[] = [];
    const joined = this.#held === 0 ? bytes : this.#join(bytes);
    if (joined === null) return events;
    const piece = Buffer.from(joined.buffer, joined.byteOffset, joined.length);
    let at = 0;
    for (let size = sizeAt(piece, at); size !== null && at + size <= piece.length; size = sizeAt(piece, at)) {
      events.push(piece.subarray(at, at + size));
      at += size;
    }
    this.#parts = at === piece.length ? [] : [piece.subarray(at)];
    this.#held = piece.length - at;
    return events;
  }

  get empty(): boolean {
    return this.#held === 0;
  }

  /** Returns all held bytes as one piece. While the first event is incomplete, it returns null and copies nothing. */
  #join(bytes: Uint8Array): Uint8Array | null {
    this.#parts.push(bytes);
    this.#held += bytes.length;
    const size = sizeAt(this.#parts[0] as Buffer, 0);
    if (size !== null && this.#held < size) return null;
    return Buffer.concat(this.#parts, this.#held);
  }
}

function sizeAt(bytes: Buffer, at: number): number | null {
  if (bytes.length - at < HEADER_BYTES) return null;
  const size = bytes.readUInt32LE(at + SIZE_OFFSET);
  if (size < HEADER_BYTES) throw new PhxError('STORE_CORRUPT', `read binlog event: size ${size}`);
  return size;
}

/** The size of the event at `at` in a buffer of whole events. @throws PhxError STORE_CORRUPT if it is invalid */
export function eventSizeAt(events: Buffer, at: number): number {
  const size = events.length - at < HEADER_BYTES ? 0 : events.readUInt32LE(at + SIZE_OFFSET);
  if (size < HEADER_BYTES || size > events.length - at)
    throw new PhxError('STORE_CORRUPT', `read binlog event: size ${size}`);
  return size;
}

/** Splits a buffer of whole events. @throws PhxError STORE_CORRUPT if an event's size is invalid */
export function eventsOf(run: Buffer): Buffer[] {
  const events: Buffer[] = [];
  for (let at = 0, end = 0; at < run.length; at = end) {
    end = at + eventSizeAt(run, at);
    events.push(run.subarray(at, end));
  }
  return events;
}
