import { PhxError } from '../../base/errors.ts';
import { excerpt, isTag, isUuid, parseGno } from '../../mysql/gtid/gtid.ts';

/**
 * How much of the log a session has seen: of each server's transactions the newest. All nodes execute the one log in its order, so
 * who has executed that one has executed what came before it; gaps and intervals do not matter.
 */
export class Watermark {
  static readonly NONE = new Watermark(new Map());
  readonly #newest: ReadonlyMap<string, number>;

  private constructor(newest: ReadonlyMap<string, number>) {
    this.#newest = newest;
  }

  /** Of a GTID set as MySQL prints it. Throws GTID_INVALID. */
  static of(gtidSet: string): Watermark {
    const newest = new Map<string, number>();
    for (const item of gtidSet.toLowerCase().split(',')) {
      const [uuid = '', ...fields] = item.split(':').map((field) => field.trim());
      if (uuid === '' && fields.length === 0) continue;
      if (!isUuid(uuid)) throw new PhxError('GTID_INVALID', `parse gtid set: '${excerpt(uuid)}' is no uuid`);
      let sid = uuid;
      for (const field of fields) {
        if (isTag(field)) sid = `${uuid}:${field}`;
        else newest.set(sid, Math.max(newest.get(sid) ?? 0, parseGno(field.slice(field.indexOf('-') + 1))));
      }
    }
    return newest.size === 0 ? Watermark.NONE : new Watermark(newest);
  }

  get isNone(): boolean {
    return this.#newest.size === 0;
  }

  covers(other: Watermark): boolean {
    for (const [sid, gno] of other.#newest) if ((this.#newest.get(sid) ?? 0) < gno) return false;
    return true;
  }

  /** The higher of both, for each server. */
  with(other: Watermark): Watermark {
    if (this === other || this.covers(other)) return this;
    if (other.covers(this)) return other;
    const newest = new Map(this.#newest);
    for (const [sid, gno] of other.#newest) newest.set(sid, Math.max(newest.get(sid) ?? 0, gno));
    return new Watermark(newest);
  }

  /** The transactions to wait for who has executed `known`, as a GTID set; '' = none. */
  beyond(known: Watermark): string {
    const missing: string[] = [];
    for (const [sid, gno] of this.#newest) if ((known.#newest.get(sid) ?? 0) < gno) missing.push(`${sid}:${gno}`);
    return missing.join(',');
  }
}
