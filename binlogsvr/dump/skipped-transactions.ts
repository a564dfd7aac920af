// Empties the transactions that an operator has skipped, before a binlog client gets them.

import {
  EVENT_TYPE,
  encodeEvent,
  isGtidEvent,
  parseEventHeader,
  parseGtidEvent,
} from '../../mysql/binlog/binlog-event.ts';
import { clockOf, editGtidEvent, typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';

/** thread u32 | seconds u32 | database length u8 | error u16 | status length u16 | the 0 that ends the database */
const EMPTY_QUERY_HEAD = Buffer.alloc(14);

/**
 * Replaces each transaction that an operator has skipped with an empty one under the same GTID. All clients of the dump
 * port get this, so that replicas outside the cluster end up with the cluster's data too.
 */
export class SkippedTransactions {
  #text = '';
  #skipped = GtidSet.EMPTY;
  /** The stream is inside a skipped transaction that comes in several pieces. */
  #dropping = false;

  /** Takes one of DumpStream's pieces and the skipped GTIDs, and returns the pieces to send. */
  push(piece: Buffer[], skipped: string): Buffer[][] {
    if (skipped === '') return [piece];
    if (skipped !== this.#text) [this.#text, this.#skipped] = [skipped, GtidSet.parse(skipped)];
    const [head] = piece;
    const type = typeOfEvent(head);
    if (head === undefined || type === undefined || type === EVENT_TYPE.ROTATE) return [piece];
    if (!isGtidEvent(type)) return this.#dropping ? [] : [piece];
    const { gtid } = parseGtidEvent(head);
    this.#dropping = gtid !== null && this.#skipped.contains(gtid);
    return [this.#dropping ? emptyTransaction(head) : piece];
  }
}

export function emptyTransaction(head: Buffer): Buffer[] {
  const { serverId, timestamp, logPos } = parseEventHeader(head);
  const queries = ['BEGIN', 'COMMIT'].map((sql) => {
    const body = Buffer.concat([EMPTY_QUERY_HEAD, Buffer.from(sql)]);
    return encodeEvent({ type: EVENT_TYPE.QUERY, serverId, timestamp, logPos, body });
  });
  const clock = clockOf(head);
  const bodyBytes = queries.reduce((sum, { length }) => sum + length, 0);
  return [clock === null ? head : editGtidEvent(head, { clock, bodyBytes }), ...queries];
}
