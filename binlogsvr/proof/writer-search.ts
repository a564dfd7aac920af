// Finds in the log the masters that have written some tables, or some kind of object.

import type { Subject } from '../../base/check/check-state.ts';
import { EVENT_CRC_BYTES, EVENT_TYPE } from '../../mysql/binlog/binlog-event.ts';
import { unpackTransaction } from '../../mysql/binlog/compressed-transaction.ts';
import { ddlIn } from '../../mysql/binlog/ddl-event.ts';
import { definitionIn } from '../../mysql/binlog/defined-tables.ts';
import { EventSplitter } from '../../mysql/binlog/event-splitter.ts';
import { readQueryWithStatus } from '../../mysql/binlog/query-status.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { tableNameOf } from '../../mysql/binlog/rows-event.ts';
import { tokensOfQuery } from '../../mysql/binlog/statement-tokens.ts';
import type { WritersReply, WritersRequest } from '../../proto/binlogsvr-types.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import { partsAfter, type Source, startWhile } from './logged-parts.ts';

/** One reply ends with the transaction in which this many reads are reached. */
const READS_MAX = 128;
/** A larger compressed transaction counts as a write of every table. */
const UNPACKED_BYTES_MAX = 16 * 1024 * 1024;

export async function writersOf(source: Source, { after, subjects }: WritersRequest): Promise<WritersReply> {
  const end = source.state.lastTransactionIndex;
  let state = await startWhile(source, (each) => each.gtidSet.count() <= after);
  const isPurged = state.gtidSet.count() > after;
  const firstWrites = new Map<number, number>();
  let splitter: EventSplitter | null = null;
  let writes = false;
  const goesOn = ({ appliedIndex, chunk, gtidSet }: ReplicatedState, reads: number): boolean =>
    appliedIndex < end && (reads < READS_MAX || chunk !== null || gtidSet.count() <= after);
  for (let reads = 0; goesOn(state, reads); reads += 1) {
    const read = await partsAfter(source, state);
    state = read.state;
    for (const { first, last, events, position, master } of read.parts) {
      if (position <= after || firstWrites.has(master)) continue;
      if (first) [splitter, writes] = [new EventSplitter(), false];
      writes ||= splitter?.push(events).some((event) => mayWrite(event, subjects)) ?? true;
      if (last && writes) firstWrites.set(master, position);
    }
  }
  const writers = [...firstWrites].map(([node, position]) => ({ node, position }));
  return { writers, upTo: Math.max(after, state.gtidSet.count()), isPurged, hasMore: state.appliedIndex < end };
}

const isSame = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

/** It errs on the side of a write. A statement counts if it has a table's name anywhere, and names or uses its schema. */
function mayWrite(event: Buffer, subjects: readonly Subject[]): boolean {
  const type = typeOfEvent(event);
  if (type === EVENT_TYPE.TABLE_MAP) {
    const { schema, table } = tableNameOf(event);
    // Accounts are rows in schema mysql.
    const isAccount = (each: Subject): boolean =>
      schema === 'mysql' && each.schema === '' && !table.startsWith('phxsql_');
    return subjects.some((each) => isAccount(each) || (isSame(each.schema, schema) && isSame(each.name, table)));
  }
  if (type === EVENT_TYPE.TRANSACTION_PAYLOAD)
    return unpackTransaction(event, UNPACKED_BYTES_MAX)?.some((inner) => mayWrite(inner, subjects)) ?? true;
  if (ddlIn(event) === null) return false;
  const { kind, tables = [] } = definitionIn(event) ?? {};
  if (kind) return subjects.some(({ schema, name }) => schema === '' && name === kind);
  const query = readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES));
  const words = tokensOfQuery(query).map(({ text }) => text);
  const names = [query.schema, ...tables.flatMap(({ schema, name }) => [schema, name]), ...words];
  const has = (name: string): boolean => names.some((each) => isSame(each, name));
  return subjects.some(({ schema, name }) => schema !== '' && has(schema) && has(name));
}
