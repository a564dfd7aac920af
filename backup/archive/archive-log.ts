// Copies the part of a node's log that the archive lacks into new files.

import { isDeepStrictEqual } from 'node:util';
import { PhxError } from '../../base/errors.ts';
import {
  checkEventCrc,
  EVENT_CRC_BYTES,
  encodePreviousGtids,
  eventCrc,
  formatDescriptionForDump,
  parseEventHeader,
} from '../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC } from '../../mysql/binlog/binlog-file.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { newFaults } from '../faults.ts';
import { changesSchema, withChanges } from '../replay-settings.ts';
import { putPacked } from '../target/packed.ts';
import type { Bytes } from '../target/target.ts';
import { type DumpPort, dumpEvents } from './dump-client.ts';
import { writeFaults } from './fault-files.ts';
import { type Archive, fileName } from './files.ts';
import { claimTarget, type Head, type LogFacts, storesOf, writeHead } from './head.ts';
import { type Log, requireHistoryOfArchive } from './history.ts';
import { type Part, TransactionGrouper } from './transactions.ts';

const LOG_POS_AT = 13;

/** A file is held in memory until its name is known. A larger transaction is streamed into a file of its own. */
const FILE_BYTES = 16 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;

/** A node's dump port, and what that node said about its log a moment ago. */
export type LogOfNode = DumpPort & Readonly<{ view: LogFacts }>;

export type ArchiveOptions = Readonly<{
  signal?: AbortSignal | undefined;
  /** Called each time the archive has grown. */
  onHead?: (head: Head) => void;
  /** Called whenever data has been read or stored. */
  onActivity?: () => void;
}>;

export type Archived = Readonly<{
  files: number;
  transactions: number;
  /** The size of the new files in the target. */
  bytes: number;
  /** The transactions that were purged before they could be archived. */
  lost: GtidSet;
  head: Head;
}>;

/** Archives the log up to its present end. A new archive begins with the oldest transaction that the node has. */
export function archiveLog(archive: Archive, node: LogOfNode, options: ArchiveOptions = {}): Promise<Archived> {
  return archiveEvents(archive, node.view, logOf(node, options.signal).eventsAfter, options);
}

export function logOf(node: LogOfNode, signal = new AbortController().signal): Log {
  return { view: node.view, eventsAfter: (has) => dumpEvents(node, has, signal) };
}

/** `eventsAfter` yields the log's events after a GTID set. */
export async function archiveEvents(
  archive: Archive,
  view: LogFacts,
  eventsAfter: (has: GtidSet) => AsyncIterable<Buffer[]>,
  { signal, onHead, onActivity }: ArchiveOptions = {},
): Promise<Archived> {
  const found = await claimTarget(archive, view, signal);
  await requireHistoryOfArchive(archive, found, { view, eventsAfter }, signal);
  const [archived, logged] = [GtidSet.parse(found.gtidSet), GtidSet.parse(view.gtidSet)];
  const result = { files: 0, transactions: 0, bytes: 0, lost: GtidSet.EMPTY, head: found };
  // This node is behind the archive, so what it knows of the members is out of date too.
  if (!archived.isSubsetOf(logged)) return result;

  const start = archived.union(GtidSet.parse(view.purged));
  const lost = archived.isEmpty ? GtidSet.EMPTY : start.subtract(archived);
  const skipped = GtidSet.parse(found.skipped).union(GtidSet.parse(view.skipped));
  const ofNode = changesSchema.parse(JSON.parse(view.agent?.settings?.unloggedChanges || '[]'));
  const settings = withChanges(found.settings ?? [], ofNode);
  const faults = newFaults(found.faults, view);
  if (faults !== undefined) await writeFaults(archive, faults, signal);
  const base: Head = {
    ...found,
    stores: storesOf(view),
    gtidSet: start.toString(),
    skipped: skipped.toString(),
    resumedAt: start.equals(archived) ? found.resumedAt : start.count(),
    ...(view.history?.note && { note: view.history.note }),
    ...(settings.length > 0 && { settings }),
    ...(faults && { faults }),
  };
  const store = async (head: Head): Promise<void> => {
    await writeHead(archive, head, signal);
    result.head = head;
    onHead?.(head);
  };
  if (!logged.isSubsetOf(start)) {
    for await (const file of cutFiles(partsOf(eventsAfter(start), start.count(), onActivity), start)) {
      const name = fileName(archive, file.from, file.end.count(), file.commitMs);
      const { bytes } = await putPacked(archive.target, name, file.content, { key: archive.key, signal });
      await store({ ...base, gtidSet: file.end.toString(), lastFile: name });
      onActivity?.();
      result.files += 1;
      result.transactions += file.end.count() - file.from;
      result.bytes += bytes;
    }
  }
  if (result.files === 0 && !isDeepStrictEqual(base, found)) await store(base);
  return { ...result, lost };
}

