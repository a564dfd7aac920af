// Begins a new statement wherever the checks of its rows events change.

import { endsStatement, isRowsEvent, ROWS_FLAG, rowsFlagsOf, withRowsFlag } from '../rows-event.ts';

const CHECKS = ROWS_FLAG.CASCADES_ARE_LOGGED | ROWS_FLAG.NO_FOREIGN_KEY_CHECKS | ROWS_FLAG.NO_UNIQUE_CHECKS;

/**
 * An applier reads these flags from the first rows event of a statement, and ignores them in the others. They change
 * when a trigger or a function sets foreign_key_checks, and where logged-cascades.ts turns the checks on.
 */
export class StatementFlags {
  /** The statement's newest rows event. It is held back, because the next one decides whether it ends the statement. */
  #held: Buffer | null = null;

  /** Takes the next event and the table maps of its statement, and adds what is ready to `out`. */
  push(event: Buffer, maps: ReadonlyMap<unknown, Buffer>, out: Buffer[]): void {
    const held = this.#held;
    const isRows = isRowsEvent(event);
    if (held !== null && isRows && ((rowsFlagsOf(event) ^ rowsFlagsOf(held)) & CHECKS) !== 0) {
      out.push(withRowsFlag(held, ROWS_FLAG.ENDS_STATEMENT, true), ...maps.values());
    } else if (held !== null) out.push(held);
    this.#held = isRows && !endsStatement(event) ? event : null;
    if (this.#held === null) out.push(event);
  }
}
