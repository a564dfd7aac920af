// Counts the rows that a transaction changes, against which a replica's progress through it is measured.

import { PhxError } from '../../base/errors.ts';
import { EVENT_TYPE } from './binlog-event.ts';
import { layoutOf, type RowLayout, walkRows } from './row-layout.ts';
import { typeOfEvent } from './row-transaction.ts';
import { isRowsEvent, tableIdOf } from './rows-event.ts';

export class RowCounter {
  readonly #tables = new Map<number | null, RowLayout>();
  #rows: number | null = 0;

  /** This is null if the rows of some event cannot be counted, as in a compressed transaction. */
  get rows(): number | null {
    return this.#rows;
  }

  /** Takes one whole event, including its checksum. An unreadable event does not throw, but makes `rows` null. */
  push(event: Buffer): void {
    if (this.#rows === null) return;
    try {
      const counted = this.#count(event);
      this.#rows = counted === null ? null : this.#rows + counted;
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      this.#rows = null;
    }
  }

  #count(event: Buffer): number | null {
    const type = typeOfEvent(event);
    if (type === EVENT_TYPE.TRANSACTION_PAYLOAD) return null;
    if (type === EVENT_TYPE.TABLE_MAP) this.#tables.set(tableIdOf(event), layoutOf(event));
    if (!isRowsEvent(event)) return 0;
    const layout = this.#tables.get(tableIdOf(event));
    let rows = 0;
    const count = (): void => {
      rows += 1;
    };
    return layout === undefined || walkRows(event, layout, count) === null ? null : rows;
  }
}
