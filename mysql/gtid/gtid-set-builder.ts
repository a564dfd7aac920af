// Adds many GTIDs to a set, faster than one by one.

import { GNO_MAX, parseGtid, sidOf } from './gtid.ts';
import type { GtidSet } from './gtid-set.ts';

/** Consecutive GTIDs that have not been added to the set yet. The set holds no number from `first` up to `freeUpTo`. */
type Run = { readonly sid: string; readonly first: number; last: number; readonly freeUpTo: number };

/**
 * Collects GTIDs, which are given as text, in a set. A master numbers its transactions consecutively, so the next GTID
 * can nearly always be foreseen. It then needs no parsing, no search and no new set.
 */
export class GtidSetBuilder {
  #set: GtidSet;
  #run: Run | null = null;
  /** The GTID that would continue the run. */
  #next: string | null = null;

  constructor(set: GtidSet) {
    this.#set = set;
  }

  get set(): GtidSet {
    if (this.#run !== null) this.#set = this.#set.addRange(this.#run.sid, this.#run.first, this.#run.last);
    this.#run = null;
    this.#next = null;
    return this.#set;
  }

  /** @throws PhxError GTID_INVALID */
  contains(text: string): boolean {
    return text !== this.#next && this.set.contains(text);
  }

  /** @throws PhxError GTID_INVALID */
  add(text: string): void {
    if (this.#run !== null && text === this.#next) this.#run.last += 1;
    else this.#run = this.#runFrom(text);
    const { sid, last, freeUpTo } = this.#run;
    this.#next = last < freeUpTo ? `${sid}:${last + 1}` : null;
  }

  #runFrom(text: string): Run {
    const gtid = parseGtid(text);
    const sid = sidOf(gtid);
    const isBeyondSet = gtid.gno > (this.set.intervalsOf(sid).at(-1) ?? 0);
    return { sid, first: gtid.gno, last: gtid.gno, freeUpTo: isBeyondSet ? GNO_MAX : gtid.gno };
  }
}
