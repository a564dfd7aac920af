// Recognises an empty transaction, which is what a server logs for one that has changed nothing there.

import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import { EVENT_TYPE, parseQuery } from './binlog-event.ts';
import { unpackTransaction } from './compressed-transaction.ts';
import { eventsOf } from './event-splitter.ts';
import { typeOfEvent } from './row-transaction.ts';

/** An empty transaction is far smaller, so nothing larger has to be read. */
const BYTES_MAX = 8192;

/** Returns true if this whole transaction has only BEGIN and COMMIT after its GTID event. */
export function isEmptyTransaction(transaction: Uint8Array): boolean {
  if (transaction.length > BYTES_MAX) return false;
  try {
    const statements = eventsOf(asBuffer(transaction)).slice(1).flatMap(unpacked).map(statementOf);
    return statements.length === 2 && statements[0] === 'BEGIN' && statements[1] === 'COMMIT';
  } catch (error) {
    if (error instanceof PhxError) return false;
    throw error;
  }
}

const unpacked = (event: Buffer): Buffer[] =>
  typeOfEvent(event) === EVENT_TYPE.TRANSACTION_PAYLOAD ? (unpackTransaction(event, BYTES_MAX) ?? [event]) : [event];

const statementOf = (event: Buffer): string | null =>
  typeOfEvent(event) === EVENT_TYPE.QUERY ? parseQuery(event).sql : null;
