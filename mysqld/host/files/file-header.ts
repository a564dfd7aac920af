// Reads the beginning of InnoDB's data files.

import { closeSync, openSync, readSync } from 'node:fs';

/** FSP_SPACE_FLAGS in the first page of a tablespace. Bits 6 to 9 hold the page size; 0 stands for 16 KiB. */
const SPACE_FLAGS_OFFSET = 54;

/** Returns the page size that a file's header states. A damaged header can state any size. */
export function pageSizeOf(file: string): string | undefined {
  const page = readHead(file, SPACE_FLAGS_OFFSET + 4);
  if (page.length < SPACE_FLAGS_OFFSET + 4) return undefined;
  const shift = (page.readUInt32BE(SPACE_FLAGS_OFFSET) >>> 6) & 0xf;
  return String(shift === 0 ? 16_384 : 512 << shift);
}

/** FIL_PAGE_SRV_VERSION in the first page of a tablespace, such as 80402. An upgrade sets it in mysql.ibd. */
const SERVER_VERSION_OFFSET = 8;

/** Returns the MySQL version that a file's header states, such as `8.4.2`, or null if it states none. */
export function versionOfFile(file: string): string | null {
  const page = readHead(file, SERVER_VERSION_OFFSET + 4);
  const version = page.length < SERVER_VERSION_OFFSET + 4 ? 0 : page.readUInt32BE(SERVER_VERSION_OFFSET);
  if (version < 80_000) return null;
  return [Math.floor(version / 10_000), Math.floor(version / 100) % 100, version % 100].join('.');
}

/** Returns the MySQL series that a file's header states, such as `8.4`, or null if it states none. */
export function seriesOfFile(file: string): string | null {
  return versionOfFile(file)?.split('.', 2).join('.') ?? null;
}

/** The result is empty if the file cannot be read. */
export function readHead(file: string, bytes: number): Buffer {
  try {
    const descriptor = openSync(file, 'r');
    try {
      const buffer = Buffer.allocUnsafe(bytes);
      return buffer.subarray(0, readSync(descriptor, buffer, 0, bytes, 0));
    } finally {
      closeSync(descriptor);
    }
  } catch {
    return Buffer.alloc(0);
  }
}
