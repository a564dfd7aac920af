// Reads and verifies records in the segment files.

import { type InstanceId, instanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Entry } from '../paxos/types.ts';
import { asBuffer } from './bytes.ts';
import { BLOCK_INSTANCES, type Block, blockOf } from './index-format.ts';
import type { Ledger } from './ledger.ts';
import type { LogIndex } from './log-index.ts';
import { fitsLegacySlot, type LegacySlot } from './migration/legacy-records.ts';
import { readBytes, readRecords } from './segment-files.ts';
import { ballotIn, fitsSlot, HEADER_BYTES, KIND, parseRecord, type Slot } from './segment-format.ts';
import type { Remains } from './store-port.ts';

/** A read returns at most this many entries, whatever its byte limit is. */
const READ_ENTRIES_MAX = 4096;

/** Finds instances in the segment files, through the ledger or the index, and verifies what it reads. */
export class LogReader {
  readonly #folder: string;
  readonly #ledger: Ledger;
  readonly #index: LogIndex;

  constructor(folder: string, ledger: Ledger, index: LogIndex) {
    this.#folder = folder;
    this.#ledger = ledger;
    this.#index = index;
  }

  async read(from: InstanceId, maxBytes: number): Promise<readonly Entry[]> {
    this.#assertRetained(from);
    if (from > this.#ledger.sealed && !this.#ledger.live.has(from)) return [];
    const records = await readRecords(this.#folder, await this.#slotsFrom(from, maxBytes));
    const entries: Entry[] = [];
    // Without a slot the index block is lost, and only a repair can supply the value.
    for (const record of records.length > 0 ? records : [null]) {
      const instance = (from + entries.length) as InstanceId;
      const sound = record?.kind === KIND.entry && record.instance === instance;
      const entry = sound ? { instance, ballot: record.ballot, value: record.payload } : await this.#repaired(instance);
      if (entry === null) break;
      entries.push(entry);
    }
    if (entries.length > 0) return entries;
    // A purge may have deleted the file or the index block meanwhile.
    this.#assertRetained(from);
    throw new PhxError('STORE_CORRUPT', `read log entry ${from}: its record is missing or damaged`, {
      hint: 'it is fetched again from a peer; check the disk',
    });
  }

  async remains(instance: InstanceId): Promise<Remains | null> {
    const slot = this.#ledger.live.get(instance) ?? (await this.#sealedSlot(instance));
    if (slot === null) return null;
    const bytes = await readBytes(this.#folder, slot.segment, slot.offset, HEADER_BYTES + slot.length);
    const record = parseRecord(bytes, 0, slot.segment, slot.offset);
    if (record?.kind === KIND.damaged) {
      if (!record.intact || record.payload.length === 0) return null;
      const old = JSON.parse(asBuffer(record.payload).toString()) as LegacySlot;
      return { ballot: record.ballot, fits: (value) => fitsLegacySlot(old, instance, record.ballot, value) };
    }
    const ballot = ballotIn(bytes);
    return ballot === null ? null : { ballot, fits: (value) => fitsSlot(slot, instance, ballot, value) };
  }

  async bytesFrom(from: InstanceId): Promise<number> {
    const ledger = this.#ledger;
    for (let i = Math.max(from, ledger.firstRetained); ; i = blockOf(i) + 1) {
      const slot = ledger.live.get(instanceId(i)) ?? (await this.#sealedSlot(instanceId(i)));
      if (slot !== null) return ledger.end.position - slot.position;
      if (i > ledger.sealed) return 0;
    }
  }

  /** Returns the oldest segment that holds a retained record. While a lost index block hides that, it returns 0. */
  async oldestNeededSegment(): Promise<number> {
    const { firstRetained, sealed, oldestOpenSegment } = this.#ledger;
    if (firstRetained > sealed) return oldestOpenSegment;
    const block = await this.#index.block(blockOf(firstRetained));
    if (block === null) return 0;
    const retained = block.slots.slice((firstRetained - 1) % BLOCK_INSTANCES);
    return Math.min(oldestOpenSegment, block.laterSegment, ...retained.flatMap((slot) => slot?.segment ?? []));
  }

  /** Returns the slots of consecutive instances within the byte limit. It stops at an instance without a slot. */
  async #slotsFrom(from: InstanceId, maxBytes: number): Promise<Slot[]> {
    const slots: Slot[] = [];
    let block: Block | null = null;
    let bytes = 0;
    for (let i = from; slots.length < READ_ENTRIES_MAX; i = (i + 1) as InstanceId) {
      let slot = this.#ledger.live.get(i) ?? null;
      if (slot === null && i <= this.#ledger.sealed) {
        if (block === null || i > block.last) block = await this.#index.block(blockOf(i));
        slot = slotIn(block, i);
      }
      if (slot === null) break;
      bytes += slot.length;
      if (slots.length > 0 && bytes > maxBytes) break;
      slots.push(slot);
    }
    return slots;
  }

  async #sealedSlot(instance: InstanceId): Promise<Slot | null> {
    return instance > this.#ledger.sealed ? null : slotIn(await this.#index.block(blockOf(instance)), instance);
  }

  async #repaired(instance: InstanceId): Promise<Entry | null> {
    const slot = await this.#index.repairOf(instance);
    const [record] = slot === null ? [] : await readRecords(this.#folder, [slot]);
    return record?.instance === instance ? { instance, ballot: record.ballot, value: record.payload } : null;
  }

  #assertRetained(from: InstanceId): void {
    const first = this.#ledger.firstRetained;
    if (from < first) throw new PhxError('PURGED', `read log entry ${from}: purged, the log begins at ${first}`);
  }
}

function slotIn(block: Block | null, instance: InstanceId): Slot | null {
  return block?.slots[(instance - 1) % BLOCK_INSTANCES] ?? null;
}
