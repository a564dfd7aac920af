/** Reads a dump from a file or from standard input, and unpacks it if its first bytes say that it is compressed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, statSync } from 'node:fs';
import { pipeline, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { findProgram } from '../../node/process/launcher.ts';

type Chunks = AsyncIterable<Buffer>;

const CHUNK_BYTES = 1 << 20;
/** A tar archive has its mark at offset 257. */
const HEAD_BYTES = 262;
const UTF8_MARK = 'efbbbf';

/** Node's own zstd stream takes a truncated file for a whole one and drops all frames but the first. */
const UNPACKERS: readonly (readonly [magic: RegExp, unpack: (packed: Chunks) => Chunks])[] = [
  [/^1f8b/, (packed) => pipeline(Readable.from(packed), createGunzip({ chunkSize: CHUNK_BYTES }), () => {})],
  [/^(28b52ffd|5.2a4d18)/, (packed) => through('zstd', packed)],
  [/^fd377a585a00/, (packed) => through('xz', packed)],
  [/^425a683/, (packed) => through('bzip2', packed)],
];

const UNREADABLE: readonly (readonly [magic: RegExp, what: string, hint: string])[] = [
  [/^504b0304/, 'a zip archive', 'Unpack it first, or use: unzip -p FILE | phxsql import -'],
  [/^.{514}7573746172/, 'a tar archive', 'Unpack it first, or use: tar -xOf FILE | phxsql import -'],
  [
    /^(fffe|feff|..00..00|00..00..)/,
    'UTF-16 text',
    "PowerShell's > writes that, and it damages binary data. Dump again with mysqldump --result-file=FILE.",
  ],
  [/^2d2d((?!0a)..)*0d(?!0a)../, 'text whose lines end with CR alone', 'Use the file as mysqldump wrote it.'],
];

export class DumpFile {
  readonly name: string;
  /** It is null for a pipe, which can be read only once. */
  readonly size: number | null;
  /** How much of the file the current reading has taken, before unpacking. */
  bytesRead = 0;
  readonly #path: string;

  /** The path `-` means standard input. */
  constructor(path: string) {
    this.#path = path;
    this.name = path === '-' ? 'standard input' : path;
    const stats = path === '-' ? null : statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) throw new PhxError('CONFIG_INVALID', `The file ${path} does not exist.`);
    if (stats?.isDirectory()) {
      throw new PhxError('CONFIG_INVALID', `${path} is a directory.`, { hint: 'Name a file that mysqldump wrote.' });
    }
    this.size = stats?.isFile() ? stats.size : null;
  }

  /** Yields the SQL text from its beginning. */
  async *read(): AsyncGenerator<Buffer> {
    try {
      const [magic, raw] = await peek(this.#raw());
      const unpack = UNPACKERS.find(([pattern]) => pattern.test(magic))?.[1];
      const [head, sql] = await peek(unpack?.(raw) ?? raw);
      for (const [pattern, what, hint] of UNREADABLE) {
        if (pattern.test(head)) throw new PhxError('CONFIG_INVALID', `${this.name} is ${what}.`, { hint });
      }
      let skip = head.startsWith(UTF8_MARK) ? UTF8_MARK.length / 2 : 0;
      for await (const chunk of sql) {
        yield chunk.subarray(skip);
        skip = 0;
      }
    } catch (error) {
      if (error instanceof PhxError) throw error;
      throw new PhxError('CONFIG_INVALID', `${this.name} cannot be read: ${reasonOf(error)}`, { cause: error });
    }
  }

  async *#raw(): AsyncGenerator<Buffer> {
    this.bytesRead = 0;
    const stream = this.#path === '-' ? process.stdin : createReadStream(this.#path, { highWaterMark: CHUNK_BYTES });
    for await (const chunk of stream) {
      this.bytesRead += chunk.length;
      yield chunk;
    }
  }
}

/** Returns the first bytes in hex, and all the chunks. The first of those holds at least these bytes. */
async function peek(chunks: Chunks): Promise<readonly [string, Chunks]> {
  const iterator = chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < HEAD_BYTES) {
    const { done, value } = await iterator.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* all(): AsyncGenerator<Buffer> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return [head.toString('hex', 0, HEAD_BYTES), all()];
}

async function* through(name: string, packed: Chunks): AsyncGenerator<Buffer> {
  const program = findProgram(name);
  if (program === null) {
    throw new PhxError('UNAVAILABLE', `The dump is compressed with ${name}, and that program is not in PATH.`, {
      hint: `Install ${name}, or unpack the dump on another machine.`,
    });
  }
  const child = spawn(program, ['-dc']);
  const ended = Promise.all([once(child, 'close'), text(child.stderr)]);
  ended.catch(() => {}); // It is awaited below.
  pipeline(Readable.from(packed), child.stdin, () => {}); // The program reports input that ends too early.
  try {
    yield* child.stdout;
    const [[code], complaint] = await ended;
    if (code !== 0) throw new Error(complaint.trim() || `${name} failed`);
  } finally {
    child.kill();
  }
}
