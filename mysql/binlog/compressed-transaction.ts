// Unpacks a transaction that was logged with binlog_transaction_compression.

import { constants, zstdDecompressSync } from 'node:zlib';
import { EVENT_HEADER_BYTES, encodeEvent, parseEventHeader, parseTransactionPayload } from './binlog-event.ts';
import { eventsOf } from './event-splitter.ts';

const UNCOMPRESSED = 255;

/**
 * Returns the events inside a transaction payload event, with checksums and with the position of that event. Returns
 * null if they have more than `bytesMax`.
 */
export function unpackTransaction(event: Buffer, bytesMax: number): Buffer[] | null {
  const { compression, uncompressedBytes, payload } = parseTransactionPayload(event);
  if (uncompressedBytes > bytesMax) return null;
  const options = { finishFlush: constants.ZSTD_e_flush, maxOutputLength: bytesMax };
  const events = compression === UNCOMPRESSED ? Buffer.from(payload) : zstdDecompressSync(payload, options);
  const { logPos } = parseEventHeader(event);
  return eventsOf(events).map((inner) =>
    encodeEvent({ ...parseEventHeader(inner), logPos, body: inner.subarray(EVENT_HEADER_BYTES) }),
  );
}
