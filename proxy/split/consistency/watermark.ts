// Represents and compares positions in the log.

import { PhxError } from '../../../base/errors.ts';
import { excerpt, isTag, isUuid, parseGno } from '../../../mysql/gtid/gtid.ts';

/**
 * A position in the log, given as the newest transaction of each server UUID. All nodes execute the same log in order,
 * so a server that has executed that transaction has executed everything before it. Gaps and intervals do not matter.
 */
export class Watermark {
  static readonly NONE = new Watermark(new Map());
  readonly #newest: ReadonlyMap<string, number>;

  private constructor(newest: ReadonlyMap<string, number>) {
    this.#newest = newest;
  }

  /** Parses a GTID set as MySQL prints it. Throws GTID_INVALID. */
  static of(gtidSet: string): Watermark {
    const newest = new Map<string, number>();
    for (const item of gtidSet.toLowerCase().split(',')) {
      const [uuid = '', ...fields] = item.split(':').map((field) => field.trim());
      if (uuid === '' && fields.length === 0) continue;
      if (!isUuid(uuid)) throw new PhxError('GTID_INVALID', `parse gtid set: '${excerpt(uuid)}' is not a valid UUID`);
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
    if (this === other || other.isNone) return true;
    for (const [sid, gno] of other.#newest) if ((this.#newest.get(sid) ?? 0) < gno) return false;
    return true;
  }

  /** Returns the higher of both numbers for each UUID. */
  with(other: Watermark): Watermark {
    if (this.covers(other)) return this;
    if (other.covers(this)) return other;
    const newest = new Map(this.#newest);
    for (const [sid, gno] of other.#newest) newest.set(sid, Math.max(newest.get(sid) ?? 0, gno));
    return new Watermark(newest);
  }

  /** Returns the GTID set that a server which has executed `known` must still wait for, or '' if there is none. */
  beyond(known: Watermark): string {
    const missing: string[] = [];
    for (const [sid, gno] of this.#newest) if ((known.#newest.get(sid) ?? 0) < gno) missing.push(`${sid}:${gno}`);
    return missing.join(',');
  }
}
