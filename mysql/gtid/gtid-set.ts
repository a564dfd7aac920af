// This file implements GTID sets: their text form, their binary encoding and the set operations.

import { setBounded } from '../../base/bounded-map.ts';
import { PhxError } from '../../base/errors.ts';
import { ByteReader } from '../byte-reader.ts';
import { u64le } from '../lenenc.ts';
import {
  excerpt,
  GNO_MAX,
  type Gtid,
  isTag,
  isUuid,
  parseGno,
  parseGtid,
  sidOf,
  TAG_LENGTH_MAX,
  uuidFromBytes,
  uuidToBytes,
} from './gtid.ts';
import type { Intervals } from './intervals.ts';
import * as intervals from './intervals.ts';

/** The first and the eighth byte of the encoding that can carry tags (MySQL 8.3 and later) have this value. */
const FORMAT_TAGGED = 1;
const UUID_BYTES = 16;
const UUID_TEXT_BYTES = 36;
const NONE: Intervals = [];
/** The maximum number of parsed sets in the cache. */
const PARSED_MAX = 64;

/**
 * An immutable set of GTIDs, such as `@@gtid_executed`. Derived sets share their unchanged interval lists, so it is
 * cheap to keep many successive ones. The intervals are grouped by prefix (`uuid` or `uuid:tag`) in MySQL's order: by
 * UUID, with the untagged prefix first, and then by tag.
 */
export class GtidSet {
  static readonly EMPTY: GtidSet = new GtidSet([], []);

  /** The cache of recently parsed sets by their text, with the oldest entry first. */
  static readonly #parsed = new Map<string, GtidSet>();

  readonly #sids: readonly string[];
  readonly #lists: readonly Intervals[];
  #text: string | null = null;

  /** `sids` must be sorted. `lists` holds the intervals of each prefix, and no list may be empty. */
  private constructor(sids: readonly string[], lists: readonly Intervals[]) {
    this.#sids = sids;
    this.#lists = lists;
  }

  /**
   * Parses a text such as `uuid:1-5:7,uuid:tag:1:othertag:2-3`. Case does not matter, whitespace is allowed between the
   * fields, and '' is the empty set. Throws GTID_INVALID and names the part that it could not read. Recent results are
   * cached, because most of the many reports and views that carry a set carry the same one.
   */
  static parse(text: string): GtidSet {
    const known = GtidSet.#parsed.get(text);
    if (known !== undefined) return known;
    const set = GtidSet.#read(text);
    setBounded(GtidSet.#parsed, text, set, PARSED_MAX);
    return set;
  }

  static #read(text: string): GtidSet {
    const pairs = new Map<string, number[]>();
    for (const item of text.toLowerCase().split(',')) {
      if (item.trim() !== '') parseItem(item, pairs);
    }
    return GtidSet.#of(pairs);
  }

