// The simulated disk under a binlogsvr's store.

import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { type OpenReport, PURGE_MARGIN } from '../../../binlogsvr/core/store/store-port.ts';
import { type Device, MemoryDisk, MemoryLogStore } from '../../support/fakes/memory-store.ts';
import type { Tally } from '../tally.ts';
import type { Kernel } from './kernel.ts';
import type { SimProcess } from './process.ts';

/** How the disks of a seed behave. Chances are per million operations. */
export type DiskProfile = Readonly<{
  /** The shortest and the longest duration of a synced write. */
  syncMs: readonly [number, number];
  slowChance: number;
  slowMsMax: number;
  failChance: number;
}>;

/** The contents of a disk at some moment. */
export type DiskImage = Readonly<{ memory: MemoryDisk; storeId: string; durableSeq: number }>;

type Pending = Readonly<{ parts: number; land: (parts: number) => void }>;

/**
 * The disk of one node's binlogsvr. It can be slow, fail, tear a write in a crash, and suffer damage that is noticed
 * only on reading. It outlives the processes that use it.
 *
 * A write is synced after some latency. If the process dies before that, or the write fails with STORE_IO, a prefix is
 * written but not synced. The next open syncs what it finds. If a power cut comes first, only a prefix of the unsynced
 * records survives, which may be empty.
 */
export class SimDisk {
  memory = new MemoryDisk();
  readonly #kernel: Kernel;
  readonly #node: NodeId;
  readonly #place: NodeId;
  readonly #random: Prng;
  readonly #tally: Tally;
  readonly #pending = new Set<Pending>();
  /** The contents at the last fsync, or null if nothing has been written since. */
  #synced: MemoryDisk | null = null;
  #profile: DiskProfile;
  readonly #purgeMargin: number;
  #stores = 0;
  /** If true, the store writes a checkpoint whenever it is opened. */
  readonly #checkpoints: boolean;
  /** True from the loss of the store's records until its replacement is known to vote. */
  forgot = false;
  /** The id of the lost store. `forgot` stays true for as long as the disk holds a store with this id. */
  #lost: string | null = null;
  /** Called with the contents of a store that the product sets aside. */
  onSetAside: ((memory: MemoryDisk) => void) | null = null;

  constructor(
    kernel: Kernel,
    node: NodeId,
    profile: DiskProfile,
    tally: Tally,
    purgeMargin = PURGE_MARGIN,
    place = node,
  ) {
    this.#place = place;
    this.#kernel = kernel;
    this.#node = node;
    this.#random = kernel.fork();
    this.#profile = profile;
    this.#purgeMargin = purgeMargin;
    this.#tally = tally;
    this.#checkpoints = this.#random.chance(1, 2);
  }

  /** Records that the store is about to be wiped or rolled back. It counts as lost until another store is bound. */
  loses(): void {
    this.forgot = true;
    this.#lost = this.memory.identity?.storeId ?? null;
  }

  /** The longest time that a synced write takes on a healthy disk. */
  get syncMsMax(): number {
    return this.#profile.syncMs[1];
  }

