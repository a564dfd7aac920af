// Turns transactions into the bytes of an ordinary binlog file.

import {
  checkEventCrc,
  EVENT_CRC_BYTES,
  encodePreviousGtids,
  eventCrc,
  formatDescriptionForDump,
  parseEventHeader,
} from '../../mysql/binlog/binlog-event.ts';
import { BINLOG_MAGIC } from '../../mysql/binlog/binlog-file.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';

const LOG_POS_AT = 13;

/** Gives each event its position in the new file, so that the positions that mysqlbinlog prints can be used. */
export class BinlogWriter {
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
