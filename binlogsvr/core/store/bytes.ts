/** Checksums and number encodings that the store's formats share. */
import { crc32 } from '@node-rs/crc32';
import { invariant } from '../../../base/invariant.ts';

/** The checksum at the start of every value that the store keeps in LevelDB. */
export const CRC_BYTES = 4;

/**
 * Fills in the checksum of a LevelDB value. It covers the key too, so a value that appears under another key counts as
 * damaged. It uses zlib's polynomial, not the CRC-32C that LevelDB uses for its blocks and recomputes over damaged
 * data.
 */
export function seal(key: Uint8Array, record: Buffer): Buffer {
  record.writeUInt32BE(crc32(record.subarray(CRC_BYTES), crc32(key)), 0);
  return record;
}

export function isIntact(key: Uint8Array, record: Buffer): boolean {
  return record.length >= CRC_BYTES && record.readUInt32BE(0) === crc32(record.subarray(CRC_BYTES), crc32(key));
}

export function encodeJson(key: Buffer, body: unknown): Buffer {
  return seal(key, Buffer.concat([Buffer.alloc(CRC_BYTES), Buffer.from(JSON.stringify(body))]));
}

/** Returns null if the record is damaged. */
export function decodeJson(key: Uint8Array, record: Uint8Array): unknown {
  const bytes = asBuffer(record);
  if (bytes.length <= CRC_BYTES || !isIntact(key, bytes)) return null;
  return JSON.parse(bytes.toString('utf8', CRC_BYTES)) as unknown;
}

export function putU64(buffer: Buffer, value: number, at: number): void {
  if (!Number.isSafeInteger(value) || value < 0) invariant(false, `store number ${value}`);
  buffer.writeUInt32BE(Math.floor(value / 0x1_0000_0000), at);
  buffer.writeUInt32BE(value >>> 0, at + 4);
}

export function getU64(buffer: Buffer, at: number): number {
  return buffer.readUInt32BE(at) * 0x1_0000_0000 + buffer.readUInt32BE(at + 4);
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