  static #of(pairs: ReadonlyMap<string, Intervals>): GtidSet {
    const sorted = [...pairs].filter(([, list]) => list.length > 0).sort(([a], [b]) => (a < b ? -1 : 1));
    return new GtidSet(
      sorted.map(([sid]) => sid),
      sorted.map(([, list]) => intervals.normalise(list)),
    );
  }

  static of(...gtids: readonly (Gtid | string)[]): GtidSet {
    return gtids.reduce<GtidSet>((set, gtid) => set.add(gtid), GtidSet.EMPTY);
  }

  /**
   * Reads the encoding of COM_BINLOG_DUMP_GTID and of the previous-GTIDs event:
   *   untagged: sid count u64 (top byte 0) | (uuid 16 | interval count u64 | (first u64 | end u64, exclusive)*)*
   *   tagged:   01 | sid count u48 | 01    | (uuid 16 | tag length * 2 u8 | tag | interval count u64 | ...)*
   */
  static decode(bytes: Uint8Array): GtidSet {
    const reader = new ByteReader(bytes, 'gtid set', 'GTID_INVALID');
    const head = reader.u64big();
    const format = Number(head >> 56n);
    if (format !== 0 && format !== FORMAT_TAGGED) throw reader.bad(`unknown format ${format}`);
    const sidCount = format === FORMAT_TAGGED ? (head >> 8n) & 0xffff_ffff_ffffn : head;
    const pairs = new Map<string, number[]>();
    for (let i = 0n; i < sidCount; i += 1n) {
      const uuid = uuidFromBytes(reader.bytes(UUID_BYTES));
      let tag = '';
      if (format === FORMAT_TAGGED) {
        const length = reader.varlenNumber();
        if (length > TAG_LENGTH_MAX) throw reader.bad(`a tag of ${length} characters`);
        tag = reader.bytes(length).toString('latin1').toLowerCase();
        if (tag !== '' && !isTag(tag)) throw reader.bad(`'${tag}' is not a valid GTID tag`);
      }
      const list = listOf(pairs, sidOf({ uuid, tag }));
      const count = reader.u64big();
      let previous = 0;
      for (let n = 0n; n < count; n += 1n) {
        const first = reader.u64();
        const end = reader.u64big();
        const last = Number(end) - 1;
        if (first <= previous || last < first) throw reader.bad(`interval ${first} to ${end} after ${previous}`);
        if (last > GNO_MAX) throw reader.bad(`transaction number ${end - 1n} is above 2^53 - 1`);
        list.push(first, last);
        previous = last + 1;
      }
    }
    if (reader.remaining > 0) throw reader.bad(`${reader.remaining} bytes too many`);
    return GtidSet.#of(pairs);
  }

  /**
   * Writes the encoding that `decode` reads. Like MySQL, it uses the untagged format unless the set has a tag, so that
   * older servers can read it.
   */
  encode(): Buffer {
    const tagged = this.#sids.some((sid) => sid.length > UUID_TEXT_BYTES);
    const count = BigInt(this.#sids.length);
    const format = BigInt(FORMAT_TAGGED);
    const parts: Buffer[] = [u64le(tagged ? (format << 56n) | (count << 8n) | format : count)];
    for (const [i, sid] of this.#sids.entries()) {
      parts.push(uuidToBytes(sid.slice(0, UUID_TEXT_BYTES)));
      if (tagged) {
        const tag = sid.slice(UUID_TEXT_BYTES + 1);
        parts.push(Buffer.from([tag.length << 1]), Buffer.from(tag, 'latin1'));
      }
      const list = this.#listAt(i);
      const body = Buffer.alloc(8 + list.length * 8);
      body.writeBigUInt64LE(BigInt(list.length / 2));
      list.forEach((value, n) => {
        body.writeBigUInt64LE(BigInt(value) + BigInt(n % 2), 8 + n * 8);
      });
      parts.push(body);
    }
    return Buffer.concat(parts);
  }

  /** Formats the set as MySQL does, but without the line break after each comma. */
  toString(): string {
    this.#text ??= this.#print();
    return this.#text;
  }

  #print(): string {
    let out = '';
    let lastUuid = '';
    for (const [i, sid] of this.#sids.entries()) {
      const uuid = sid.slice(0, UUID_TEXT_BYTES);
      if (uuid !== lastUuid) out += out === '' ? uuid : `,${uuid}`;
      out += sid.slice(UUID_TEXT_BYTES);
      lastUuid = uuid;
      const list = this.#listAt(i);
      for (let n = 0; n < list.length; n += 2) {
        out += list[n] === list[n + 1] ? `:${list[n]}` : `:${list[n]}-${list[n + 1]}`;
      }
    }
    return out;
  }

  get isEmpty(): boolean {
    return this.#sids.length === 0;
  }

  /** Returns the number of transactions in the set. */
  count(): number {
    let total = 0;
    for (const list of this.#lists) total += intervals.count(list);
    return total;
  }

  /** Returns the set's `uuid` and `uuid:tag` prefixes in sorted order. */
  sids(): readonly string[] {
    return this.#sids;
  }

  /** Returns the intervals of one prefix as a flat list: [first, last, ...]. */
  intervalsOf(sid: string): Intervals {
    return this.#listAt(this.#place(sid));
  }

  contains(gtid: Gtid | string): boolean {
    const value = typeof gtid === 'string' ? parseGtid(gtid) : gtid;
    return this.has(sidOf(value), value.gno);
  }

  /** Works like `contains`, for callers that already have the prefix. */
  has(sid: string, gno: number): boolean {
    return intervals.has(this.intervalsOf(sid), gno);
  }

  /** Returns the set with `gtid` added. The cost is linear in its prefix's intervals plus the number of prefixes. */
  add(gtid: Gtid | string): GtidSet {
    const value = typeof gtid === 'string' ? parseGtid(gtid) : gtid;
    return this.#with(sidOf(value), (list) =>
      list.length === 0 ? [value.gno, value.gno] : intervals.add(list, value.gno),
    );
  }

  /** Returns the set with the numbers `first` to `last` of one prefix added. */
  addRange(sid: string, first: number, last: number): GtidSet {
    return this.#with(sid, (list) => intervals.addRange(list, first, last));
  }

  union(other: GtidSet): GtidSet {
    if (other === this) return this;
    let united: GtidSet = this;
    for (const [i, sid] of other.#sids.entries()) {
      united = united.#with(sid, (ours) => intervals.union(ours, other.#listAt(i)));
    }
    return united;
  }

  subtract(other: GtidSet): GtidSet {
    return this.#combine((sid, ours) => {
      const theirs = other.intervalsOf(sid);
      return theirs.length === 0 ? ours : intervals.subtract(ours, theirs);
    });
  }

  intersect(other: GtidSet): GtidSet {
    return this.#combine((sid, ours) => intervals.intersect(ours, other.intervalsOf(sid)));
  }

  isSubsetOf(other: GtidSet): boolean {
    return this.#sids.every((sid, i) => intervals.isSubset(this.#listAt(i), other.intervalsOf(sid)));
  }

  equals(other: GtidSet): boolean {
    if (this === other) return true;
    if (this.#sids.length !== other.#sids.length) return false;
    return this.#sids.every((sid, i) => sid === other.#sids[i] && intervals.equals(this.#listAt(i), other.#listAt(i)));
  }

  #listAt(place: number): Intervals {
    return this.#lists[place] ?? NONE;
  }

  /** Returns the index of a prefix. If it is absent, the result is -1 minus the index at which it would be inserted. */
  #place(sid: string): number {
    let low = 0;
    let high = this.#sids.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const there = this.#sids[middle]!;
      if (there === sid) return middle;
      if (there < sid) low = middle + 1;
      else high = middle;
    }
    return -1 - low;
  }

  /** Returns a set in which one prefix has new intervals, which must not be empty. All other lists are shared. */
  #with(sid: string, change: (list: Intervals) => Intervals): GtidSet {
    const place = this.#place(sid);
    const before = this.#listAt(place);
    const after = change(before);
    if (after === before) return this;
    const lists = this.#lists.slice();
    if (place >= 0) {
      lists[place] = after;
      return new GtidSet(this.#sids, lists);
    }
    const sids = this.#sids.slice();
    sids.splice(-1 - place, 0, sid);
    lists.splice(-1 - place, 0, after);
    return new GtidSet(sids, lists);
  }

  #combine(pick: (sid: string, ours: Intervals) => Intervals): GtidSet {
    const sids: string[] = [];
    const lists: Intervals[] = [];
    for (const [i, sid] of this.#sids.entries()) {
      const picked = pick(sid, this.#listAt(i));
      if (picked.length === 0) continue;
      sids.push(sid);
      lists.push(picked);
    }
    return new GtidSet(sids, lists);
  }
}