async function* partsOf(
  events: AsyncIterable<Buffer[]>,
  position: number,
  onActivity?: () => void,
): AsyncGenerator<Part, void> {
  const grouper = new TransactionGrouper(position);
  for await (const some of events) {
    onActivity?.();
    yield* grouper.push(some);
  }
  yield* grouper.end();
}

/** `end` is the log's GTID set after the file. `content` must be read to its end before the next file is asked for. */
type NewFile = Readonly<{
  from: number;
  end: GtidSet;
  commitMs: number;
  content: Bytes;
}>;

/** A file also ends where the master's binlog file does, because the logical clocks start again there. */
async function* cutFiles(parts: AsyncGenerator<Part, void>, start: GtidSet): AsyncGenerator<NewFile> {
  let end = start;
  let open: OpenFile | null = null;
  for await (const part of parts) {
    const { gtid, bytes, description, commitMs } = part.transaction;
    if (part.first) {
      if (open !== null && (open.description !== description || open.bytes + bytes > FILE_BYTES)) {
        yield open.close(end);
        open = null;
      }
      const previous = end;
      end = end.add(gtid);
      if (bytes > FILE_BYTES) {
        yield { from: previous.count(), end, commitMs, content: largeFile(part, parts, previous) };
        continue;
      }
      open ??= new OpenFile(description, previous);
    }
    open?.add(part);
  }
  if (open !== null) yield open.close(end);
}

async function* largeFile(first: Part, rest: AsyncIterator<Part, void>, previous: GtidSet): AsyncGenerator<Buffer> {
  const writer = new BinlogWriter();
  yield writer.start(first.transaction.description, previous);
  for (let part: Part | undefined = first; part !== undefined; part = (await rest.next()).value ?? undefined) {
    yield writer.events(part.events);
    if (part.last) return;
  }
  throw new PhxError('BINLOG_CORRUPT', 'The log ended in the middle of a transaction.');
}

class OpenFile {
  readonly description: Buffer;
  readonly #writer = new BinlogWriter();
  readonly #from: number;
  readonly #chunks: Buffer[];
  #events: Buffer[] = [];
  #eventBytes = 0;
  #commitMs = 0;

  constructor(description: Buffer, previous: GtidSet) {
    this.description = description;
    this.#from = previous.count();
    this.#chunks = [this.#writer.start(description, previous)];
  }

  get bytes(): number {
    return this.#writer.bytes + this.#eventBytes;
  }

  add({ transaction, events }: Part): void {
    this.#commitMs = Math.max(this.#commitMs, transaction.commitMs);
    for (const event of events) {
      this.#events.push(event);
      this.#eventBytes += event.length;
    }
    if (this.#eventBytes >= CHUNK_BYTES) this.#endChunk();
  }

  close(end: GtidSet): NewFile {
    this.#endChunk();
    return { from: this.#from, end, commitMs: this.#commitMs, content: Buffer.concat(this.#chunks) };
  }

  #endChunk(): void {
    this.#chunks.push(this.#writer.events(this.#events));
    this.#events = [];
    this.#eventBytes = 0;
  }
}

/** Gives each event its position in the new file, so that the positions that mysqlbinlog prints can be used. */
class BinlogWriter {
  #offset = BINLOG_MAGIC.length;

  get bytes(): number {
    return this.#offset;
  }

  /** Returns the start of the file. `previous` is the log's GTID set before the file's first transaction. */
  start(masterDescription: Buffer, previous: GtidSet): Buffer {
    const description = formatDescriptionForDump(masterDescription, { midFile: true });
    const { serverId, timestamp } = parseEventHeader(description);
    const events = [description, encodePreviousGtids({ gtidSet: previous, serverId, timestamp })];
    return Buffer.concat([BINLOG_MAGIC, this.events(events)]);
  }

  /** @throws PhxError BINLOG_CORRUPT if an event is damaged, because its new checksum would hide that */
  events(events: readonly Buffer[]): Buffer {
    const out = Buffer.concat(events);
    let at = 0;
    for (const { length } of events) {
      const event = out.subarray(at, at + length);
      checkEventCrc(event);
      at += length;
      this.#offset += length;
      event.writeUInt32LE(this.#offset % 2 ** 32, LOG_POS_AT);
      event.writeUInt32LE(eventCrc(event), length - EVENT_CRC_BYTES);
    }
    return out;
  }
}
