/**
 * Writes and reads the packed files of a target. This is a stored format:
 *
 *      one zstd frame, encrypted if there is a key (encryption.ts)   a trailer with the SHA-256 of all before it
 *
 * The trailer is a skippable zstd frame, so `zstd -d` opens a file that is not encrypted. Damage can be found without
 * the key.
 */
import { createHash } from 'node:crypto';
import { pipeline, Readable, type Transform } from 'node:stream';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { PhxError } from '../../base/errors.ts';
import {
  type BackupKey,
  decrypt,
  ENCRYPTED_HEADER_BYTES,
  ENCRYPTED_MAGIC,
  encrypt,
  findKey,
  keyIdIn,
  requireKey,
  requireNoKey,
} from './encryption.ts';
import { type Bytes, chunksOf, type Target } from './target.ts';
import type { Throttle } from './throttle.ts';

/** The magic number of a skippable frame and its length, 32. */
const TRAILER_START = Buffer.from('502a4d1820000000', 'hex');
const TRAILER_BYTES = TRAILER_START.length + 32;
const CHUNK_BYTES = 256 * 1024;
/** Packing runs on a node that serves, so the fastest regular level is used rather than zstd's default of 3. */
const ZSTD_LEVEL = 1;

/** `bytes` is the size in the target, and `sha256` is the checksum in the trailer. */
export type Packed = Readonly<{ name: string; bytes: number; rawBytes: number; sha256: string }>;

export type PutOptions = Readonly<{
  key: BackupKey | null;
  throttle?: Throttle | undefined;
  signal?: AbortSignal | undefined;
}>;

/** With `sha256`, the file must have this checksum, and not only one that matches its content. */
export type CheckOptions = Readonly<{ sha256?: string | undefined; signal?: AbortSignal | undefined }>;

export type GetOptions = CheckOptions & Readonly<{ key: BackupKey | null }>;

export const packedSuffix = (key: BackupKey | null): string => (key === null ? '.zst' : '.zst.enc');

export async function putPacked(target: Target, name: string, source: Bytes, options: PutOptions): Promise<Packed> {
  const { key, throttle, signal } = options;
  const packed = { name, bytes: TRAILER_BYTES, rawBytes: 0, sha256: '' };
  async function* counted(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunksOf(source)) {
      packed.rawBytes += chunk.length;
      yield chunk;
    }
  }
  async function* stored(): AsyncGenerator<Buffer> {
    const params = { [constants.ZSTD_c_compressionLevel]: ZSTD_LEVEL, [constants.ZSTD_c_checksumFlag]: 1 };
    const compressed = through(counted(), createZstdCompress({ chunkSize: CHUNK_BYTES, params }));
    const digest = createHash('sha256');
    for await (const chunk of key === null ? compressed : encrypt(compressed, key, name)) {
      await throttle?.take(chunk.length, signal);
      digest.update(chunk);
      packed.bytes += chunk.length;
      yield chunk;
    }
    const checksum = digest.digest();
    packed.sha256 = checksum.toString('hex');
    yield Buffer.concat([TRAILER_START, checksum]);
  }
  await target.put(name, stored(), signal);
  return packed;
}

/**
 * Yields the content of a packed file. The checksum is compared at the end, so what was yielded may be trusted only
 * once the iteration has ended. A file is decrypted if it is encrypted, whatever its name.
 * @throws PhxError STORE_CORRUPT if it is missing or damaged, CONFIG_INVALID if the key does not fit it, UNAVAILABLE
 */
export async function* getPacked(target: Target, name: string, options: GetOptions): AsyncGenerator<Buffer> {
  const body = checkedBody(target, name, options);
  try {
    const start = await readAtLeast(body, ENCRYPTED_HEADER_BYTES);
    let compressed = following(start, body);
    if (start.subarray(0, ENCRYPTED_MAGIC.length).equals(ENCRYPTED_MAGIC)) {
      const header = start.subarray(0, ENCRYPTED_HEADER_BYTES);
      if (findKey(keyIdIn(header), options.key) === undefined) await checkPacked(target, name, options);
      const key = requireKey(`${target.url}/${name}`, keyIdIn(header), options.key);
      compressed = decrypt(header, following(start.subarray(header.length), body), key, name);
    } else if (options.key !== null && !options.key.allowsUnencrypted) {
      await checkPacked(target, name, options); // An encrypted file with a damaged header is called damaged.
      requireNoKey(`${target.url}/${name}`, options.key);
    }
    let isRead = false;
    async function* noted(): AsyncGenerator<Buffer> {
      yield* compressed;
      isRead = true;
    }
    yield* through(noted(), createZstdDecompress({ chunkSize: CHUNK_BYTES }));
    // The decompressor ends early if other bytes follow its frame, and then the checksum has not been compared yet.
    if (!isRead) await checkPacked(target, name, options);
  } catch (error) {
    options.signal?.throwIfAborted();
    throw error instanceof PhxError ? error : damaged(target, name, 'it cannot be unpacked', error);
  } finally {
    void body.return(undefined).catch(() => {});
  }
}

/** Reads a packed file and compares its checksum, without unpacking it. @throws PhxError STORE_CORRUPT, UNAVAILABLE */
export async function checkPacked(target: Target, name: string, options: CheckOptions = {}): Promise<void> {
  for await (const _ of checkedBody(target, name, options));
}

/** Yields the file without its trailer, and throws at the end if the trailer does not match. */
async function* checkedBody(target: Target, name: string, { sha256, signal }: CheckOptions): AsyncGenerator<Buffer> {
  const digest = createHash('sha256');
  let held: Buffer = Buffer.alloc(0);
  for await (const chunk of target.get(name, signal)) {
    const isLarge = chunk.length >= TRAILER_BYTES;
    const bytes = isLarge ? chunk : Buffer.concat([held, chunk]);
    const end = Math.max(0, bytes.length - TRAILER_BYTES);
    for (const part of isLarge ? [held, bytes.subarray(0, end)] : [bytes.subarray(0, end)]) {
      digest.update(part);
      if (part.length > 0) yield part;
    }
    held = bytes.subarray(end);
  }
  const checksum = digest.digest();
  if (!held.equals(Buffer.concat([TRAILER_START, checksum]))) throw damaged(target, name, 'its checksum is wrong');
  if (sha256 !== undefined && sha256 !== checksum.toString('hex')) {
    throw damaged(target, name, 'it is not the file that the manifest lists');
  }
}

/** An error of `source` is thrown by the result. */
function through(source: AsyncIterable<Uint8Array>, transform: Transform): AsyncIterable<Buffer> {
  return pipeline(Readable.from(source, { objectMode: false }), transform, () => {});
}

/** Returns fewer bytes only if the stream ends. */
async function readAtLeast(source: AsyncIterator<Buffer>, bytes: number): Promise<Buffer> {
  let start: Buffer = Buffer.alloc(0);
  while (start.length < bytes) {
    const next = await source.next();
    if (next.done) break;
    start = Buffer.concat([start, next.value]);
  }
  return start;
}

async function* following(first: Buffer, rest: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  yield first;
  yield* rest;
}

function damaged(target: Target, name: string, why: string, cause?: unknown): PhxError {
  return new PhxError('STORE_CORRUPT', `${target.url}/${name} is damaged: ${why}.`, { cause });
}
