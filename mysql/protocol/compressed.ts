import { deflateSync, inflateSync, constants as zlib, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { ByteQueue } from '../byte-queue.ts';
import { CAPABILITY, hasCapability } from './capabilities.ts';

/** What a connection has agreed on; `level` of zstd is what the client asked for. */
export type Compression = Readonly<{ algorithm: 'zlib' } | { algorithm: 'zstd'; level: number }>;

const HEADER_BYTES = 7;
export const FRAME_BYTES_MAX = 0xff_ffff;
/** Shorter ones are not worth it (MIN_COMPRESS_LENGTH). */
const COMPRESSED_FROM_BYTES = 50;
export const ZSTD_LEVEL_MAX = 22;
/** What we compress with at most, whatever the client asked for: beyond it a frame costs the event loop tens of milliseconds. */
const OWN_ZSTD_LEVEL_MAX = 3;

/** As mysqld chooses among what both sides have said: zlib first. Null: none. */
export function compressionOf(capabilities: number, zstdLevel: number): Compression | null {
  if (hasCapability(capabilities, CAPABILITY.COMPRESS)) return { algorithm: 'zlib' };
  if (!hasCapability(capabilities, CAPABILITY.ZSTD_COMPRESSION_ALGORITHM)) return null;
  return { algorithm: 'zstd', level: zstdLevel };
}

/**
 * The compressed protocol, which begins behind the OK of the login: packets are a stream of bytes, cut into frames anywhere.
 *
 *   bytes of this frame u24 | sequence u8 | bytes before compression u24, 0 = these are not compressed | bytes
 *
 * Both directions share one sequence, which a command begins anew. Manual: "Compression" in the protocol's documentation;
 * source: sql-common/net_serv.cc.
 */
export class CompressedStream {
  /** Of the next frame out. */
  sequence = 0;
  readonly #compression: Compression;
  readonly #queue = new ByteQueue();
  /** What came makes no sense: nothing behind it does. */
  #broken: PhxError | null = null;

  constructor(compression: Compression) {
    this.#compression = compression;
  }

  /** Takes received bytes, as they are: a hundred bytes may be 16 MiB, so they are expanded when somebody wants them. */
  push(chunk: Buffer): void {
    this.#queue.push(chunk);
  }

  /** How much was received and not handed out, if next() would hand out something; else 0. */
  get waiting(): number {
    const { length } = this.#queue;
    return length >= HEADER_BYTES && length >= HEADER_BYTES + this.#u24(0) ? length : 0;
  }

  /** The next frame as it was before compression; null: it has not come whole. Throws MYSQL_PROTOCOL. */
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

  /** Bytes as frames to send. */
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

  /** Never more than it says it is: 16 MiB. */
  #expand(body: Buffer, before: number): Buffer {
    const expand = this.#compression.algorithm === 'zlib' ? inflateSync : zstdDecompressSync;
    let why: string;
    try {
      const bytes = expand(body, { maxOutputLength: before });
      if (bytes.length === before) return bytes;
      why = `${bytes.length} bytes where it says ${before}`;
    } catch (error) {
      why = reasonOf(error);
    }
    this.#broken = new PhxError('MYSQL_PROTOCOL', `read a compressed frame: ${why}`);
    throw this.#broken;
  }
}
