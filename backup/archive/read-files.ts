// Reads transactions back from archived files.

import { PhxError, reasonOf } from '../../base/errors.ts';
import { EVENT_TYPE, parsePreviousGtids } from '../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC } from '../../mysql/binlog/binlog-file.ts';
import { EventSplitter } from '../../mysql/binlog/event-splitter.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { getPacked } from '../target/packed.ts';
import { type Archive, type ArchiveFile, forComparing } from './files.ts';
import { type Part, TransactionGrouper } from './transactions.ts';

/** A quiet cluster leaves many small files, so the time for a request to the target must overlap with others. */
const FILES_AHEAD = 8;

/** Some transactions of `file`. `previous` is the log's GTID set before the file. */
export type Portion = Readonly<{ file: ArchiveFile; previous: GtidSet; parts: readonly Part[] }>;

/**
 * Yields the transactions of `files` in order, each of them once. A file is known to be intact only when it has been
 * read to its end. @throws PhxError STORE_CORRUPT, which names the file
 */
export async function* readFiles(
  archive: Archive,
  files: readonly ArchiveFile[],
  signal?: AbortSignal,
): AsyncGenerator<Portion> {
  const opened: { reader: AsyncGenerator<Portion>; first: Promise<IteratorResult<Portion>> }[] = [];
  let next = 0;
  let position = 0;
  try {
    for (;;) {
      for (; opened.length < FILES_AHEAD && next < files.length; next += 1) {
        const reader = readFile(archive, files[next] as ArchiveFile, signal);
        const first = reader.next();
        first.catch(() => {}); // The error is thrown when it is this file's turn.
        opened.push({ reader, first });
      }
      const [current] = opened;
      if (current === undefined) return;
      const seen = position;
      for (let step = await current.first; !step.done; step = await current.reader.next()) {
        const { file, previous, parts } = step.value;
        position = file.to;
        yield { file, previous, parts: parts.filter(({ transaction }) => transaction.position > seen) };
      }
      opened.shift();
    }
  } finally {
    await Promise.allSettled(opened.map(({ reader }) => reader.return(undefined)));
  }
}

/** Returns the log's GTID set before the file. */
export async function previousGtids(archive: Archive, file: ArchiveFile, signal?: AbortSignal): Promise<GtidSet> {
  for await (const { previous } of readFile(forComparing(archive), file, signal)) return previous;
  throw damaged(archive, file, 'it is empty');
}

async function* readFile(archive: Archive, file: ArchiveFile, signal?: AbortSignal): AsyncGenerator<Portion> {
  const splitter = new EventSplitter();
  const grouper = new TransactionGrouper(file.from);
  let magicLeft = BINLOG_MAGIC.length;
  let previous: GtidSet | undefined;
  for await (const chunk of getPacked(archive.target, file.name, { key: archive.key, signal })) {
    let parts: Part[];
    try {
      const events = splitter.push(chunk.subarray(magicLeft));
      magicLeft = Math.max(0, magicLeft - chunk.length);
      previous ??= previousIn(events);
      parts = grouper.push(events);
    } catch (error) {
      if (error instanceof PhxError && error.code === 'MYSQL_UNSUITABLE') throw error;
      throw damaged(archive, file, reasonOf(error));
    }
    if (previous !== undefined) yield { file, previous, parts };
  }
  if (!splitter.empty || previous?.count() !== file.from || grouper.position !== file.to) {
    throw damaged(archive, file, 'it does not hold the transactions that its name says');
  }
  yield { file, previous, parts: grouper.end() };
}

function previousIn(events: readonly Buffer[]): GtidSet | undefined {
  const event = events.find((each) => typeOfEvent(each) === EVENT_TYPE.PREVIOUS_GTIDS);
  return event === undefined ? undefined : parsePreviousGtids(event);
}

export function damaged({ target }: Archive, { name }: ArchiveFile, why: string): PhxError {
  return new PhxError('STORE_CORRUPT', `${target.url}/${name} is damaged: ${why}.`);
}

/**
 * Returns the index of the newest file before which a server with `executed` lacks nothing, or -1 if there is none.
 * Unless an XA transaction has been prepared for long, that is the file which is tried first.
 */
export async function startingFile(
  archive: Archive,
  files: readonly ArchiveFile[],
  executed: GtidSet,
  signal?: AbortSignal,
): Promise<number> {
  const count = executed.count();
  let [low, high] = [-1, files.findLastIndex(({ from }) => from <= count)];
  for (let probe = high; low < high; probe = Math.ceil((low + high) / 2)) {
    if ((await previousGtids(archive, files[probe] as ArchiveFile, signal)).isSubsetOf(executed)) low = probe;
    else high = probe - 1;
  }
  return low;
}
