// Appends records to the segment files with synced writes.

import { constants, write } from 'node:fs';
import { type FileHandle, mkdir, open } from 'node:fs/promises';
import { segmentPath, syncDirectory } from './segment-files.ts';
import { type Content, encodeGroup, groupBytes, type Place, type Slot } from './segment-format.ts';

/** Each segment is four times as large as the one before it, within these bounds, so a small store stays cheap. */
export const SEGMENT_BYTES_MIN = 64 * 1024;
export const SEGMENT_BYTES_MAX = 8 * 1024 * 1024;
const GROWTH = 4;
/** A segment grows beyond its size while the next one is not ready. From this size on, writes wait for the next one. */
const OVERGROWN_BYTES = 2 * SEGMENT_BYTES_MAX;
/** Zeros are synced in pieces of this size, so an append never waits behind many of them. */
const ZEROS = Buffer.alloc(256 * 1024);
/** Preallocation writes every byte twice. That is worthwhile only if a segment gets this many small writes. */
const SMALL_WRITES_MIN = 64;
const SMALL_WRITE_BYTES = 64 * 1024;
/** Groups up to this size are encoded into one reused buffer. Its pages cost no memory until they are used. */
const BUFFER_BYTES = 8 * 1024 * 1024;

export const FIRST_PLACE: Place = { segment: 1, offset: 0, position: 0 };

type Segment = Readonly<{ file: FileHandle; size: number; preallocated: boolean }>;
type Done = (error: unknown, slots: readonly Slot[]) => void;

/**
 * Appends groups of records to the segment files. A group costs one system call: the file is open with O_DSYNC, and its
 * blocks were filled with zeros beforehand, so the file system has no metadata to journal. The call runs in the thread
 * pool, because the process must keep answering while its disk hangs. The next segment is prepared in the background
 * once the current one is half full.
 */
export class SegmentWriter {
  readonly #folder: string;
  readonly #marker: number;
  readonly #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #current: Segment;
  #end: Place;
  #smallWrites = 0;
  #next: Segment | null = null;
  /** Settles when the next segment is ready or has failed. It is null until that work begins. */
  #preparing: Promise<void> | null = null;
  #failure: unknown = null;
  #retired: Promise<void> = Promise.resolve();
  #closed = false;

  private constructor(folder: string, marker: number, current: Segment, end: Place) {
    this.#folder = folder;
    this.#marker = marker;
    this.#current = current;
    this.#end = end;
  }

  /** Makes the folder with an empty first segment. */
  static async create(folder: string): Promise<void> {
    await mkdir(folder, { mode: 0o700 });
    const file = await createSegment(folder, FIRST_PLACE.segment);
    try {
      await file.write(ZEROS, 0, SEGMENT_BYTES_MIN, 0);
    } finally {
      await file.close();
    }
  }

  /** Continues at `end`. Only zeros may follow it, and no later segment may exist. */
  static async open(folder: string, marker: number, end: Place): Promise<SegmentWriter> {
    const file = await open(segmentPath(folder, end.segment), constants.O_WRONLY | constants.O_DSYNC);
    try {
      const { size } = await file.stat();
      return new SegmentWriter(folder, marker, { file, size, preallocated: true }, end);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /**
   * Writes one group and calls `done` when it is on disk. Only one append may be in progress at a time, and none may
   * follow an error.
   */
  append(records: readonly Content[], done: Done): void {
    const length = groupBytes(records);
    if (this.#isFull(length)) {
      if (this.#next !== null) this.#switchTo(this.#next);
      else if (this.#failure !== null) {
        done(this.#failure, []);
        return;
      } else if (this.#end.offset >= OVERGROWN_BYTES) {
        this.#prepare()
          .then(() => this.append(records, done))
          .catch((error: unknown) => done(error, []));
        return;
      }
    }
    const start = this.#end;
    const { fd } = this.#current.file;
    const bytes = length <= BUFFER_BYTES ? this.#buffer : Buffer.allocUnsafe(length);
    const slots = encodeGroup(bytes, this.#marker, start, records);
    let written = 0;
    const wrote = (error: Error | null, count: number): void => {
      if (error !== null) {
        done(error, []);
        return;
      }
      written += count;
      if (written < length) {
        write(fd, bytes, written, length - written, start.offset + written, wrote);
        return;
      }
      this.#end = { segment: start.segment, offset: start.offset + length, position: start.position + length };
      if (length < SMALL_WRITE_BYTES) this.#smallWrites += 1;
      if (this.#preparing === null && this.#isFull(this.#current.size / 2)) void this.#prepare();
      done(null, slots);
    };
    write(fd, bytes, 0, length, start.offset, wrote);
  }

  /** The caller must wait for any append in progress first. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#preparing;
    await this.#retired;
    await this.#next?.file.close();
    await this.#current.file.close();
  }

  /** A segment that was not preallocated also ends when the bulk load is over and small writes are back. */
  #isFull(length: number): boolean {
    const { size, preallocated } = this.#current;
    const { offset } = this.#end;
    return (offset > 0 && offset + length > size) || (!preallocated && this.#smallWrites >= SMALL_WRITES_MIN);
  }

  #switchTo(next: Segment): void {
    const { file } = this.#current;
    // Every write to the file was synced, so a failing close loses nothing.
    this.#retired = this.#retired.then(() => file.close()).catch(() => {});
    this.#current = next;
    this.#end = { segment: this.#end.segment + 1, offset: 0, position: this.#end.position };
    this.#next = null;
    this.#preparing = null;
    this.#smallWrites = 0;
  }

  #prepare(): Promise<void> {
    this.#preparing ??= this.#makeNext().catch((error: unknown) => {
      this.#failure = error;
    });
    return this.#preparing;
  }

  async #makeNext(): Promise<void> {
    const { segment, offset } = this.#end;
    const size = Math.min(SEGMENT_BYTES_MAX, GROWTH * Math.max(SEGMENT_BYTES_MIN, this.#current.size, offset));
    const bulk = offset >= SEGMENT_BYTES_MAX / GROWTH && this.#smallWrites < SMALL_WRITES_MIN;
    const file = await createSegment(this.#folder, segment + 1);
    try {
      for (let at = 0; !bulk && at < size && !this.#closed;) {
        at += (await file.write(ZEROS, 0, Math.min(ZEROS.length, size - at), at)).bytesWritten;
      }
    } catch (error) {
      await file.close();
      throw error;
    }
    this.#next = { file, size, preallocated: !bulk };
  }
}

/** The name of the file is on disk before anything is written to it. */
async function createSegment(folder: string, segment: number): Promise<FileHandle> {
  const { O_WRONLY, O_CREAT, O_EXCL, O_DSYNC } = constants;
  const file = await open(segmentPath(folder, segment), O_WRONLY | O_CREAT | O_EXCL | O_DSYNC, 0o600);
  try {
    await syncDirectory(folder);
  } catch (error) {
    await file.close();
    throw error;
  }
  return file;
}
