/** Names, lists and reads the segment files. */
import { type FileHandle, open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { noteArrived } from '../../../base/system/heap.ts';
import { HEADER_BYTES, type ParsedRecord, parseRecord, type Slot } from './segment-format.ts';
import { storeIo } from './store-database.ts';

/** Two records are read with one call if at most this many other bytes lie between them. */
const READ_GAP_MAX = 4096;

/** The segment files lie inside the acceptor's directory, so one rename replaces them together with their index. */
export const segmentsPath = (acceptor: string): string => join(acceptor, 'segments');

export const segmentPath = (folder: string, segment: number): string =>
  join(folder, `${String(segment).padStart(10, '0')}.seg`);

export const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

/** Returns the numbers of the segment files in ascending order. */
export async function listSegments(folder: string): Promise<number[]> {
  const names = await readdir(folder).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  return names
    .filter((name) => /^\d{10}\.seg$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

/**
 * Reads the records that the slots name. The result has null where a record is missing, damaged or not the expected
 * one.
 * @throws PhxError STORE_IO
 */
export async function readRecords(folder: string, slots: readonly Slot[]): Promise<(ParsedRecord | null)[]> {
  const records: (ParsedRecord | null)[] = [];
  while (records.length < slots.length) {
    const first = slots[records.length] as Slot;
    let end = first.offset;
    let after = records.length;
    for (; after < slots.length; after += 1) {
      const { segment, offset, length } = slots[after] as Slot;
      if (segment !== first.segment || offset < end || offset > end + READ_GAP_MAX) break;
      end = offset + HEADER_BYTES + length;
    }
    const bytes = await readBytes(folder, first.segment, first.offset, end - first.offset);
    for (const { segment, offset, crc } of slots.slice(records.length, after)) {
      const record = parseRecord(bytes, offset - first.offset, segment, offset);
      records.push(record?.intact === true && record.slot.crc === crc ? record : null);
    }
  }
  return records;
}

/**
 * Returns fewer bytes than `length` if the file is shorter or missing.
 * @throws PhxError STORE_IO
 */
export async function readBytes(folder: string, segment: number, offset: number, length: number): Promise<Buffer> {
  const path = segmentPath(folder, segment);
  noteArrived(length);
  const bytes = Buffer.allocUnsafe(length);
  let filled = 0;
  let file: FileHandle | undefined;
  try {
    file = await open(path, 'r');
    while (filled < length) {
      const { bytesRead } = await file.read(bytes, filled, length - filled, offset + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
  } catch (error) {
    if (!isMissing(error)) throw storeIo(`read log ${path}`, error);
  } finally {
    // Nothing was written, so the reader need not wait for this.
    file?.close().catch(() => {});
  }
  return bytes.subarray(0, filled);
}

export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
