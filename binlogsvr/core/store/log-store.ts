// Keeps one node's copy of the log on disk.

import { rm } from 'node:fs/promises';
import { type Ballot, type InstanceId, NO_BALLOT, NO_INSTANCE } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { invariant } from '../../../base/invariant.ts';
import type { Logger } from '../../../base/ports.ts';
import { type AcceptorRecord, CHOSEN_BALLOT, type Entry } from '../paxos/types.ts';
import {
  type Acceptor,
  acceptorPath,
  amnesiaError,
  knownAmnesia,
  markAmnesia,
  openAcceptor,
  refuseDamagedTables,
  replaceAcceptor,
  type StoreOptions,
  statePath,
} from './directory.ts';
import { STORE_FORMAT } from './identity.ts';
import { emptyCheckpoint, Ledger } from './ledger.ts';
import { LogIndex } from './log-index.ts';
import { LogReader } from './log-reader.ts';
import { migrate } from './migration/migration.ts';
import { type Replayed, replay, settleEnd } from './replay.ts';
import { listSegments, segmentPath, segmentsPath } from './segment-files.ts';
import { type Content, KIND, type Kind, type Slot } from './segment-format.ts';
import { FIRST_PLACE, SegmentWriter } from './segment-writer.ts';
import { causeOf, faultOf, storeIo } from './store-database.ts';
import {
  CONFIG_STATE,
  type LogStore,
  type OpenReport,
  PURGE_MARGIN,
  type PurgePoint,
  type Remains,
  type Sample,
  type SavedState,
} from './store-port.ts';
import { StateDatabase } from './store-state.ts';

/** The size limit for all putMeta entries together. They are limited because every checkpoint repeats them. */
export const META_BYTES_MAX = 256 * 1024;
/** One call of reclaim deletes at most this many segment files. */
const RECLAIMED_SEGMENTS_MAX = 4;
const NO_PAYLOAD = new Uint8Array(0);

/** One synced write. Its records are built when its turn comes, because only then are their numbers known. */
type Append = Readonly<{
  records: () => readonly Content[];
  resolve: (slots: readonly Slot[]) => void;
  reject: (error: unknown) => void;
}>;

type Opened = Readonly<{ store: SegmentLogStore; report: OpenReport }>;

/**
 * The LogStore on disk.
 *
 *   DIR/acceptor/segments   every record, in append-only files (segment-format.ts)
 *   DIR/acceptor            LevelDB: the identity, the index and the newest checkpoint (index-format.ts)
 *   DIR/state               LevelDB, never synced: the applied state, samples and the durable hint (store-state.ts)
 *
 * An append is one synced write to a segment file. Checkpoints are written in the background.
 */
export class SegmentLogStore implements LogStore {
  readonly #dir: string;
  readonly #folder: string;
  readonly #log: Logger;
  readonly #index: LogIndex;
  readonly #state: StateDatabase;
  readonly #ledger: Ledger;
  readonly #reader: LogReader;
  /** A store that opened with amnesia has no writer. */
  readonly #writer: SegmentWriter | null;
  /** A queue whose first append is in progress. */
  readonly #appends: Append[] = [];
  #drained: (() => void) | null = null;
  #writing = false;
  /** Checkpoints run one after the other. This promise settles when the last one is done. */
  #checkpoints: Promise<void> = Promise.resolve();
  #checkpointsPending = 0;
  #reclaiming: Promise<boolean> | null = null;
  /** Multi-step operations that close() must wait for. */
  readonly #running = new Set<Promise<void>>();
  /**
   * After a failed write the contents of the disk are unknown, so every call fails with this error until the store is
   * opened again.
   */
  #refusal: PhxError | null = null;
  #amnesia: string | null;
  #closing: Promise<void> | undefined;

  private constructor(
    { dir, log }: StoreOptions,
    index: LogIndex,
    state: StateDatabase,
    writer: SegmentWriter | null,
    { ledger, amnesia }: Replayed,
  ) {
    this.#dir = dir;
    this.#folder = segmentsPath(acceptorPath(dir));
    this.#log = log;
    this.#index = index;
    this.#state = state;
    this.#writer = writer;
    this.#ledger = ledger;
    this.#reader = new LogReader(this.#folder, ledger, index);
    this.#amnesia = amnesia;
  }

