// Reads the journals that power-cut.c writes.

import { closeSync, fstatSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The size of `struct record` in power-cut.c: u32 magic, u32 type and seven u64, little-endian. The payload follows.
 */
const HEADER_BYTES = 64;
const MAGIC = 0x31435750;
const CHUNK_BYTES = 4 << 20;
const TYPES = { 1: 'write', 2: 'end', 3: 'sync', 4: 'size', 5: 'create', 6: 'rename', 7: 'unlink' } as const;

/** The location of a record's payload, which is read on demand. */
export type Payload = Readonly<{ file: string; at: number; bytes: number }>;

type Common = Readonly<{ seq: number; ino: number }>;
/**
 * A write of the bytes [offset, offset + length), or a change of the file's size. `old` holds the previous contents, up
 * to the old end of the file.
 */
export type DataChange = Common &
  Readonly<
    | { type: 'write'; offset: number; length: number; sizeBefore: number; old: Payload }
    | { type: 'size'; sizeAfter: number; sizeBefore: number; old: Payload }
  >;
/** A change of a file name. `folders` holds the inodes of the directories that must be synced to make it durable. */
export type NameChange = Common &
  Readonly<
    | { type: 'create'; path: string; folders: readonly number[] }
    | { type: 'unlink'; path: string; folders: readonly number[] }
    | { type: 'rename'; from: string; to: string; replaced: boolean; folders: readonly number[] }
  >;

/** The records of one or more processes, ordered by `seq`. */
export type Journal = Readonly<{
  data: readonly DataChange[];
  names: readonly NameChange[];
  /** Maps each change to the `seq` at which it ended. A missing change was in flight when its process was killed. */
  ended: ReadonlyMap<number, number>;
  /** The changes whose calls failed. */
  failed: ReadonlySet<number>;
  /** The completed writes with O_DSYNC. They are on disk without a sync. */
  durable: ReadonlySet<number>;
  /** Maps each inode to the start of its newest sync. Changes that had ended by then are on disk. */
  synced: ReadonlyMap<number, number>;
}>;

/** Reads all journals of a folder. If the kill truncated a record, its change did not take place. */
export function readJournals(folder: string): Journal {
  const data: DataChange[] = [];
  const names: NameChange[] = [];
  const ended = new Map<number, number>();
  const failed = new Set<number>();
  const durable = new Set<number>();
  const synced = new Map<number, number>();
  for (const name of readdirSync(folder).filter((each) => each.endsWith('.journal'))) {
    const file = join(folder, name);
    for (const { type, seq, ino, off, len, size, ref, payload, text } of recordsOf(file)) {
      if (type === 'write') data.push({ type, seq, ino, offset: off, length: len, sizeBefore: size, old: payload });
      else if (type === 'size') data.push({ type, seq, ino, sizeAfter: off, sizeBefore: size, old: payload });
      else if (type === 'sync') synced.set(ino, Math.max(ref, synced.get(ino) ?? 0));
      else if (type === 'create') {
        names.push({ type, seq, ino, path: text(), folders: [ref] });
        ended.set(seq, seq); // A create is recorded only after it is done.
      } else if (type === 'unlink') names.push({ type, seq, ino, path: text(), folders: [ref] });
      else if (type === 'rename') {
        const [from = '', to = ''] = text().split('\0');
        names.push({ type, seq, ino, from, to, replaced: off === 1, folders: [...new Set([ref, len])] });
      } else {
        ended.set(ref, seq);
        if (len !== 0) failed.add(ref);
        if (off !== 0) durable.add(ref);
      }
    }
  }
  const bySeq = (a: Common, b: Common): number => a.seq - b.seq;
  return { data: data.sort(bySeq), names: names.sort(bySeq), ended, failed, durable, synced };
}

type RawRecord = Readonly<{
  type: (typeof TYPES)[keyof typeof TYPES];
  seq: number;
  ino: number;
  off: number;
  len: number;
  size: number;
  ref: number;
  payload: Payload;
  /** Returns the payload as text. Call it before reading the next record. */
  text: () => string;
}>;

function* recordsOf(file: string): Generator<RawRecord> {
  const fd = openSync(file, 'r');
  try {
    const { size: total } = fstatSync(fd);
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    let from = 0; // The file offset of the chunk.
    let held = 0;
    let at = 0; // The file offset of the next record.
    const need = (bytes: number): boolean => {
      if (at >= from && at + bytes <= from + held) return true;
      from = at;
      held = readSync(fd, chunk, 0, chunk.length, from);
      return bytes <= held;
    };
    while (need(HEADER_BYTES)) {
      const header = chunk.subarray(at - from, at - from + HEADER_BYTES);
      const number = (offset: number): number => Number(header.readBigUInt64LE(offset));
      const type = TYPES[header.readUInt32LE(4) as keyof typeof TYPES];
      if (header.readUInt32LE(0) !== MAGIC || type === undefined) throw new Error(`${file}: no record at ${at}`);
      const bytes = number(56);
      const [seq, ino, off, len, size, ref] = [8, 16, 24, 32, 40, 48].map(number) as [
        number,
        number,
        number,
        number,
        number,
        number,
      ];
      const payload = { file, at: at + HEADER_BYTES, bytes };
      if (payload.at + bytes > total) return;
      at += HEADER_BYTES;
      yield { type, seq, ino, off, len, size, ref, payload, text: () => readPayload(payload).toString() };
      at = payload.at + bytes;
    }
  } finally {
    closeSync(fd);
  }
}

export function readPayload({ file, at, bytes }: Payload): Buffer {
  const fd = openSync(file, 'r');
  try {
    const out = Buffer.alloc(bytes);
    let got = 0;
    while (got < bytes) {
      const n = readSync(fd, out, got, bytes - got, at + got);
      if (n === 0) break;
      got += n;
    }
    return out.subarray(0, got);
  } finally {
    closeSync(fd);
  }
}