/** Parses one comma-separated item, `uuid(:tag|:n|:n-m)+`. A tag applies to the intervals that follow it. */
function parseItem(item: string, pairs: Map<string, number[]>): void {
  const bad = (why: string): PhxError =>
    new PhxError('GTID_INVALID', `parse gtid set: '${excerpt(item.trim())}': ${why}`);
  const fields = item.split(':').map((field) => field.trim());
  const uuid = fields[0]!;
  if (!isUuid(uuid)) throw bad(`'${excerpt(uuid)}' is not a valid UUID`);
  let tag = '';
  let list: number[] | null = null;
  for (let i = 1; i < fields.length; i += 1) {
    const field = fields[i]!;
    if (isTag(field)) {
      if (tag !== '' && list === null) throw bad(`nothing follows tag '${tag}'`);
      tag = field;
      list = null;
      continue;
    }
    const dash = field.indexOf('-');
    if (dash !== field.lastIndexOf('-')) throw bad(`'${excerpt(field)}' is not a valid interval`);
    const first = parseGno(dash < 0 ? field : field.slice(0, dash).trim());
    const last = dash < 0 ? first : parseGno(field.slice(dash + 1).trim());
    if (last < first) throw bad(`interval ${field} runs backwards`);
    list ??= listOf(pairs, sidOf({ uuid, tag }));
    list.push(first, last);
  }
  if (list === null) throw bad('it ends without a transaction number');
}

function listOf(pairs: Map<string, number[]>, sid: string): number[] {
  let list = pairs.get(sid);
  if (list === undefined) {
    list = [];
    pairs.set(sid, list);
  }
  return list;
}
