// An in-memory LogStore for unit tests and the simulator.

import { type Ballot, type InstanceId, NO_BALLOT, type NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { invariant } from '../../../base/invariant.ts';
import { type AcceptorRecord, CHOSEN_BALLOT, type Entry } from '../../../binlogsvr/core/paxos/types.ts';
import {
  firstRetained,
  type LogStore,
  type OpenReport,
  PURGE_MARGIN,
  type PurgePoint,
  type Remains,
  type Sample,
  type SavedState,
  type StoreIdentity,
} from '../../../binlogsvr/core/store/store-port.ts';

/** One reclaim() deletes at most this many instances. */
const SLICE_INSTANCES = 64;

export type MemoryStoreOptions = Readonly<{
  disk: MemoryDisk;
  cluster: string;
  node: NodeId;
  /** The id to use if a new store is created. It must be unique. */
  storeId: string;
  clockWall: () => number;
  /** Models an fsync. The write is durable when this resolves, which by default is at once. */
  sync?: (bytes: number) => Promise<void>;
  /** Replaces `sync` with a disk that can be slow, fail, or keep only a part of a write. */
  device?: Device;
  /** The default is PURGE_MARGIN. */
  purgeMargin?: number;
}>;

/** The storage device under a MemoryLogStore. */
export interface Device {
  /**
   * Performs a synced write of `parts` parts that hold `bytes` bytes of values. `land(n)` puts the first n parts on the
   * disk, and may be called several times with a growing n. Resolves when all parts have landed. Rejects with STORE_IO
   * on failure, in which case a prefix may still have landed.
   */
  write(what: string, parts: number, land: (parts: number) => void, bytes: number): Promise<void>;
  /** Performs a read or an unsynced write. Rejects with STORE_IO on failure. */
  touch(what: string): Promise<void>;
}

function plainDevice(sync: (bytes: number) => Promise<void>): Device {
  return {
    write: async (_what, parts, land, bytes) => {
      await sync(bytes);
      land(parts);
    },
    touch: () => Promise.resolve(),
  };
}

/** The contents of a disk, which outlive the MemoryLogStore opened on it. Tests inject faults by changing them. */
export class MemoryDisk {
  identity: StoreIdentity | null = null;
  /** The records in the order of writing. The n-th record has sequence number n. */
  records: AcceptorRecord[] = [];
  repaired = new Map<InstanceId, Entry>();
  meta = new Map<string, string>();
  base: PurgePoint | null = null;
  /** Instances up to here are deleted. Their records are ignored but stay in the list, to preserve the numbering. */
  reclaimed = 0;
  /** The saved state, which is not synced. */
  saved: SavedState | null = null;
  /** The saved state that survives a power cut, if the test makes checkpoints. */
  checkpoint: SavedState | null = null;
  samples = new Map<InstanceId, Sample>();
  /** The instances whose records are damaged. */
  damaged = new Set<InstanceId>();
  /** The damaged instances whose ballots are unreadable too. */
  unreadable = new Set<InstanceId>();
  amnesia: string | null = null;
  /** The open store, if any. */
  holder: MemoryLogStore | null = null;

  /** Loses everything that was not synced, and crashes the open store. */
  powerCut(): void {
    this.holder?.crash();
    this.saved = this.checkpoint;
    this.samples.clear();
  }

  /** Replaces a store that has lost records with a new, empty one. */
  forget(storeId: string, reason: string): void {
    invariant(this.holder === null, 'forget of an open store');
    const { identity } = this;
    invariant(identity !== null, 'forget of no store');
    this.identity = { ...identity, storeId };
    this.records = [];
    this.repaired.clear();
    this.meta = new Map([['amnesiac', reason]]);
    this.base = null;
    this.reclaimed = 0;
    this.saved = null;
    this.checkpoint = null;
    this.samples.clear();
    this.damaged.clear();
    this.unreadable.clear();
    this.amnesia = null;
  }
}

/** Implements LogStore in memory. It favours simplicity over speed. */
export class MemoryLogStore implements LogStore {
  readonly #disk: MemoryDisk;
  readonly #device: Device;
  readonly #purgeMargin: number;
  readonly #entries = new Map<InstanceId, Entry>();
  #durableSeq: number;
  #bytes = 0;
  #writing = false;
  #closed = false;
  #crashed = false;
  #failed = false;

  private constructor(disk: MemoryDisk, device: Device, purgeMargin: number) {
    this.#disk = disk;
    this.#device = device;
    this.#purgeMargin = purgeMargin;
    this.#durableSeq = disk.records.length;
    for (const record of disk.records) {
      if (record.kind === 'accepted') this.#put(record.entry);
    }
  }

  static open(options: MemoryStoreOptions): Promise<{ store: MemoryLogStore; report: OpenReport }> {
    const { disk, cluster, node, storeId, clockWall } = options;
    return Promise.resolve().then(() => {
      if (disk.holder !== null) throw new PhxError('DIR_IN_USE', 'open store: the disk has an open store');
      disk.identity ??= { cluster, node, storeId, createdWallMs: clockWall() };
      const identity = disk.identity;
      if (identity.cluster !== cluster || identity.node !== node) {
        throw new PhxError('DIR_FOREIGN', `open store: it belongs to node ${identity.node} of ${identity.cluster}`);
      }
      const device = options.device ?? plainDevice(options.sync ?? (() => Promise.resolve()));
      const store = new MemoryLogStore(disk, device, options.purgeMargin ?? PURGE_MARGIN);
      disk.holder = store;
      const applied = store.#applied;
      const appliedIndex = applied?.appliedIndex ?? 0;
      const bad = [...disk.damaged].find((instance) => instance > appliedIndex && store.#entries.has(instance));
      if (bad !== undefined) disk.amnesia ??= `the acceptor record of log entry ${bad} is damaged`;
      const report: OpenReport = {
        identity,
        empty: disk.records.length === 0 && disk.base === null && disk.amnesia === null,
        promised: disk.records.reduce<Ballot>((max, r) => Math.max(max, ballotOf(r)) as Ballot, NO_BALLOT),
        durableSeq: store.#durableSeq,
        tail: [...store.#entries.values()]
          .filter((entry) => entry.instance > appliedIndex)
          .sort((a, b) => a.instance - b.instance),
        applied,
        amnesia: disk.amnesia,
      };
      return { store, report };
    });
  }

  get durableSeq(): number {
    return this.#durableSeq;
  }

  async write(records: readonly AcceptorRecord[]): Promise<number> {
    invariant(!this.#writing, 'two writes to the log store at a time');
    this.#assertVoting();
    this.#writing = true;
    try {
      const copies = records.map(copyRecord);
      const land = (from: number, to: number): void => {
        for (const record of copies.slice(from, to)) {
          this.#disk.records.push(record);
          if (record.kind === 'accepted') this.#put(record.entry);
        }
      };
      const bytes = copies.reduce((sum, each) => sum + (each.kind === 'accepted' ? each.entry.value.length : 0), 0);
      await this.#write('acceptor records', copies.length, land, bytes);
      this.#durableSeq = this.#disk.records.length;
      return this.#durableSeq;
    } finally {
      this.#writing = false;
    }
  }

  async read(from: InstanceId, maxBytes: number): Promise<readonly Entry[]> {
    invariant(from >= 1, () => `log read from instance ${from}`);
    this.#assertUsable();
    await this.#device.touch('log');
    this.#assertUsable();
    if (from < firstRetained(this.base)) {
      throw new PhxError('PURGED', `read log entry ${from}: purged, the log begins at ${firstRetained(this.base)}`);
    }
    const found: Entry[] = [];
    let bytes = 0;
    for (let i: number = from; ; i += 1) {
      const instance = i as InstanceId;
      const written = this.#entries.get(instance);
      const damaged = this.#disk.damaged.has(instance);
      const entry = damaged ? this.#disk.repaired.get(instance) : written;
      if (entry === undefined && written !== undefined && found.length === 0) {
        throw new PhxError('STORE_CORRUPT', `read log entry ${from}: its record is missing or damaged`);
      }
      if (entry === undefined) return found;
      bytes += entry.value.length;
      if (found.length > 0 && bytes > maxBytes) return found;
      found.push(entry);
    }
  }

  async remains(instance: InstanceId): Promise<Remains | null> {
    this.#assertUsable();
    await this.#device.touch('log');
    this.#assertUsable();
    const entry = this.#entries.get(instance);
    if (entry === undefined || this.#disk.unreadable.has(instance)) return null;
    return { ballot: entry.ballot, fits: (value) => Buffer.compare(value, entry.value) === 0 };
  }

  async repair(entry: Entry): Promise<void> {
    this.#assertVoting();
    const copy = { ...entry, ballot: CHOSEN_BALLOT, value: new Uint8Array(entry.value) };
    await this.#write('repaired value', 1, () => this.#disk.repaired.set(entry.instance, copy));
  }

  async saveState(state: SavedState, samples: readonly Sample[]): Promise<void> {
    this.#assertVoting();
    await this.#device.touch('applied state');
    this.#assertUsable();
    const before = this.#applied?.appliedIndex ?? 0;
    for (let i = before + 1; i <= state.appliedIndex; i += 1) {
      invariant(
        this.#entries.has(i as InstanceId),
        `state saved at ${state.appliedIndex}, but ${i} is not in the store`,
      );
    }
    if (state.appliedIndex >= before) this.#disk.saved = state;
    for (const sample of samples) this.#disk.samples.set(sample.instance, sample);
  }

  async sampleAtOrBelow(instance: InstanceId): Promise<Sample | null> {
    this.#assertUsable();
    await this.#device.touch('samples');
    this.#assertUsable();
    let best: Sample | null = null;
    for (const sample of this.#disk.samples.values()) {
      if (sample.instance <= instance && (best === null || sample.instance > best.instance)) best = sample;
    }
    return best;
  }

  async getMeta(key: string): Promise<string | null> {
    this.#assertUsable();
    return this.#disk.meta.get(key) ?? null;
  }

  async putMeta(key: string, value: string): Promise<void> {
    this.#assertVoting();
    await this.#write(key, 1, () => this.#disk.meta.set(key, value));
  }

  get base(): PurgePoint | null {
    return this.#disk.base;
  }

  async purge(base: PurgePoint): Promise<void> {
    this.#assertVoting();
    const saved = this.#applied?.appliedIndex ?? 0;
    invariant(
      base.appliedIndex + this.#purgeMargin <= saved,
      `purge up to ${base.appliedIndex}, but the saved state is of ${saved}`,
    );
    await this.#write('base', 1, () => {
      if (base.appliedIndex >= firstRetained(this.base)) this.#disk.base = base;
    });
  }

  async install(base: PurgePoint): Promise<void> {
    this.#assertVoting();
    await this.#write('base', 1, () => {
      if (base.appliedIndex <= (this.#applied?.appliedIndex ?? 0)) return;
      this.#disk.base = base;
      this.#disk.saved = { appliedIndex: base.appliedIndex, json: base.json };
    });
  }

  async reclaim(): Promise<boolean> {
    this.#assertVoting();
    await this.#device.touch('purged slice');
    this.#assertUsable();
    const disk = this.#disk;
    const first = firstRetained(this.base);
    if (!this.#entries.has((disk.reclaimed + 1) as InstanceId)) disk.reclaimed = Math.min(first, this.#lowest()) - 1;
    const upTo = Math.min(first - 1, disk.reclaimed + SLICE_INSTANCES);
    for (; disk.reclaimed < upTo; disk.reclaimed += 1) {
      const entry = this.#entries.get((disk.reclaimed + 1) as InstanceId);
      if (entry === undefined) continue;
      this.#entries.delete(entry.instance);
      this.#bytes -= entry.value.length;
    }
    for (const instance of disk.samples.keys()) if (instance < first) disk.samples.delete(instance);
    return disk.reclaimed < first - 1;
  }

  async bytesFrom(from: InstanceId): Promise<number> {
    this.#assertUsable();
    if (from <= this.#disk.reclaimed + 1) return this.#bytes;
    let bytes = 0;
    for (const { instance, value } of this.#entries.values()) if (instance >= from) bytes += value.length;
    return bytes;
  }

  async markForgotten(reason: string): Promise<void> {
    this.#disk.amnesia ??= reason;
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#disk.holder === this) this.#disk.holder = null;
  }

  /** Simulates the death of the process. A write in flight lands no further parts, and the disk can be opened again. */
  crash(): void {
    this.#crashed = true;
    if (this.#disk.holder === this) this.#disk.holder = null;
  }

  /** The newest saved state. The snapshot (`base`) counts as one and is never lost. */
  get #applied(): SavedState | null {
    const { base, saved } = this.#disk;
    if (base === null || (saved !== null && saved.appliedIndex >= base.appliedIndex)) return saved;
    return { appliedIndex: base.appliedIndex, json: base.json };
  }

  /** Returns the lowest instance with a record, or Infinity. After a snapshot it may be in the millions. */
  #lowest(): number {
    let lowest = Infinity;
    for (const instance of this.#entries.keys()) lowest = Math.min(lowest, instance);
    return lowest;
  }

  #put(entry: Entry): void {
    if (entry.instance <= this.#disk.reclaimed) return;
    this.#bytes += entry.value.length - (this.#entries.get(entry.instance)?.value.length ?? 0);
    this.#entries.set(entry.instance, entry);
  }

  /** `land` puts the parts from `from` up to `to` on the disk. */
  async #write(what: string, parts: number, land: (from: number, to: number) => void, bytes = 0): Promise<void> {
    let landed = 0;
    try {
      const landUpTo = (upTo: number): void => {
        if (this.#crashed || upTo <= landed) return;
        land(landed, upTo);
        landed = upTo;
      };
      await this.#device.write(what, parts, landUpTo, bytes);
    } catch (error) {
      this.#failed = true;
      throw error;
    }
    if (this.#crashed) throw new PhxError('STORE_IO', `write ${what}: the process crashed`);
    invariant(landed === parts, () => `device: ${landed} of ${parts} parts landed`);
  }

  #assertUsable(): void {
    invariant(!this.#closed, 'log store used after close');
    if (this.#crashed) throw new PhxError('STORE_IO', 'use store: the process crashed');
    if (this.#failed) throw new PhxError('STORE_IO', 'use store: an earlier write failed');
  }

  #assertVoting(): void {
    this.#assertUsable();
    if (this.#disk.amnesia !== null) throw new PhxError('AMNESIA', `use store: ${this.#disk.amnesia}`);
  }
}

/** Accepting a value implies a promise for its ballot. A value that was learned as chosen implies none. */
function ballotOf(record: AcceptorRecord): Ballot {
  if (record.kind === 'promised') return record.ballot;
  return record.entry.ballot === CHOSEN_BALLOT ? NO_BALLOT : record.entry.ballot;
}

/** Copies a record, so that the disk does not change when the writer reuses its buffer. */
function copyRecord(record: AcceptorRecord): AcceptorRecord {
  if (record.kind === 'promised') return record;
  const { instance, ballot, value } = record.entry;
  // This uses Buffer's pool. A separate allocation for each value would cost 2% of the simulator's time.
  const { buffer, byteOffset, length } = Buffer.from(value);
  return { kind: 'accepted', entry: { instance, ballot, value: new Uint8Array(buffer, byteOffset, length) } };
}
