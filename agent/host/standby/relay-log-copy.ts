// Copies the unapplied transactions in the relay log of a standby's source channel into one edited file.

import { createReadStream } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import { closingFile } from '../../../mysql/binlog/applier/relay-file.ts';
import {
  CHECKSUM_CRC32,
  EVENT_TYPE,
  isGtidEvent,
  parseEventHeader,
  parseFormatDescription,
  parseGtidEvent,
} from '../../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC } from '../../../mysql/binlog/binlog-file.ts';
import { EventSplitter } from '../../../mysql/binlog/event-splitter.ts';
import { formatGtid } from '../../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { RelayLogCopy } from '../../../mysqld/mysqld-server.ts';
import { SOURCE_CHANNEL } from '../../mysqld/source-channel.ts';

export const RELAY_NAME = `relay-${SOURCE_CHANNEL}`;
/** The copy ends with the transaction that reaches this size. The source sends the rest again. */
const COPY_BYTES_MAX = 64 * 1024 * 1024;
/** mysqld sets this flag on the events that it adds to its relay log. */
const EVENT_FLAG_RELAY_LOG = 0x40;

/** mysqld's receiver must have stopped. `wanted` are GTIDs that it has received whole. `edit` gets all events in order. */
export async function copyRelayLog(
  datadir: string,
  wanted: GtidSet,
  edit: (events: readonly Buffer[]) => readonly Buffer[],
): Promise<RelayLogCopy> {
  const index = join(datadir, `${RELAY_NAME}.index`);
  const lines = (await readFile(index, 'utf8')).split('\n');
  const files = lines.filter((line) => line !== '').map((line) => resolve(datadir, line));
  const { places, gtids } = await findTransactions(files, wanted);
  const copy = join(datadir, `${RELAY_NAME}.copy`);
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield BINLOG_MAGIC;
    for await (const events of eventsIn(files)) {
      const kept = events.filter(({ place }) => place === null || places.has(place));
      yield Buffer.concat(edit(kept.map(({ event }) => event)));
    }
  }
  await writeFile(copy, pieces(), { mode: 0o600 });
  const closing = closingFile(await descriptionOf(copy));
  const install = async (): Promise<string> => {
    const [name, last] = [`${RELAY_NAME}.000001`, `${RELAY_NAME}.000002`];
    await rename(copy, join(datadir, name));
    await writeFile(join(datadir, last), closing, { mode: 0o600 });
    await writeFile(index, `./${name}\n./${last}\n`);
    return name;
  };
  return { gtids, install };
}

/** Returns the format description, with which every relay log file begins. */
async function descriptionOf(file: string): Promise<Buffer> {
  for await (const [first] of eventsIn([file])) if (first !== undefined) return first.event;
  throw new PhxError('BINLOG_CORRUPT', `cannot repair the source's binlog, because ${file} is empty`);
}

/** A lost connection leaves the start of a transaction in the relay log, so only the last copy of each one counts. */
async function findTransactions(
  files: readonly string[],
  wanted: GtidSet,
): Promise<Readonly<{ places: ReadonlySet<number>; gtids: GtidSet }>> {
  const places = new Map<string, number>();
  let gtids = GtidSet.EMPTY;
  let bytes = 0;
  for await (const events of eventsIn(files)) {
    for (const { event, place } of events) {
      if (place === null || !isGtidEvent(parseEventHeader(event).type)) continue;
      const { gtid, transactionLength } = parseGtidEvent(event);
      if (gtid === null || !(bytes < COPY_BYTES_MAX ? wanted : gtids).contains(gtid)) continue;
      places.set(formatGtid(gtid), place);
      gtids = gtids.add(gtid);
      bytes += transactionLength;
    }
  }
  return { places: new Set(places.values()), gtids };
}

/** `place` counts the GTID events up to this event. It is null for the events that begin a file. */
type Placed = Readonly<{ event: Buffer; place: number | null }>;

async function* eventsIn(files: readonly string[]): AsyncGenerator<readonly Placed[]> {
  let place = 0;
  const placed = (event: Buffer): readonly Placed[] => {
    const { type, flags } = parseEventHeader(event);
    if (type === EVENT_TYPE.STOP) return [];
    // mysqld refuses a relay log file without this event.
    if (type === EVENT_TYPE.PREVIOUS_GTIDS) return [{ event, place: null }];
    if (type === EVENT_TYPE.ROTATE) return (flags & EVENT_FLAG_RELAY_LOG) === 0 ? [{ event, place: null }] : [];
    if (type === EVENT_TYPE.FORMAT_DESCRIPTION) {
      if (parseFormatDescription(event).checksum === CHECKSUM_CRC32) return [{ event, place: null }];
      throw new PhxError(
        'BINLOG_CORRUPT',
        "cannot repair the source's binlog, because its binlog_checksum is not CRC32",
      );
    }
    if (isGtidEvent(type)) place += 1;
    return [{ event, place }];
  };
  for (const file of files) {
    const splitter = new EventSplitter();
    for await (const chunk of createReadStream(file, { start: BINLOG_MAGIC.length })) {
      yield splitter.push(chunk).flatMap(placed);
    }
  }
}
