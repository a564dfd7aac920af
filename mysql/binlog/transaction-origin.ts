// Reads from the first bytes of a logged transaction which connection has committed it.

import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import { EVENT_HEADER_BYTES, EVENT_TYPE, parseEventHeader, parseGtidEvent } from './binlog-event.ts';
import { unpackTransaction } from './compressed-transaction.ts';

/** A compressed transaction that is larger than this when unpacked counts as unreadable. */
const UNPACKED_BYTES_MAX = 16 * 1024 * 1024;

/** 'another server' means that the server which logged the transaction had replicated it. */
export type Origin = number | 'another server' | 'unreadable';

/**
 * Returns the connection id in the query event that follows the GTID event. MySQL writes `pseudo_thread_id` there,
 * which only an account with a privilege that bypasses the log can change. `head` may end in the middle of an event.
 */
export function originOf(head: Uint8Array): Origin {
  try {
    const bytes = asBuffer(head);
    const { size } = parseEventHeader(bytes);
    const { originalCommitUs, immediateCommitUs } = parseGtidEvent(bytes.subarray(0, size));
    if (originalCommitUs !== immediateCommitUs) return 'another server';
    const rest = bytes.subarray(size);
    const next = parseEventHeader(rest);
    if (next.type !== EVENT_TYPE.TRANSACTION_PAYLOAD) return connectionIdIn(rest);
    const [first] = unpackTransaction(rest.subarray(0, next.size), UNPACKED_BYTES_MAX) ?? [];
    return first === undefined ? 'unreadable' : connectionIdIn(first);
  } catch (error) {
    if (error instanceof PhxError || isFromZlib(error)) return 'unreadable';
    throw error;
  }
}

export function connectionIdIn(event: Buffer): Origin {
  const isQuery = parseEventHeader(event).type === EVENT_TYPE.QUERY && event.length >= EVENT_HEADER_BYTES + 4;
  return isQuery ? event.readUInt32LE(EVENT_HEADER_BYTES) : 'unreadable';
}

const isFromZlib = (error: unknown): boolean =>
  /^(ZSTD_|Z_|ERR_BUFFER_TOO_LARGE)/.test(String((error as NodeJS.ErrnoException | null)?.code));