  /** Records that the open store votes. */
  boundAgain(): void {
    if (this.memory.identity?.storeId === this.#lost) return;
    this.forgot = false;
    this.#lost = null;
  }

  /** From now on the disk neither fails nor stalls. */
  heal(): void {
    this.#profile = { ...this.#profile, slowChance: 0, failChance: 0 };
  }

  /** Opens the store as production does at startup. A store that has lost records is replaced by a new one. */
  async open(process: SimProcess): Promise<{ store: MemoryLogStore; report: OpenReport }> {
    process.onDeath(() => this.#interrupt());
    await process.io('open the store', 1 + this.#random.below(5), () => {});
    if (this.#synced !== null && ruleHolds('found-is-on-disk')) {
      await process.io('sync what was found', this.#latency(), () => {
        this.#synced = null;
      });
    }
    const opened = await this.#openMemory(process);
    const { amnesia } = opened.report;
    if (amnesia === null) {
      if (this.#checkpoints) this.memory.checkpoint = opened.report.applied;
      return opened;
    }
    this.forgot = true;
    this.#kernel.trace(process.name, () => `the store forgot: ${amnesia}`);
    await opened.store.close();
    await process.io('begin a new store', 1 + this.#random.below(5), () => {
      this.#synced = null;
      this.onSetAside?.(copyOf(this.memory));
      this.memory.forget(this.#freshStoreId(), amnesia);
    });
    return this.#openMemory(process);
  }

  /** Loses a random suffix of the unsynced records. The processes must be dead already. */
  powerCut(): void {
    const synced = this.#synced;
    if (synced !== null) {
      const written = this.memory.records.slice(synced.records.length);
      const left = this.#random.below(written.length + 1);
      if (left < written.length) this.#tally.add('acceptor record lost before its fsync', written.length - left);
      synced.records.push(...written.slice(0, left));
      this.memory = synced;
      this.#synced = null;
    }
    this.memory.powerCut();
  }

  /** Replaces the disk with an empty one. No process may be using it. */
  wipe(): void {
    this.#synced = null;
    this.memory = new MemoryDisk();
  }

  /** Takes a snapshot of the volume. Returns null if there is no intact store. */
  image(): DiskImage | null {
    const { identity, records, amnesia } = this.memory;
    if (identity === null || amnesia !== null) return null;
    return { memory: copyOf(this.memory), storeId: identity.storeId, durableSeq: records.length };
  }

  /** Restores a snapshot of the volume. No process may be using the disk. */
  restore({ memory }: DiskImage): void {
    this.#synced = null;
    this.memory = copyOf(memory);
  }

  /** Damages a record that the acceptor still needs. The store notices the loss when it is next opened. */
  damageAcceptor(): boolean {
    const { memory } = this;
    if (memory.records.length === 0 || memory.amnesia !== null) return false;
    this.#synced = null;
    memory.amnesia = `acceptor record ${1 + this.#random.below(memory.records.length)} is damaged`;
    this.forgot = true;
    return true;
  }

  /**
   * Damages the record of a random instance, sometimes including its ballot. The damage is noticed when the value is
   * read. If the acceptor still answers for that instance, it is also noticed when the store is opened, and the store
   * then counts as having lost records.
   */
  damageValue(): boolean {
    const { records, repaired, damaged, unreadable } = this.memory;
    if (records.length === 0) return false;
    const record = this.#random.pick(records);
    if (record.kind !== 'accepted') return false;
    const { instance } = record.entry;
    this.#synced = null;
    repaired.delete(instance);
    damaged.add(instance);
    if (this.#random.chance(1, 2)) unreadable.add(instance);
    return true;
  }

  /**
   * True if a record is damaged, noticed or not, or if a repaired one would still make the acceptor lose its vote at
   * the next open.
   */
  get damaged(): boolean {
    const { damaged, repaired, checkpoint, base } = this.memory;
    if (damaged.size === 0) return false;
    const sealed = checkpoint?.appliedIndex ?? 0;
    const purged = base?.appliedIndex ?? 0;
    return [...damaged].some((instance) => instance > purged && (instance > sealed || !repaired.has(instance)));
  }

  #openMemory(process: SimProcess): Promise<{ store: MemoryLogStore; report: OpenReport }> {
    return MemoryLogStore.open({
      disk: this.memory,
      cluster: 'sim',
      node: this.#node,
      storeId: this.#freshStoreId(),
      clockWall: () => process.clock.wall(),
      device: this.#device(process),
      purgeMargin: this.#purgeMargin,
    });
  }

  #freshStoreId(): string {
    this.#stores += 1;
    return `node${this.#place}-store${this.#stores}`;
  }

  #device(process: SimProcess): Device {
    return {
      write: (what, parts, land) => {
        const pending = { parts, land };
        this.#pending.add(pending);
        const fails = this.#drawn(this.#profile.failChance);
        return process.io(`write ${what}`, this.#latency(), () => {
          this.#pending.delete(pending);
          if (fails) {
            this.#tally.add('disk write failed');
            this.#kernel.trace(process.name, () => `disk: writing ${what} fails`);
            this.#landPart(pending);
            throw new PhxError('STORE_IO', `write ${what}: the disk says no`);
          }
          land(parts);
          this.#synced = null;
        });
      },
      touch: (what) => process.io(`read ${what}`, this.#latency() / 4, () => {}),
    };
  }

  #latency(): number {
    const { syncMs, slowChance, slowMsMax } = this.#profile;
    if (this.#drawn(slowChance)) {
      this.#tally.add('disk write slow');
      return 10 + this.#random.below(slowMsMax);
    }
    return syncMs[0] + ((syncMs[1] - syncMs[0]) * this.#random.below(1000)) / 1000;
  }

  #drawn(perMillion: number): boolean {
    return perMillion > 0 && this.#random.below(1_000_000) < perMillion;
  }

  /** Handles the death of the process. Any prefix of a write in flight may have reached the disk, or all of it. */
  #interrupt(): void {
    for (const pending of this.#pending) {
      this.#tally.add('write torn by a crash');
      this.#landPart(pending);
    }
    this.#pending.clear();
    this.memory.holder?.crash();
  }

  #landPart({ parts, land }: Pending): void {
    this.#synced ??= copyOf(this.memory);
    land(this.#random.below(parts + 1));
  }
}

export function copyOf(disk: MemoryDisk): MemoryDisk {
  const copy = new MemoryDisk();
  copy.identity = disk.identity;
  copy.records = [...disk.records];
  copy.repaired = new Map(disk.repaired);
  copy.meta = new Map(disk.meta);
  copy.base = disk.base;
  copy.reclaimed = disk.reclaimed;
  copy.saved = disk.saved;
  copy.checkpoint = disk.checkpoint;
  copy.samples = new Map(disk.samples);
  copy.damaged = new Set(disk.damaged);
  copy.unreadable = new Set(disk.unreadable);
  copy.amnesia = disk.amnesia;
  return copy;
}
