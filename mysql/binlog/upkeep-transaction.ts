// Recognises the transactions with which the master of a standby cluster looks after its own accounts.

import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import { EVENT_CRC_BYTES, EVENT_TYPE, parseEventHeader } from './binlog-event.ts';
import { eventsOf } from './event-splitter.ts';
import { readQueryWithStatus } from './query-status.ts';
import { originOf } from './transaction-origin.ts';

/** The replicated state depends on this list, so a change needs a new log version (L2 in docs/SAFETY.md). */
const UPKEEP = [
  /^(?:BEGIN|COMMIT)$/,
  /^(?:FLUSH|GRANT|REVOKE|ALTER USER|CREATE USER IF NOT EXISTS) /,
  /^ALTER DEFINER=`[^`]*`@`[^`]*` EVENT /,
  /^(?:CREATE DEFINER=`[^`]*`@`[^`]*`|DROP) (?:PROCEDURE|FUNCTION) (?:IF EXISTS )?`?mysql`?\./,
];
const HEAD_BYTES = 1024;

/**
 * Returns true if the server that logged this whole transaction has not replicated it, and it is empty or concerns only
 * accounts, the state of an event, or a routine in schema mysql.
 */
export function isOwnUpkeep(transaction: Uint8Array): boolean {
  if (typeof originOf(transaction) !== 'number') return false;
  try {
    return eventsOf(asBuffer(transaction)).slice(1).every(isUpkeepEvent);
  } catch (error) {
    if (error instanceof PhxError) return false;
    throw error;
  }
}

function isUpkeepEvent(event: Buffer): boolean {
  const { type } = parseEventHeader(event);
  if (type !== EVENT_TYPE.QUERY) return type === EVENT_TYPE.XID;
  const head = readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES)).statement.toString('latin1', 0, HEAD_BYTES);
  return UPKEEP.some((pattern) => pattern.test(head));
}
