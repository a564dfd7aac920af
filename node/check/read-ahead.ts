/** Lets distant nodes read several tables at once, because each small table would otherwise cost three round trips. */
import { type Subject, subjectKey } from '../../base/check/check-state.ts';
import { PhxError } from '../../base/errors.ts';
import { ChunkSize } from './chunk-size.ts';
import { Obstacle } from './node-reader.ts';
import type { Snapshot } from './readers.ts';

const DISTANT_MS = 3;
const TABLES_AT_ONCE = 32;

export class ReadAhead {
  #batch: Readonly<{ snapshot: Snapshot; keys: ReadonlySet<string> }> | null = null;
  /** The tables of a batch that has failed are read one by one, which shows whose fault it was. */
  #failed: ReadonlySet<string> = new Set();

  /** Call this before the comparison of `subjects[at]` begins. If it returns false, the snapshot must be closed. */
  async prepare(snapshot: Snapshot, subjects: readonly Subject[], at: number): Promise<boolean> {
    const tables = subjects.slice(at, at + TABLES_AT_ONCE).filter(({ schema }) => schema !== '');
    const keys = new Set(tables.map(subjectKey));
    const [next = ''] = keys;
    const isRead = this.#batch?.snapshot === snapshot && this.#batch.keys.has(next);
    if (tables.length < 2 || isRead || this.#failed.has(next)) return true;
    this.#batch = { snapshot, keys };
    const distant = snapshot.readers.filter(
      ({ node, roundTripMs }) => roundTripMs > DISTANT_MS && !snapshot.damage?.get(node)?.length,
    );
    try {
      await Promise.all(distant.map((reader) => reader.readAhead(tables, new ChunkSize().next(reader.roundTripMs, 1))));
      return true;
    } catch (error) {
      if (!(error instanceof Obstacle || error instanceof PhxError)) throw error;
      this.#failed = keys;
      return false;
    }
  }
}
