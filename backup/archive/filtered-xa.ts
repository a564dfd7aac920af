/** Empties the XA transactions of which a replication filter would leave nothing, because those fail with error 3898. */
import { emptyTransaction } from '../../binlogsvr/dump/skipped-transactions.ts';
import { EVENT_TYPE } from '../../mysql/binlog/binlog-event.ts';
import { unpackTransaction } from '../../mysql/binlog/compressed-transaction.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { isRowsEvent, tableIdOf, tableNameOf } from '../../mysql/binlog/rows-event.ts';
import { XA_PAYLOAD_BYTES_MAX, xaStepOf } from '../../mysql/binlog/xa.ts';
import { sameTable, type TableName } from './table-names.ts';
import type { Part } from './transactions.ts';

export class FilteredXa {
  readonly #tables: readonly TableName[];
  /** The XIDs whose XA PREPARE was emptied, and whose XA COMMIT or XA ROLLBACK is still to come. */
  readonly #emptied = new Set<string>();

  /** `tables` are those that the filter lets through. */
  constructor(tables: readonly TableName[]) {
    this.#tables = tables;
  }

  /** A transaction that comes in several parts is left as it is, so the applier may still stop at it. */
  edit(part: Part): Part {
    const { first, last, events } = part;
    if (!first || !last || !this.#isFilteredOut(events.flatMap(unpacked))) return part;
    return { ...part, events: emptyTransaction(events[0] as Buffer) };
  }

  #isFilteredOut(events: readonly Buffer[]): boolean {
    const end = events.at(-1) as Buffer;
    const step = xaStepOf(end);
    if (step?.kind === 'commit' || step?.kind === 'rollback') return this.#emptied.delete(step.xid);
    // A commit in one phase ends with this event too, and is no step.
    if (typeOfEvent(end) !== EVENT_TYPE.XA_PREPARE || this.#changesOurTables(events)) return false;
    if (step !== null) this.#emptied.add(step.xid);
    return true;
  }

  /** A statement also maps tables that it does not change, such as those of its triggers. */
  #changesOurTables(events: readonly Buffer[]): boolean {
    const changed = new Set(events.filter(isRowsEvent).map(tableIdOf));
    return events
      .filter((event) => typeOfEvent(event) === EVENT_TYPE.TABLE_MAP && changed.has(tableIdOf(event)))
      .map(tableNameOf)
      .some((name) => this.#tables.some((table) => sameTable(name, table)));
  }
}

function unpacked(event: Buffer): readonly Buffer[] {
  if (typeOfEvent(event) !== EVENT_TYPE.TRANSACTION_PAYLOAD) return [event];
  return unpackTransaction(event, XA_PAYLOAD_BYTES_MAX) ?? [event];
}
