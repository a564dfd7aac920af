/** Asks the nodes about several tables at once, because a small table costs far more to ask about than to read. */
import { type Subject, subjectKey } from '../base/check/check-state.ts';
import { PhxError } from '../base/errors.ts';
import { ChunkSize } from './chunk-size.ts';
import { type NodeReader, Obstacle } from './node-reader.ts';
import type { Snapshot } from './snapshot.ts';

const DISTANT_MS = 3;
export const TABLES_AT_ONCE = 32;

export class ReadAhead {
  readonly #rowsMax: number;
  #batch: Readonly<{ snapshot: Snapshot; keys: ReadonlySet<string> }> | null = null;
  /** The tables of a batch that has failed are read one by one, which shows whose fault it was. */
  #failed: ReadonlySet<string> = new Set();

  /**
   * Distant nodes also hash the tables ahead that fit into one chunk, and have fewer than `rowsMax` rows. That saves round
   * trips, but wastes that many rows of each larger table.
   */
  constructor({ rowsMax }: Readonly<{ rowsMax: number }>) {
    this.#rowsMax = rowsMax;
  }

  /** Call this before the comparison of `subjects[at]` begins. If it returns false, the snapshot must be closed. */
  async prepare(snapshot: Snapshot, subjects: readonly Subject[], at: number): Promise<boolean> {
    const tables = subjects.slice(at, at + TABLES_AT_ONCE).filter(({ schema }) => schema !== '');
    const keys = new Set(tables.map(subjectKey));
    const [next = ''] = keys;
    const isRead = this.#batch?.snapshot === snapshot && this.#batch.keys.has(next);
    if (tables.length < 2 || isRead || this.#failed.has(next)) return true;
    this.#batch = { snapshot, keys };
    const undamaged = snapshot.readers.filter(({ node }) => !snapshot.damage?.get(node)?.length);
    try {
      await Promise.all(undamaged.map((reader) => this.#fetch(reader, tables)));
      return true;
    } catch (error) {
      if (!(error instanceof Obstacle || error instanceof PhxError)) throw error;
      this.#failed = keys;
      return false;
    }
  }

  async #fetch(reader: NodeReader, tables: readonly Subject[]): Promise<void> {
    await reader.describeAhead(tables);
    const { roundTripMs } = reader;
    const rows = Math.min(this.#rowsMax, new ChunkSize().next(roundTripMs, 1));
    if (rows > 0 && roundTripMs > DISTANT_MS) await reader.readAhead(rows);
  }
}
