/** Implements MySQL's compressed protocol with zlib and zstd. */

import { deflateSync, inflateSync, constants as zlib, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { ByteQueue } from '../byte-queue.ts';
import { CAPABILITY, hasCapability } from './capabilities.ts';

/** The compression of a connection. `level` is the zstd level that the client asked for. */
export type Compression = Readonly<{ algorithm: 'zlib' } | { algorithm: 'zstd'; level: number }>;

const HEADER_BYTES = 7;
export const FRAME_BYTES_MAX = 0xff_ffff;
/** Shorter frames are not worth compressing (MIN_COMPRESS_LENGTH). */
const COMPRESSED_FROM_BYTES = 50;
export const ZSTD_LEVEL_MAX = 22;
/** We never compress harder than this. At higher levels a frame blocks the event loop for tens of milliseconds. */
const OWN_ZSTD_LEVEL_MAX = 3;

/** Chooses among the negotiated algorithms as mysqld does, zlib first. Null means no compression. */
export function compressionOf(capabilities: number, zstdLevel: number): Compression | null {
  if (hasCapability(capabilities, CAPABILITY.COMPRESS)) return { algorithm: 'zlib' };
  if (!hasCapability(capabilities, CAPABILITY.ZSTD_COMPRESSION_ALGORITHM)) return null;
  return { algorithm: 'zstd', level: zstdLevel };
}

/**
 * Compression begins after the login's OK packet. The packets then form a stream of bytes, which may be cut into frames
 * anywhere:
 *
 *   frame length u24 | sequence u8 | uncompressed length u24 (0 if the frame is not compressed) | bytes
 *
 * Both directions share one sequence, which each command restarts. See "Compression" in the protocol documentation, and
 * sql-common/net_serv.cc.
 */
export class CompressedStream {
  /** The sequence number of the next frame that we send. */
  sequence = 0;
  readonly #compression: Compression;
  readonly #queue = new ByteQueue();
  /** Set after a malformed frame. Nothing after it can be read. */
  #broken: PhxError | null = null;

  constructor(compression: Compression) {
    this.#compression = compression;
  }

  /** Stores received bytes. A hundred bytes may expand to 16 MiB, so only next() expands them. */
  push(chunk: Buffer): void {
    this.#queue.push(chunk);
  }

  /** The number of stored bytes if a whole frame is among them, otherwise 0. */
  get waiting(): number {
    const { length } = this.#queue;
    return length >= HEADER_BYTES && length >= HEADER_BYTES + this.#u24(0) ? length : 0;
  }

  /** Returns the next frame uncompressed, or null if it is incomplete. Throws MYSQL_PROTOCOL. */
  next(): Buffer | null {
    if (this.#broken !== null) throw this.#broken;
    if (this.waiting === 0) return null;
    const queue = this.#queue;
    const [length, before] = [this.#u24(0), this.#u24(4)];
    this.sequence = (queue.at(3) + 1) & 0xff;
    queue.take(HEADER_BYTES);
    const body = queue.take(length);
    return before === 0 ? body : this.#expand(body, before);
  }

  #u24(at: number): number {
    const queue = this.#queue;
    return queue.at(at) | (queue.at(at + 1) << 8) | (queue.at(at + 2) << 16);
  }

  /** Compresses bytes into frames for sending. */
  frames(bytes: Buffer): Buffer {
    const out: Buffer[] = [];
    for (let at = 0; at < bytes.length; at += FRAME_BYTES_MAX) {
      const piece = bytes.subarray(at, at + FRAME_BYTES_MAX);
      const packed = piece.length < COMPRESSED_FROM_BYTES ? piece : this.#shrink(piece);
      const smaller = packed.length < piece.length;
      const header = Buffer.alloc(HEADER_BYTES);
      header.writeUIntLE(smaller ? packed.length : piece.length, 0, 3);
      header[3] = this.sequence;
      header.writeUIntLE(smaller ? piece.length : 0, 4, 3);
      this.sequence = (this.sequence + 1) & 0xff;
      out.push(header, smaller ? packed : piece);
    }
    return Buffer.concat(out);
  }

  #shrink(bytes: Buffer): Buffer {
    const { algorithm } = this.#compression;
    if (algorithm === 'zlib') return deflateSync(bytes);
    const level = Math.min(this.#compression.level, OWN_ZSTD_LEVEL_MAX);
    return zstdCompressSync(bytes, { params: { [zlib.ZSTD_c_compressionLevel]: level } });
  }

  /** Never expands a frame beyond its stated length, which is at most 16 MiB. */
  #expand(body: Buffer, before: number): Buffer {
    const expand = this.#compression.algorithm === 'zlib' ? inflateSync : zstdDecompressSync;
    let why: string;
    try {
      // With room for more than the frame, one call expands it into one buffer.
      const bytes = expand(body, { maxOutputLength: before, chunkSize: before + zlib.Z_MIN_CHUNK });
      if (bytes.length === before) return bytes;
      why = `${bytes.length} bytes where it says ${before}`;
    } catch (error) {
      why = reasonOf(error);
    }
    this.#broken = new PhxError('MYSQL_PROTOCOL', `read a compressed frame: ${why}`);
    throw this.#broken;
  }
}
