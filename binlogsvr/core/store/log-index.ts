// Reads and writes the index from instances to offsets in the segment files.

import { setBounded } from '../../../base/bounded-map.ts';
import type { InstanceId } from '../../../base/brands.ts';
import { decodeJson, encodeJson } from './bytes.ts';
import {
  type Block,
  blockKey,
  CHECKPOINT_KEY,
  type Checkpoint,
  decodeBlock,
  encodeBlock,
  repairKey,
} from './index-format.ts';
import type { Slot } from './segment-format.ts';
import { type BatchOp, type Database, readRecord } from './store-database.ts';

const CACHED_BLOCKS_MAX = 128;
/** One call of dropBelow deletes at most this many keys. */
const DROPPED_KEYS_MAX = 2048;

/** Reads and writes the index (index-format.ts). Every write is synced, and no append waits for one. */
export class LogIndex {
  readonly #db: Database;
  readonly #blocks = new Map<InstanceId, Block>();

  constructor(db: Database) {
    this.#db = db;
  }

  /** Returns null if the record is missing or damaged, as do the other readers. @throws PhxError STORE_IO */
  async checkpoint(): Promise<Checkpoint | null> {
    return (await this.#json(CHECKPOINT_KEY)) as Checkpoint | null;
  }

  async repairOf(instance: InstanceId): Promise<Slot | null> {
    return (await this.#json(repairKey(instance))) as Slot | null;
  }

  async block(last: InstanceId): Promise<Block | null> {
    const cached = this.#blocks.get(last);
    if (cached !== undefined) return cached;
    const record = await readRecord(this.#db, blockKey(last));
    const block = record === undefined ? null : decodeBlock(last, record);
    if (block === null) return null;
    setBounded(this.#blocks, last, block, CACHED_BLOCKS_MAX);
    return block;
  }

  /** Writes the blocks, and the checkpoint that relies on them, in one atomic batch. */
  async put(blocks: readonly Block[], checkpoint: Checkpoint | null): Promise<void> {
    const ops = blocks.map((block): BatchOp => ({ type: 'put', key: blockKey(block.last), value: encodeBlock(block) }));
    if (checkpoint !== null) {
      ops.push({ type: 'put', key: CHECKPOINT_KEY, value: encodeJson(CHECKPOINT_KEY, checkpoint) });
    }
    await this.#db.batch(ops, { sync: true });
  }

  async putRepair(instance: InstanceId, slot: Slot): Promise<void> {
    const key = repairKey(instance);
    await this.#db.batch([{ type: 'put', key, value: encodeJson(key, slot) }], { sync: true });
  }

  /**
   * Deletes some of the keys below `instance`, and returns whether more may be left. It also compacts their range,
   * because LevelDB frees space only by compacting.
   */
  async dropBelow(instance: InstanceId): Promise<boolean> {
    const keys = await this.#db.keys({ gte: blockKey(0), lt: blockKey(instance), limit: DROPPED_KEYS_MAX }).all();
    if (keys.length === 0) return false;
    await this.#db.batch(keys.map((key): BatchOp => ({ type: 'del', key })));
    await this.#db.compactRange(keys[0] as Uint8Array, keys.at(-1) as Uint8Array);
    return keys.length === DROPPED_KEYS_MAX;
  }

  close(): Promise<void> {
    return this.#db.close();
  }

  async #json(key: Buffer): Promise<unknown> {
    const record = await readRecord(this.#db, key);
    return record === undefined ? null : decodeJson(key, record);
  }
}
