// This file lets a node's proxy workers share the GTIDs of their acknowledged writes.

import { randomInt, randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { PhxError } from '../../../base/errors.ts';
import { Watermark } from './watermark.ts';

/** A slot holds: CRC-32 of the rest (4 bytes), generation (6), length of the GTID (1), the GTID as text. */
const SLOT_BYTES = 128;
const GENERATION_AT = 4;
const GENERATION_BYTES = 6;
const LENGTH_AT = 10;
const GTID_AT = 11;
/** Behind the slots, each worker has a counter for table-locks.ts. */
export const LOCK_COUNTER_BYTES = 4;
export const lockCountersAt = (workers: number): number => workers * SLOT_BYTES;

/** Where a worker finds the shared file, and which of its slots is the worker's own. */
export type SharedSlot = Readonly<{ fd: number; index: number; workers: number }>;

/**
 * Creates the file that the workers of a node share, and returns its descriptor for them to inherit. The file has no
 * name, so nothing is left to clean up. It lives in memory, so a stalled disk cannot block a worker.
 */
export function createSharedFile(workers: number, folder = '/dev/shm'): number {
  const path = join(folder, `phxsql-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  try {
    unlinkSync(path);
    writeAt(fd, Buffer.alloc(workers * (SLOT_BYTES + LOCK_COUNTER_BYTES)), 0);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/**
 * Lets the proxy workers of a node tell each other about the writes that they acknowledge. It takes one system call to
 * publish a write and one to look for news, and no worker ever waits for another.
 *
 * Each worker owns a slot with one GTID, which suffices while one master numbers the writes. For anything that a slot
 * cannot express (a new master, a restarted worker, a write without a known GTID) the worker changes the slot's
 * generation. That tells the others that they may have missed writes and must ask the log.
 */
export class SharedWrites {
  readonly #slot: SharedSlot;
  readonly #own = Buffer.alloc(SLOT_BYTES);
  /** The random start makes a restarted worker differ from its predecessor. */
  #generation = randomInt(1, 2 ** 47);
  #published = Watermark.NONE;
  #gtid = '';
  #current: Buffer;
  #previous: Buffer;
  readonly #generations: number[];

  constructor(slot: SharedSlot) {
    this.#slot = slot;
    this.#current = Buffer.alloc(slot.workers * SLOT_BYTES);
    this.#previous = Buffer.alloc(slot.workers * SLOT_BYTES);
    this.#generations = Array.from({ length: slot.workers }, () => 0);
    this.#write();
  }

  /** Publishes what the master had executed when it acknowledged a write. */
  publish(executed: Watermark): void {
    const added = executed.beyond(this.#published);
    if (added === '') return;
    const gtid = added.includes(',') ? '' : added;
    if (gtid === '' || sourceOf(gtid) !== sourceOf(this.#gtid)) this.#generation += 1;
    this.#gtid = gtid;
    this.#write();
    this.#published = this.#published.with(executed);
  }

  /** Publishes that there may have been a write whose GTID is not known. */
  publishUnknown(): void {
    this.#generation += 1;
    this.#write();
  }

  /** Returns what the other workers have published since the last call, or null if there is nothing new. */
  poll(): Readonly<{ writes: Watermark; complete: boolean }> | null {
    const { fd, index, workers } = this.#slot;
    const [current, previous] = [this.#previous, this.#current];
    readSync(fd, current, 0, current.length, 0);
    this.#current = current;
    this.#previous = previous;
    if (current.equals(previous)) return null;
    let writes = Watermark.NONE;
    let complete = true;
    for (let worker = 0; worker < workers; worker += 1) {
      const from = worker * SLOT_BYTES;
      const slot = current.subarray(from, from + SLOT_BYTES);
      if (worker === index || slot.compare(previous, from, from + SLOT_BYTES) === 0) continue;
      // A read that overlaps the owner's write may return a mix of old and new bytes.
      if (slot.readUInt32LE(0) !== crc32(slot.subarray(GENERATION_AT))) {
        complete = false;
        continue;
      }
      const generation = slot.readUIntLE(GENERATION_AT, GENERATION_BYTES);
      if (generation !== this.#generations[worker]) complete = false;
      this.#generations[worker] = generation;
      writes = writes.with(Watermark.of(slot.toString('latin1', GTID_AT, GTID_AT + slot.readUInt8(LENGTH_AT))));
    }
    return { writes, complete };
  }

  #write(): void {
    const own = this.#own.fill(0);
    own.writeUIntLE(this.#generation, GENERATION_AT, GENERATION_BYTES);
    own.writeUInt8(own.write(this.#gtid, GTID_AT, 'latin1'), LENGTH_AT);
    own.writeUInt32LE(crc32(own.subarray(GENERATION_AT)), 0);
    writeAt(this.#slot.fd, own, this.#slot.index * SLOT_BYTES);
  }
}

/** Returns the UUID of a GTID, with its tag if it has one. */
const sourceOf = (gtid: string): string => gtid.slice(0, gtid.lastIndexOf(':') + 1);

function writeAt(fd: number, bytes: Buffer, position: number): void {
  if (writeSync(fd, bytes, 0, bytes.length, position) === bytes.length) return;
  throw new PhxError('UNAVAILABLE', 'the memory that the proxy workers share is full');
}