  /**
   * Opens the store, and first migrates it if it has an older format. If the store opens despite damage,
   * `report.amnesia` gives the reason and only reads work. Call `forget` to recover from that, or from the error
   * AMNESIA.
   * @throws PhxError DIR_IN_USE, DIR_FOREIGN, STORE_FORMAT, STORE_IO, DISK_TOO_SMALL, AMNESIA
   */
  static async open(options: StoreOptions): Promise<Opened> {
    const { dir, log } = options;
    if (options.suspect === true) await refuseDamagedTables(options);
    let acceptor = await openAcceptor(options);
    let state: StateDatabase | null = null;
    try {
      state = await StateDatabase.open(statePath(dir), acceptor.identity.storeId, log);
      if (acceptor.format < STORE_FORMAT) {
        await migrate(options, acceptor, state);
        acceptor = await openAcceptor(options);
      }
      return await SegmentLogStore.#recover(options, acceptor, state);
    } catch (error) {
      await state?.close();
      await acceptor.db.close();
      throw error instanceof PhxError ? error : storeIo(`open store ${acceptorPath(dir)}`, error);
    }
  }

  static async #recover(options: StoreOptions, acceptor: Acceptor, state: StateDatabase): Promise<Opened> {
    const { dir, log } = options;
    const { db, identity, marker } = acceptor;
    const folder = segmentsPath(acceptorPath(dir));
    const index = new LogIndex(db);
    const checkpoint = await index.checkpoint();
    const found =
      checkpoint === null
        ? withoutCheckpoint()
        : await replay(folder, marker, checkpoint, await state.applied(), await state.durableHint());
    const { ledger, tail } = found;
    const amnesia = (await knownAmnesia(dir)) ?? found.amnesia;
    let writer: SegmentWriter | null = null;
    if (amnesia === null) {
      await settleEnd(folder, ledger.end, found.lastGroupOffset);
      if (ledger.checkpointUseful) await writeCheckpoint(ledger, index);
      writer = await SegmentWriter.open(folder, marker, ledger.end);
    } else {
      log.error('the store has lost acceptor records', { dir, reason: amnesia });
      await markAmnesia(dir, amnesia, log);
    }
    const { promised, durableSeq, applied } = ledger;
    const empty = ledger.isEmpty && amnesia === null;
    return {
      store: new SegmentLogStore(options, index, state, writer, { ...found, amnesia }),
      report: { identity, empty, promised, durableSeq, tail, applied, amnesia },
    };
  }

  /**
   * Sets aside a store that opens with amnesia or not at all. It creates a new one with a new store id and with the
   * meta entry `amnesiac` set to `reason`. The node then fetches the log from its peers.
   */
  static async forget(options: StoreOptions, reason: string): Promise<Readonly<{ setAside: string }>> {
    return { setAside: await replaceAcceptor(options, reason) };
  }

  get durableSeq(): number {
    return this.#ledger.durableSeq;
  }

  get base(): PurgePoint | null {
    return this.#ledger.base;
  }

  write(records: readonly AcceptorRecord[]): Promise<number> {
    return new Promise((resolve, reject) => {
      invariant(!this.#writing, 'two writes to the log store at a time');
      this.#assertWritable();
      this.#writing = true;
      this.#enqueue({
        records: () => this.#numbered(records),
        resolve: () => {
          this.#writing = false;
          resolve(this.#ledger.durableSeq);
        },
        reject: (error) => {
          this.#writing = false;
          reject(error);
        },
      });
    });
  }

  async read(from: InstanceId, maxBytes: number): Promise<readonly Entry[]> {
    invariant(from >= 1, `log read from instance ${from}`);
    this.#assertUsable();
    return this.#reader.read(from, maxBytes);
  }

  async remains(instance: InstanceId): Promise<Remains | null> {
    this.#assertUsable();
    return this.#reader.remains(instance);
  }

  async bytesFrom(from: InstanceId): Promise<number> {
    this.#assertUsable();
    return this.#reader.bytesFrom(from);
  }

  repair({ instance, value }: Entry): Promise<void> {
    return this.#run(async () => {
      const slot = await this.#appendOne(() => content(KIND.repair, 0, instance, CHOSEN_BALLOT, value));
      try {
        await this.#index.putRepair(instance, slot);
      } catch (error) {
        throw await this.#databaseFailed('index a repaired value', error);
      }
    });
  }

  async saveState(state: SavedState, samples: readonly Sample[]): Promise<void> {
    this.#assertWritable();
    const ledger = this.#ledger;
    const missing = ledger.takeApplied(state);
    invariant(missing === null, `state saved at ${state.appliedIndex}, but instance ${missing} is not in the store`);
    this.#checkpointIfDue();
    try {
      await this.#state.save(state, samples, { seq: ledger.durableSeq, position: ledger.end.position });
    } catch (error) {
      throw await this.#databaseFailed('save state', error);
    }
  }

  purge(base: PurgePoint): Promise<void> {
    return this.#run(async () => {
      if (base.appliedIndex < this.#ledger.firstRetained) return;
      const saved = this.#ledger.appliedIndex;
      invariant(
        base.appliedIndex + PURGE_MARGIN <= saved,
        `purge up to ${base.appliedIndex}, but the saved state is of ${saved}`,
      );
      await this.#moveBase(base);
    });
  }

  install(base: PurgePoint): Promise<void> {
    return this.#run(async () => {
      if (base.appliedIndex > this.#ledger.appliedIndex) await this.#moveBase(base);
    });
  }

  async reclaim(): Promise<boolean> {
    this.#assertWritable();
    this.#reclaiming ??= this.#reclaimSlice().finally(() => {
      this.#reclaiming = null;
    });
    return this.#reclaiming;
  }

  async markForgotten(reason: string): Promise<void> {
    this.#amnesia ??= reason;
    await markAmnesia(this.#dir, this.#amnesia, this.#log);
  }

  async sampleAtOrBelow(instance: InstanceId): Promise<Sample | null> {
    this.#assertUsable();
    return this.#state.sampleAtOrBelow(instance);
  }

  async getMeta(key: string): Promise<string | null> {
    this.#assertUsable();
    return this.#ledger.meta.get(key) ?? null;
  }

  async putMeta(key: string, value: string): Promise<void> {
    this.#assertWritable();
    await this.#appendOne(() => {
      const facts = new Map([...this.#ledger.meta, [key, value]]);
      facts.delete(CONFIG_STATE);
      const bytes = [...facts].reduce((sum, [name, fact]) => sum + name.length + fact.length, 0);
      if (bytes > META_BYTES_MAX) {
        throw new PhxError(
          'TOO_LARGE',
          `store fact ${key}: all facts together would take ${bytes} bytes, and the limit is ${META_BYTES_MAX}`,
        );
      }
      return jsonContent(KIND.meta, this.#ledger.durableSeq + 1, [key, value]);
    });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    await Promise.allSettled([...this.#running, this.#reclaiming]);
    if (this.#appends.length > 0) {
      await new Promise<void>((resolve) => {
        this.#drained = resolve;
      });
    }
    await this.#checkpoints;
    try {
      await this.#writer?.close();
    } finally {
      await this.#state.close().finally(() => this.#index.close());
    }
  }

  /** Assigns sequence numbers. A record for a settled instance is stored only as a promise, as its value is known. */
  #numbered(records: readonly AcceptorRecord[]): Content[] {
    const { settled, durableSeq } = this.#ledger;
    const numbered: Content[] = [];
    for (const record of records) {
      const seq = durableSeq + numbered.length + 1;
      if (record.kind === 'promised') {
        numbered.push(content(KIND.promise, seq, NO_INSTANCE, record.ballot, NO_PAYLOAD));
        continue;
      }
      const { instance, ballot, value } = record.entry;
      if (instance > settled) numbered.push(content(KIND.entry, seq, instance, ballot, value));
      else if (ballot !== CHOSEN_BALLOT) numbered.push(content(KIND.promise, seq, NO_INSTANCE, ballot, NO_PAYLOAD));
    }
    return numbered;
  }

  #appendOne(record: () => Content): Promise<Slot> {
    return new Promise((resolve, reject) => {
      this.#enqueue({ records: () => [record()], resolve: (slots) => resolve(slots[0] as Slot), reject });
    });
  }

  #enqueue(append: Append): void {
    if (this.#appends.push(append) === 1) this.#start(append);
  }

  /** The ledger learns of the records only when they are on disk, so readers never look for what is not there yet. */
  #start(append: Append): void {
    try {
      this.#assertSound();
      const records = append.records();
      if (records.length > 0) {
        (this.#writer as SegmentWriter).append(records, (error, slots) =>
          this.#appended(append, records, error, slots),
        );
        return;
      }
      append.resolve([]);
    } catch (error) {
      append.reject(error);
    }
    this.#startNext();
  }

  #appended(append: Append, records: readonly Content[], error: unknown, slots: readonly Slot[]): void {
    if (error === null) {
      const ledger = this.#ledger;
      for (let i = 0; i < records.length; i += 1) ledger.note(records[i] as Content, slots[i] as Slot);
      append.resolve(slots);
      this.#state.noteDurable(ledger.durableSeq, ledger.end.position);
      this.#checkpointIfDue();
    } else {
      this.#refusal ??= storeIo('write acceptor records', error);
      append.reject(this.#refusal);
    }
    this.#startNext();
  }

  #startNext(): void {
    this.#appends.shift();
    const next = this.#appends[0];
    if (next !== undefined) this.#start(next);
    else this.#drained?.();
  }

  /** The record makes the new snapshot durable. The checkpoint lets reclaim delete the segments before it. */
  async #moveBase(base: PurgePoint): Promise<void> {
    await this.#appendOne(() => jsonContent(KIND.base, 0, base));
    await this.#checkpoint();
    if (this.#refusal !== null) throw this.#refusal;
  }

  #checkpointIfDue(): void {
    if (this.#checkpointsPending === 0 && this.#ledger.checkpointDue) void this.#checkpoint();
  }

  /** This never rejects. After a failure the store refuses the next call. */
  #checkpoint(): Promise<void> {
    this.#checkpointsPending += 1;
    this.#checkpoints = this.#checkpoints.then(async () => {
      try {
        if (this.#refusal === null) await writeCheckpoint(this.#ledger, this.#index);
      } catch (error) {
        await this.#databaseFailed('write checkpoint', error);
      }
      this.#checkpointsPending -= 1;
    });
    return this.#checkpoints;
  }

  /** Deletions are not synced. If a power cut brings a file back, a later call deletes it again. */
  async #reclaimSlice(): Promise<boolean> {
    const { firstRetained } = this.#ledger;
    try {
      const needed = await this.#reader.oldestNeededSegment();
      const purged = (await listSegments(this.#folder)).filter((segment) => segment < needed);
      for (const segment of purged.slice(0, RECLAIMED_SEGMENTS_MAX)) {
        await rm(segmentPath(this.#folder, segment), { force: true });
      }
      await this.#state.dropSamplesBelow(firstRetained);
      return (await this.#index.dropBelow(firstRetained)) || purged.length > RECLAIMED_SEGMENTS_MAX;
    } catch (error) {
      throw await this.#databaseFailed('delete purged records', error);
    }
  }

  async #run(work: () => Promise<void>): Promise<void> {
    this.#assertWritable();
    const running = work();
    this.#running.add(running);
    await running.finally(() => this.#running.delete(running));
  }

  async #databaseFailed(what: string, error: unknown): Promise<PhxError> {
    if (faultOf(error) === 'corrupt' && this.#refusal === null) await this.markForgotten(`LevelDB: ${causeOf(error)}`);
    this.#refusal ??= storeIo(what, error);
    return this.#refusal;
  }

  #assertUsable(): void {
    invariant(this.#closing === undefined, 'log store used after close');
    if (this.#refusal !== null) throw this.#refusal;
  }

  #assertSound(): void {
    if (this.#refusal !== null) throw this.#refusal;
    if (this.#amnesia !== null) throw amnesiaError(acceptorPath(this.#dir), this.#amnesia);
  }

  #assertWritable(): void {
    this.#assertUsable();
    this.#assertSound();
  }
}

function content(kind: Kind, seq: number, instance: InstanceId, ballot: Ballot, payload: Uint8Array): Content {
  return { kind, seq, instance, ballot, payload };
}

function jsonContent(kind: Kind, seq: number, body: unknown): Content {
  return content(kind, seq, NO_INSTANCE, NO_BALLOT, Buffer.from(JSON.stringify(body)));
}

async function writeCheckpoint(ledger: Ledger, index: LogIndex): Promise<void> {
  const plan = ledger.planCheckpoint();
  await index.put(plan.blocks, plan.checkpoint);
  ledger.noteCheckpoint(plan);
}

function withoutCheckpoint(): Replayed {
  const ledger = new Ledger(emptyCheckpoint(FIRST_PLACE));
  return { ledger, tail: [], amnesia: 'no intact checkpoint in the acceptor database', lastGroupOffset: 0 };
}
