// Reads the applied part of the log, from memory or from the store.

import { type InstanceId, instanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { invariant } from '../../../base/invariant.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Entry } from '../paxos/types.ts';
import { initialState, stateFromJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { decodeValue } from '../state/value-codec.ts';
import type { LogValue } from '../state/values.ts';
import { firstRetained, type LogStore } from '../store/store-port.ts';
import type { Judged } from './log-source.ts';

/**
 * A value stays in the cache for this long, which is enough for every reader that keeps up. The others read the store.
 * Values that stay longer reach V8's old generation, where several times their size piles up before it is freed.
 */
export const CACHE_MS = 300;
/** Bulk data must leave sooner, for the same reason (base/system/heap.ts). */
export const CACHE_BYTES_MAX = 4 * 1024 * 1024;
/** A small value can keep 8 KiB of memory alive, because it shares a buffer with values that arrived with it. */
export const CACHE_ENTRIES_MAX = 4096;

export type LogFile = NonNullable<ReplicatedState['file']>;
export type LogEntry = Readonly<{ instance: InstanceId; value: LogValue }>;
type Cached = Readonly<{ entry: Entry; value: LogValue; judged: Judged; appliedAt: number }>;

/** Reads the applied part of the log. Recent values come from memory and older ones from the store. */
export class AppliedLog {
  readonly #store: LogStore;
  /** Fetches a value with a bad checksum from a peer and repairs it in the store. */
  readonly #repair: (instance: InstanceId) => Promise<void>;
  /** Consecutive entries. `#first` is the instance of `#cached[#head]`. */
  #cached: Cached[] = [];
  #head = 0;
  #first: number;
  #bytes = 0;
  /** Caches the parsed result of purged(). */
  #purged: Readonly<{ of: object; set: GtidSet }> | null = null;

  constructor(store: LogStore, appliedIndex: InstanceId, repair: (instance: InstanceId) => Promise<void>) {
    this.#store = store;
    this.#first = appliedIndex + 1;
    this.#repair = repair;
  }

  push(entry: Entry, value: LogValue, judged: Judged, now: number): void {
    invariant(entry.instance === this.#first + this.#cached.length - this.#head, 'applied log has a gap');
    this.#cached.push({ entry, value, judged, appliedAt: now });
    this.#bytes += entry.value.length;
    while (
      (this.#bytes > CACHE_BYTES_MAX && this.#cached.length - this.#head > 1) ||
      this.#cached.length - this.#head > CACHE_ENTRIES_MAX ||
      now - (this.#cached[this.#head] as Cached).appliedAt > CACHE_MS
    ) {
      this.#bytes -= (this.#cached[this.#head] as Cached).entry.value.length;
      this.#cached[this.#head] = undefined as unknown as Cached;
      this.#head += 1;
      this.#first += 1;
    }
    if (this.#head > 1024 && this.#head * 2 > this.#cached.length) {
      this.#cached = this.#cached.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Returns what applying the value led to, as long as that value is in the cache. */
  judgedAt(instance: InstanceId): Judged | undefined {
    return instance < this.#first ? undefined : this.#cached[this.#head + instance - this.#first]?.judged;
  }

  /** Empties the cache after a snapshot has replaced the log up to `appliedIndex`. */
  restart(appliedIndex: InstanceId): void {
    this.#cached = [];
    this.#head = 0;
    this.#bytes = 0;
    this.#first = appliedIndex + 1;
  }

  /** Returns about `maxBytes` of consecutive applied values from `from` on, and at least one value if any exists. */
  async read(from: InstanceId, appliedIndex: InstanceId, maxBytes: number): Promise<readonly LogEntry[]> {
    if (from > appliedIndex) return [];
    if (from >= this.#first) {
      return this.#fromCache(from, maxBytes).map((c) => ({ instance: c.entry.instance, value: c.value }));
    }
    const entries = await this.entries(from, appliedIndex, maxBytes);
    return entries.map((entry) => ({ instance: entry.instance, value: decodeValue(entry.value) }));
  }

  /** Like read(), but returns the encoded values, for a peer that is catching up. */
  async entries(from: InstanceId, appliedIndex: InstanceId, maxBytes: number): Promise<readonly Entry[]> {
    if (from > appliedIndex) return [];
    if (from >= this.#first) return this.#fromCache(from, maxBytes).map((c) => c.entry);
    let entries: readonly Entry[];
    try {
      entries = await this.#store.read(from, maxBytes);
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'STORE_CORRUPT') throw error;
      entries = await this.#readAround(from);
    }
    return entries.filter((entry) => entry.instance <= appliedIndex);
  }

  /** Returns the bytes of one applied value, or null if it is purged or damaged. It does not start a repair. */
  async intact(instance: InstanceId): Promise<Uint8Array | null> {
    if (instance >= this.#first) return this.#fromCache(instance, 1)[0]?.entry.value ?? null;
    try {
      const [entry] = await this.#store.read(instance, 1);
      return entry?.value ?? null;
    } catch (error) {
      if (error instanceof PhxError && (error.code === 'STORE_CORRUPT' || error.code === 'PURGED')) return null;
      throw error;
    }
  }

  /**
   * Returns the newest saved state whose GTIDs are all in `set` and that is not in the middle of a transaction. If
   * there is none, it returns the state at the start of the retained log.
   * @throws PhxError PURGED if transactions that are not in `set` have been purged
   */
  async sampleFor(set: GtidSet | null, current: ReplicatedState): Promise<Readonly<{ state: ReplicatedState }>> {
    const { base } = this.#store;
    const start = base === null ? initialState() : stateFromJson(base.json);
    if (set === null) return { state: start };
    if (!start.gtidSet.isSubsetOf(set)) {
      const missing = start.gtidSet.subtract(set);
      throw new PhxError(
        'PURGED',
        `read log: transactions ${missing} were purged; the log begins at ${start.appliedIndex + 1}`,
      );
    }
    const within = ({ chunk, gtidSet }: ReplicatedState): boolean => chunk === null && gtidSet.isSubsetOf(set);
    return { state: (await this.sampleWhile(within, current)) ?? start };
  }

  /**
   * Finds by binary search the newest saved state, `current` included, for which `holds` is true. `holds` must be true
   * up to some point in the log and false after it. Returns null if there is no such state after the start of the log.
   */
  async sampleWhile(
    holds: (state: ReplicatedState) => boolean,
    current: ReplicatedState,
  ): Promise<ReplicatedState | null> {
    if (holds(current)) return current;
    let best: ReplicatedState | null = null;
    let low: number = firstRetained(this.#store.base);
    let high: number = current.appliedIndex + 1;
    while (low <= high) {
      const middle = Math.floor((low + high) / 2);
      const sample = await this.#store.sampleAtOrBelow(instanceId(middle));
      if (sample === null || sample.instance < low) {
        low = middle + 1;
        continue;
      }
      const state = stateFromJson(sample.json);
      if (holds(state)) {
        best = state;
        low = middle + 1;
      } else {
        high = sample.instance - 1;
      }
    }
    return best;
  }

  /** Returns the GTIDs that precede the retained log: those of the snapshot, or else those of the baseline. */
  purged({ baseline }: ReplicatedState): GtidSet {
    const { base } = this.#store;
    const of = base ?? baseline;
    if (of === null) return GtidSet.EMPTY;
    if (this.#purged?.of !== of) {
      this.#purged = {
        of,
        set: base === null ? GtidSet.parse(baseline?.gtidSet ?? '') : stateFromJson(base.json).gtidSet,
      };
    }
    return this.#purged.set;
  }

  /**
   * Returns the format description event at the start of a master's binlog file. If the retained log begins in the
   * middle of that file, the event comes from the snapshot.
   */
  async formatDescriptionOf(file: LogFile, appliedIndex: InstanceId): Promise<Uint8Array> {
    const { base } = this.#store;
    if (base !== null && file.instance <= base.appliedIndex) {
      const known = stateFromJson(base.json).file;
      if (known?.instance === file.instance) return Buffer.from(base.formatDescription, 'base64');
      throw new PhxError('PURGED', `read log: the start of file ${file.name} at ${file.instance} was purged`);
    }
    const [entry] = await this.read(file.instance, appliedIndex, 1);
    return formatDescriptionIn(entry, file);
  }

  #fromCache(from: InstanceId, maxBytes: number): Cached[] {
    const out: Cached[] = [];
    let bytes = 0;
    for (let i = this.#head + from - this.#first; i < this.#cached.length; i += 1) {
      const cached = this.#cached[i] as Cached;
      bytes += cached.entry.value.length;
      if (out.length > 0 && bytes > maxBytes) break;
      out.push(cached);
    }
    return out;
  }

  /** Handles a read that hit a damaged value. It returns only the value at `from`, and repairs it first if needed. */
  async #readAround(from: InstanceId): Promise<readonly Entry[]> {
    try {
      return await this.#store.read(from, 1);
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'STORE_CORRUPT') throw error;
    }
    await this.#repair(from);
    return this.#store.read(from, 1);
  }
}

/** Extracts the format description event from `entry`, which must be the log entry at which the file starts. */
export function formatDescriptionIn(entry: LogEntry | undefined, { instance, name }: LogFile): Uint8Array {
  invariant(entry?.instance === instance && entry.value.kind === 'append', `file start at ${instance} is gone`);
  const item = entry.value.items.findLast((each) => each.kind === 'file' && each.name === name);
  invariant(item?.kind === 'file', `no start of ${name} at ${instance}`);
  return item.formatDescription;
}
