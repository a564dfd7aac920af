// The database that holds the applied state, which can be rebuilt from the log.

import { rm } from 'node:fs/promises';
import { runTask } from '../../../base/background.ts';
import type { InstanceId } from '../../../base/brands.ts';
import { atNextBeat, BEAT_MS } from '../../../base/heartbeat.ts';
import type { Logger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { decodeJson, encodeJson } from './bytes.ts';
import { causeOf, type Database, dirInUse, faultOf, openDatabase, storeIo } from './store-database.ts';
import type { Sample, SavedState } from './store-port.ts';

const OWNER_KEY = Buffer.from('o');
const APPLIED_KEY = Buffer.from('a');
const HINT_KEY = Buffer.from('d');
const SAMPLE_PREFIX = 's';

/**
 * Under load the durable hint is written at this interval, and after a pause it is written at once. It costs about as
 * much as the append's own write, and matters only if the disk loses a record that it has confirmed.
 */
const HINT_EVERY_MS = BEAT_MS;

/** One call deletes at most this many samples. */
const SAMPLES_DROPPED = 256;

/**
 * The newest sequence number and byte position known to be on disk. They distinguish a lost last write from a torn one.
 */
export type DurableHint = Readonly<{ seq: number; position: number }>;

type Owner = Readonly<{ storeId: string }>;

/**
 * The LevelDB database DIR/state, which can be rebuilt. Nothing in it is synced, and all of it may be lost.
 *
 *   o                  {storeId}        the owner; the database of another store is deleted
 *   a                  SavedState       the newest applied state
 *   d                  DurableHint      never ahead of the disk; formats 1 and 2 had no position
 *   s<16 hex digits>   {json, wallMs}   the GTID samples by instance; format 1 had no wallMs
 *
 * Each value is a crc32 over the key and the body, followed by the body as JSON. A damaged value counts as absent.
 */
export class StateDatabase {
  readonly #db: Database;
  readonly #log: Logger;
  /** Serialises the writes, because two concurrent batches could complete in either order. */
  #queue: Promise<void> = Promise.resolve();
  #seq = 0;
  #position = 0;
  #hintedPosition = 0;
  #cancelHint: (() => void) | null = null;

  private constructor(db: Database, log: Logger) {
    this.#db = db;
    this.#log = log;
  }

  static async open(path: string, storeId: string, log: Logger): Promise<StateDatabase> {
    let db = await openOrRebuild(path, log);
    const owner = (await readJson(db, OWNER_KEY)) as Owner | null;
    if (owner?.storeId !== storeId) {
      if (owner !== null) log.info('state database belongs to another store, rebuilding it', { path });
      await db.close();
      await rm(path, { recursive: true, force: true });
      db = await openOrRebuild(path, log);
      try {
        await db.put(OWNER_KEY, encodeJson(OWNER_KEY, { storeId } satisfies Owner));
      } catch (cause) {
        await db.close();
        throw storeIo(`create state database ${path}`, cause);
      }
    }
    return new StateDatabase(db, log);
  }

  async applied(): Promise<SavedState | null> {
    return (await readJson(this.#db, APPLIED_KEY)) as SavedState | null;
  }

  /** Returns zeros if there is no hint. */
  async durableHint(): Promise<DurableHint> {
    const hint = (await readJson(this.#db, HINT_KEY)) as Partial<DurableHint> | null;
    return { seq: hint?.seq ?? 0, position: hint?.position ?? 0 };
  }

  save(state: SavedState, samples: readonly Sample[], hint: DurableHint): Promise<void> {
    const ops = samples.map(({ instance, ...body }) => {
      const key = sampleKey(instance);
      return { type: 'put' as const, key, value: encodeJson(key, body) };
    });
    return this.#enqueue(() =>
      this.#db.batch([
        ...ops,
        { type: 'put', key: APPLIED_KEY, value: encodeJson(APPLIED_KEY, state) },
        { type: 'put', key: HINT_KEY, value: encodeJson(HINT_KEY, hint) },
      ]),
    );
  }

  /** The records up to this number and position are on disk. */
  noteDurable(seq: number, position: number): void {
    this.#seq = seq;
    this.#position = position;
    if (this.#cancelHint === null) this.#writeHint();
  }

  async sampleAtOrBelow(instance: InstanceId): Promise<Sample | null> {
    const iterator = this.#db.iterator({ gte: Buffer.from(SAMPLE_PREFIX), lte: sampleKey(instance), reverse: true });
    try {
      for await (const [key, value] of iterator) {
        const body = decodeJson(key, value) as Omit<Sample, 'instance'> | null;
        const digits = Buffer.from(key).toString('latin1', 1);
        if (body !== null) return { instance: Number.parseInt(digits, 16) as InstanceId, ...body };
        this.#log.warn('sample is damaged, using an older one', { key: digits });
      }
    } catch (error) {
      this.#log.warn('cannot read the GTID samples, continuing without them', { reason: causeOf(error) });
    }
    return null;
  }

  /** Deletes some of the samples below `instance`. They are useless once that part of the log is purged. */
  async dropSamplesBelow(instance: InstanceId): Promise<void> {
    await this.#db.clear({ gte: Buffer.from(SAMPLE_PREFIX), lt: sampleKey(instance), limit: SAMPLES_DROPPED });
  }

  async close(): Promise<void> {
    this.#cancelHint?.();
    this.#writeHint();
    this.#cancelHint?.();
    await this.#queue;
    await this.#db.close();
  }

  #writeHint(): void {
    this.#cancelHint = null;
    if (this.#position === this.#hintedPosition) return;
    const hint: DurableHint = { seq: this.#seq, position: this.#position };
    this.#hintedPosition = hint.position;
    const write = (): Promise<void> =>
      this.#enqueue(() => this.#db.put(HINT_KEY, encodeJson(HINT_KEY, hint))).catch((cause: unknown) => {
        throw storeIo('write durable hint', cause);
      });
    void runTask({ clock: systemClock, log: this.#log }, 'durable_hint', write).then((reason) => {
      if (reason !== null) this.#log.error('write durable hint failed', { reason });
    });
    this.#cancelHint = atNextBeat(systemClock, HINT_EVERY_MS, () => this.#writeHint());
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {});
    return done;
  }
}

async function openOrRebuild(path: string, log: Logger): Promise<Database> {
  try {
    return await openDatabase(path, true);
  } catch (error) {
    if (faultOf(error) === 'locked') throw dirInUse(path, error);
    log.warn('state database cannot be opened, rebuilding it', { path, reason: causeOf(error) });
  }
  try {
    await rm(path, { recursive: true, force: true });
    return await openDatabase(path, true);
  } catch (error) {
    throw storeIo(`create state database ${path}`, error);
  }
}

/** Returns null if the value is absent or damaged. */
async function readJson(db: Database, key: Buffer): Promise<unknown> {
  try {
    const value = await db.get(key);
    return value === undefined ? null : decodeJson(key, value);
  } catch {
    return null;
  }
}

function sampleKey(instance: InstanceId): Buffer {
  return Buffer.from(`${SAMPLE_PREFIX}${instance.toString(16).padStart(16, '0')}`);
}
