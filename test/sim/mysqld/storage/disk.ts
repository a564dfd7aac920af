// The simulated disk of a mysqld and its agent.

import type { Random } from '../../../../base/ports.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import type { RecloneJournal } from '../../../../mysqld/clone/reclone-plan.ts';
import type { TruncationPlan } from '../../../../mysqld/datadir/binlog-truncation.ts';
import type { NoteName } from '../plain-server.ts';
import { Engine } from './engine.ts';

/** One binlog file: its bytes, and how many of them an fsync has covered. */
export class BinlogFile {
  #bytes = Buffer.alloc(4096);
  #length = 0;
  synced = 0;
  /** Dump threads may send the file up to this offset. */
  sendable = 0;

  get length(): number {
    return this.#length;
  }

  /** Returns a view of the file's bytes, not a copy. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  append(bytes: Uint8Array): void {
    const end = this.#length + bytes.length;
    if (end > this.#bytes.length) {
      const grown = Buffer.alloc(Math.max(end, 2 * this.#bytes.length));
      this.#bytes.copy(grown, 0, 0, this.#length);
      this.#bytes = grown;
    }
    this.#bytes.set(bytes, this.#length);
    this.#length = end;
  }

  sync(): void {
    this.synced = this.#length;
    this.sendable = this.#length;
  }

  truncate(length: number): void {
    this.#length = Math.min(this.#length, length);
    this.synced = Math.min(this.synced, this.#length);
    this.sendable = Math.min(this.sendable, this.#length);
  }

  copy(): BinlogFile {
    const copy = new BinlogFile();
    copy.append(this.bytes);
    copy.synced = this.synced;
    copy.sendable = this.sendable;
    return copy;
  }
}

/**
 * The files of one node's mysqld and agent, which outlive every process. Small files that are written with fsync and
 * rename (the index, auto.cnf and the truncation plan) are never torn.
 */
export class MysqldDisk {
  /** True if a data directory exists. */
  present = false;
  /** The UUID in auto.cnf. If it is null, mysqld generates one at its next start. */
  serverUuid: string | null = null;
  /** Lines of binlog.index, as mysqld writes them. */
  index: string[] = [];
  readonly files = new Map<string, BinlogFile>();
  engine = new Engine();
  /** The names of the settings in mysqld-auto.cnf. */
  persisted: string[] = [];
  truncationPlan: TruncationPlan | null = null;
  removedByCuts = GtidSet.EMPTY;
  /** True if the marker file of an unsynced master exists. */
  unsynced = false;
  notes = new Map<NoteName, string>();
  openedMark: Readonly<{ pid: number; epoch: number }> | null = null;
  /** The journal of a re-clone, which lies outside the data directory. */
  journal: RecloneJournal | null = null;
  /** Says whether the applier can write that key into this data. */
  fits: (key: string) => boolean = () => true;
  /** True if the applier's error names the transaction that does not fit. */
  namesConflict = false;
  /** The pid of the mysqld that holds the lock on ibdata1, or null. */
  holder: number | null = null;
  /** The device stalls until this true time. */
  stalledUntil = 0;
  /** The space that the data and other programs leave for binlogs (space.ts). */
  roomBytes = Number.POSITIVE_INFINITY;
  purgedFiles = 0;
  refusals = 0;

  file(line: string): BinlogFile | undefined {
    return this.files.get(nameOf(line));
  }

  /** Keeps a random prefix of each file's unsynced bytes, and loses some of the engine's newest commits. */
  powerCut(random: Random, now: number): void {
    for (const file of this.files.values()) {
      const unsynced = file.length - file.synced;
      if (unsynced > 0) file.truncate(file.synced + random.below(unsynced + 1));
      file.sync();
    }
    const unflushed = this.engine.unflushedAt(now);
    this.engine.powerCut(unflushed === 0 ? 0 : random.below(unflushed + 1));
    this.holder = null;
  }

  /** Erases everything. No mysqld may be running. */
  wipe(): void {
    const nothing = { serverUuid: null, index: [], persisted: [], removedByCuts: GtidSet.EMPTY, unsynced: false };
    this.restore({ ...nothing, files: new Map(), notes: new Map(), engine: new Engine() });
    this.present = false;
    this.journal = null;
    this.truncationPlan = null;
    this.openedMark = null;
  }

  /** Returns a copy of the data directory, like a snapshot of the volume. */
  snapshot(): DatadirSnapshot {
    return {
      serverUuid: this.serverUuid,
      index: [...this.index],
      files: new Map([...this.files].map(([name, file]) => [name, file.copy()])),
      engine: this.engine.copy(),
      persisted: [...this.persisted],
      removedByCuts: this.removedByCuts,
      unsynced: this.unsynced,
      notes: new Map(this.notes),
    };
  }

  /** Restores a snapshot. No mysqld may be running. */
  restore({ serverUuid, index, files, engine, persisted, removedByCuts, unsynced, notes }: DatadirSnapshot): void {
    if (this.holder !== null) throw new Error(`datadir restored under mysqld ${this.holder}`);
    this.serverUuid = serverUuid;
    this.index = [...index];
    this.files.clear();
    for (const [name, file] of files) this.files.set(name, file.copy());
    this.engine = engine.copy();
    this.persisted = [...persisted];
    this.removedByCuts = removedByCuts;
    this.unsynced = unsynced;
    this.notes = new Map(notes);
  }
}

export type DatadirSnapshot = Readonly<{
  serverUuid: string | null;
  index: readonly string[];
  files: ReadonlyMap<string, BinlogFile>;
  engine: Engine;
  persisted: readonly string[];
  removedByCuts: GtidSet;
  unsynced: boolean;
  notes: ReadonlyMap<NoteName, string>;
}>;

/** Returns the file name in an index line, which mysqld writes as `./binlog.000001`. */
export const nameOf = (line: string): string => line.replace(/^\.\//, '');
