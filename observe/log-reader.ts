import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogsRequest } from '../proto/binlogsvr-types.ts';
import { isMeant } from './log-level.ts';

/** Reads the log files of one node, for `phxsql logs` and `phxsql doctor`. */

export type LogLine = Readonly<{
  /** Wall ms. A line without a time of its own has that of the line before it, or of the file if it is at the end. */
  at: number;
  process: string;
  text: string;
}>;

export type LogPage = Readonly<{ lines: readonly LogLine[]; cursor: string }>;

/** This much is read for one page, shared between the files. It keeps a page within the size of an RPC message. */
const PAGE_BYTES_MAX = 1024 * 1024;
const LINE_BYTES_GUESS = 2048;
const NEWLINE = 0x0a;
/** Our own lines are JSON with a `time` field, and those of mysqld begin with the time. */
const TIME = /^(?:\{"level":"\w+","time":")?(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d))/;

/**
 * Without a cursor, returns the newest `lines`. With the cursor of a page, returns what was written after that page.
 */
export async function readLogs(dataDir: string, request: LogsRequest): Promise<LogPage> {
  const folder = join(dataDir, 'log');
  const names = await readdir(folder).catch(ifMissing([]));
  const wanted = names.filter((name) => name.endsWith('.log') && isMeant(request.process, processOf(name)));
  const before = request.cursor === '' ? null : (JSON.parse(request.cursor) as Readonly<Record<string, number>>);
  const share = Math.floor(PAGE_BYTES_MAX / Math.max(1, wanted.length));
  const offsets: Record<string, number> = {};
  const pieces: (readonly LogLine[])[] = [];
  for (const name of wanted.sort()) {
    const path = join(folder, name);
    const piece = await (before === null
      ? readPiece(path, null, Math.min(share, (request.lines + 1) * LINE_BYTES_GUESS))
      : readOn(path, before[name] ?? 0, share)
    ).catch(ifMissing(null));
    if (piece === null) continue;
    offsets[name] = piece.end;
    pieces.push(linesOf(piece, processOf(name)));
  }
  const lines = pieces.flat().sort((a, b) => a.at - b.at);
  const skipped = before === null ? Math.max(0, lines.length - request.lines) : 0;
  return { lines: lines.slice(skipped), cursor: JSON.stringify(offsets) };
}

/** Both mysqld.log and mysqld.out.log belong to mysqld. */
const processOf = (name: string): string => name.slice(0, name.indexOf('.'));

const ifMissing =
  <T>(fallback: T) =>
  (error: NodeJS.ErrnoException): T => {
    if (error.code !== 'ENOENT') throw error;
    return fallback;
  };

type Piece = Readonly<{ text: string; end: number; size: number; writtenAt: number }>;

/** A file that has become shorter was rotated, and the lines that were not read yet are at the end of its `.1`. */
async function readOn(path: string, offset: number, bytesMax: number): Promise<Piece> {
  const piece = await readPiece(path, offset, bytesMax);
  if (piece.size >= offset) return piece;
  const rotated = await readPiece(`${path}.1`, offset, bytesMax).catch(ifMissing(null));
  const fresh = await readPiece(path, 0, bytesMax);
  return { ...fresh, text: `${rotated?.text ?? ''}${fresh.text}` };
}

/** Reads whole lines from `offset`, or from the end of the file if that is null. */
async function readPiece(path: string, offset: number | null, bytesMax: number): Promise<Piece> {
  await using file = await open(path, 'r');
  const { size, mtimeMs } = await file.stat();
  const start = offset ?? Math.max(0, size - bytesMax);
  const length = Math.max(0, Math.min(bytesMax, size - start));
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, start);
  const bytes = buffer.subarray(0, bytesRead);
  const first = offset === null && start > 0 ? bytes.indexOf(NEWLINE) + 1 : 0;
  // An unfinished line waits for the next read, unless it fills the whole piece.
  const last = bytes.lastIndexOf(NEWLINE) + 1 || (bytesRead === bytesMax ? bytesRead : 0);
  return { text: bytes.toString('utf8', first, last), end: start + last, size, writtenAt: Math.round(mtimeMs) };
}

function linesOf({ text, writtenAt }: Piece, process: string): readonly LogLine[] {
  const texts = text.split('\n').filter((line) => line.trim() !== '');
  const times = texts.map((line) => Date.parse(TIME.exec(line)?.[1] ?? ''));
  const lastTimed = times.findLastIndex(Number.isFinite);
  let at = times.find(Number.isFinite) ?? writtenAt;
  return texts.map((line, i) => {
    at = i > lastTimed ? Math.max(at, writtenAt) : times[i] || at;
    return { at, process, text: line };
  });
}
